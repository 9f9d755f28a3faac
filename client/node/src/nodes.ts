import { Address, Dialer, formatAddress, Login } from './dialer';
import { UnansweredError } from './errors';
import { listOf } from './fields';
import type { Log } from './log';
import { Node } from './node';
import { Ranks } from './ranks';
import type { Reply } from './resp';
import { now, within } from './time';

const LIST_AGAIN_MS = 10_000; // nodes are added and replaced while a client runs
const NODES_MAX = 1000;
const MANY_FAILURES = 16; // after so many in a row, the user hears of a node again, and new connections are made
const FIRST_LIST_MS = 1000; // with spread, for which the first calls wait for the list
const FIRST_PROBE_MS = 100; // and then for the best node, which may be unreachable

/** The options `discover` and `spread`. */
export interface Choice {
  discovers: boolean;
  spreads: boolean;
}

/** The nodes of a cluster: it discovers them, avoids those that fail, and says in which order to try them. */
export class Nodes {
  private list: Node[] = [];
  private readonly dialer: Dialer;
  private readonly probing = new Set<Node>();
  private readonly discovers: boolean;
  private readonly ranks?: Ranks; // only with spread
  private meeting?: Promise<void>;
  private met: boolean;

  constructor(addresses: Address[], login: Login, { discovers, spreads }: Choice, private readonly log: Log) {
    this.discovers = discovers;
    this.ranks = spreads ? new Ranks() : undefined;
    this.met = !spreads || !discovers;
    this.dialer = new Dialer(login, addresses.map(({ host }) => host));
    addresses.forEach((address) => this.add(address));
  }

  get configuredCount(): number {
    return this.list.filter((node) => node.configured).length;
  }

  get closed(): boolean {
    return this.dialer.closed;
  }

  /** With spread, it learns the list before the first command, so that short-lived clients use all nodes too. It never rejects. */
  meet(): Promise<void> | undefined {
    if (this.met) {
      return undefined;
    }
    this.meeting ??= within(FIRST_LIST_MS, this.inOrder()[0].probe())
      .then(() => within(FIRST_PROBE_MS, this.probeFavorite()))
      .then(() => { this.met = true; });
    return this.meeting;
  }

  /**
   * Returns `first`, then the configured nodes, then the discovered ones; with spread, their ranks decide instead. Avoided nodes come last,
   * and are probed when that is due.
   */
  inOrder(first?: Node): Node[] {
    const rank = (node: Node): number => {
      if (node.health === 'avoided') {
        return node.configured ? 5 : 6;
      }
      if (node === first) {
        return 0;
      }
      if (this.ranks) {
        return 1 + this.ranks.of(node);
      }
      return node.configured ? 1 : 2;
    };
    if (this.list.length === 1) {
      return this.list;
    }
    this.list.filter((node) => node.health === 'avoided').forEach((node) => this.probeIfDue(node));
    void this.probeFavorite();
    return [...this.list].sort((a, b) => rank(a) - rank(b));
  }

  /** Records that a node has served a call. From time to time it is asked for the others. */
  answered(node: Node): void {
    if (node.health !== 'healthy') {
      node.health = 'healthy';
      node.greetAt = now() + LIST_AGAIN_MS;
    }
    node.failures = 0;
    if (this.discovers) {
      this.probeIfDue(node);
    }
  }

  /** Avoids a node, and moves it to the end of the list. */
  lost(node: Node, error: Error, stalledMs: number): void {
    const alreadyNoted = node.health === 'avoided' && node.greetAt > now();
    if (error instanceof UnansweredError) { // its other connections have probably met the same fate
      node.disconnect();
    }
    if (alreadyNoted || !this.list.includes(node)) {
      return;
    }
    if (node.failures % MANY_FAILURES === 0) {
      this.log.warn(`a node does not answer: ${error.message}`);
      if (node.failures > 0 && node.configured) { // a load balancer may give the next connection another node
        node.disconnect();
      }
    }
    node.avoid(stalledMs);
    this.list = [...this.list.filter((other) => other !== node), node];
  }

  close(): Promise<void> {
    return this.dialer.close();
  }

  /** With spread, it greets the best node if that has never answered. No call goes there before, because it may be unreachable. */
  private async probeFavorite(): Promise<void> {
    const node = this.ranks?.untriedFavorite(this.list);
    if (!node || this.probing.has(node)) {
      return;
    }
    this.probing.add(node);
    const answers = await node.probe().catch(() => false);
    this.probing.delete(node);
    if (node.health !== 'unused' || this.dialer.closed) {
      return;
    }
    if (answers) {
      this.answered(node);
    } else {
      this.lost(node, new Error(`${node.name} is listed, but cannot be reached`), 0);
    }
  }

  private probeIfDue(node: Node): void {
    if (node.greetAt > now() || this.probing.has(node)) {
      return;
    }
    this.probing.add(node);
    const wasAvoided = node.health === 'avoided';
    void node.probe().catch(() => false).then((answers) => {
      this.probing.delete(node);
      if (node.health === 'avoided' && !wasAvoided) {
        return; // a call has failed meanwhile
      }
      if (node.health === 'avoided' && !answers) {
        node.avoid(0);
      } else {
        node.health = 'healthy';
        node.greetAt = now() + LIST_AGAIN_MS;
      }
    });
  }

  /** The list is replaced and never changed, because calls go through it meanwhile. */
  private add(address: Address): void {
    const name = formatAddress(address);
    if (this.list.length < NODES_MAX && !this.list.some((node) => node.name === name)) {
      this.list = [...this.list, new Node(address, this.dialer, (hello) => this.discover(hello))];
    }
  }

  /** Replaces the discovered nodes with those in a reply to HELLO: 1, the ID of the answering node, then each node's ID, host, port and priority. */
  private discover([, self, ...rows]: Reply[]): void {
    if (!this.discovers || rows.length === 0) {
      return;
    }
    const members = rows.slice(0, NODES_MAX).map(listOf)
      .map(([id, host, port, priority]) => ({ id: String(id ?? ''), host: String(host ?? ''), port: Number(String(port)), priority: String(priority) }))
      .filter(({ id, host, port }) => id && host && Number.isInteger(port) && port > 0 && port <= 65_535);
    const stays = (node: Node): boolean => {
      // A node lists itself by its local address, which can differ from the one that works for this client.
      const answers = node.address.id === String(self) && node.health !== 'avoided';
      return node.configured || answers || members.some((member) => member.id === node.address.id && formatAddress(member) === node.name);
    };
    this.list.filter((node) => !stays(node)).forEach((node) => node.disconnect());
    this.list = this.list.filter(stays);
    members.forEach((member) => this.add(member));
    this.ranks?.relist(String(self), members, this.list);
  }
}
