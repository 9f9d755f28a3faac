import type { Connection } from './connection';
import { Address, Dialer, formatAddress } from './dialer';
import { RefusedError } from './errors';
import { listOf } from './fields';
import { Gate } from './gate';
import type { Reply, Word } from './resp';
import { ANSWER_MS, FIRST_PAUSE_MS, jitter, LONGEST_PAUSE_MS, now } from './time';

const LANES = 8; // connections for each purpose, over which the queues are spread
const SPARES_MAX = 512; // idle connections for commands that block; more than all waits and reports use at once
const HURRIED_MS = 1000; // for the greeting of a node that may be frozen, if another one can be tried
const STALL_FACTOR = 3; // a node that has stalled a call is avoided for so many times as long
const AVOID_MAX_MS = 5000; // so a client is back soon after a fault
const RECONNECT_MS = 1000; // between two connections that refusals cost, on average
const RECONNECT_MAX_MS = 10_000;

/** Replies come in order, so commands of different purposes use different connections. */
export type Purpose = 'add' | 'renew' | 'save' | 'report' | 'other';

/** One address of the cluster, with its connections and what the client knows about its health. */
export class Node {
  readonly name: string;
  /** An avoided node is tried last, until it answers a probe or a call. */
  health: 'unused' | 'healthy' | 'avoided' = 'unused';
  /** Failures since it last served a call. */
  failures = 0;
  /** When an avoided node is probed, or a healthy one is asked for the others. */
  greetAt = Infinity;
  /** Whether the present call can go to another node. */
  hasAlternative = false;

  private lanes: Record<Purpose, Connection[]> = { add: [], renew: [], save: [], report: [], other: [] };
  private spares: Connection[] = [];
  private readonly gate = new Gate(() => this.dialer.connect(this.address));
  private reconnectedAt = -Infinity;
  private reconnectPauseMs = 0;

  constructor(readonly address: Address, private readonly dialer: Dialer, private readonly onHello: (hello: Reply[]) => void) {
    this.name = formatAddress(address);
  }

  get configured(): boolean {
    return this.address.id === undefined;
  }

  /** Sends a command that does not block. Those with the same purpose and queue keep their order. */
  send(purpose: Purpose, queue: string, words: readonly Word[], limitMs = ANSWER_MS): Promise<Reply> {
    const lanes = this.lanes[purpose];
    const index = laneOf(queue);
    if (!lanes[index]?.usable) {
      lanes[index]?.retire();
      lanes[index] = this.borrow();
    }
    return lanes[index].send(words, limitMs);
  }

  /** Returns a connection that nothing else uses until `giveBack`. */
  borrow(): Connection {
    for (let spare = this.spares.pop(); spare; spare = this.spares.pop()) {
      if (spare.usable) {
        return spare;
      }
      spare.retire();
    }
    const connection = this.dialer.prepare(this.address, () => this.patienceMs(), this.onHello);
    this.gate.admit(connection, !this.hasAlternative);
    return connection;
  }

  giveBack(connection: Connection): void {
    if (connection.usable && this.spares.length < SPARES_MAX) {
      this.spares.push(connection);
    } else {
      connection.retire();
    }
  }

  /** Greets the node, on an open connection if there is one, and reports whether it has answered. That does not keep the process alive. */
  async probe(): Promise<boolean> {
    const lane = Object.values(this.lanes).flat().find((connection) => connection.isReady && connection.usable);
    if (lane) {
      return this.greet(lane);
    }
    const connection = this.borrow();
    if (!connection.isReady) {
      this.giveBack(connection); // calls share the attempt
      return !await connection.greeted;
    }
    const answers = await this.greet(connection);
    this.giveBack(connection);
    return answers;
  }

  /** Records a failure, which has stalled its call for a time. */
  avoid(stalledMs: number): void {
    const pauseMs = Math.max(Math.min(FIRST_PAUSE_MS * 2 ** this.failures, LONGEST_PAUSE_MS), STALL_FACTOR * stalledMs);
    this.failures++;
    this.health = 'avoided';
    this.greetAt = now() + jitter(Math.min(pauseMs, AVOID_MAX_MS));
  }

  /**
   * Replaces the connections after a refusal, because a load balancer may give the next ones another node. The more there are, the longer it
   * waits until it does so again. It reports whether a command that was sent at this time would now get a new connection.
   */
  reconnect(sentAt: number): boolean {
    if (now() - this.reconnectedAt >= this.reconnectPauseMs) {
      this.reconnectedAt = now();
      this.reconnectPauseMs = Math.min(RECONNECT_MS * Math.max(1, this.disconnect()), RECONNECT_MAX_MS);
    }
    return sentAt <= this.reconnectedAt;
  }

  /** Makes later commands use new connections, and so wait for a greeting. Those that are still connecting stay. It returns how many it ends. */
  disconnect(): number {
    const open = [...Object.values(this.lanes), this.spares].flat().filter((connection) => connection.isReady);
    open.forEach((connection) => connection.retire());
    return open.length;
  }

  private async greet(connection: Connection): Promise<boolean> {
    try {
      const reply = await connection.send(['HELLO'], ANSWER_MS, true).catch((error) => (error instanceof RefusedError ? error : Promise.reject(error)));
      this.dialer.checkReply(this.address, reply, true);
      this.onHello(listOf(reply));
      return true;
    } catch {
      return false;
    }
  }

  private patienceMs(): number {
    return this.hasAlternative && this.health !== 'healthy' ? HURRIED_MS : ANSWER_MS;
  }
}

function laneOf(queue: string): number {
  let hash = 0;
  for (let i = 0; i < queue.length; i++) {
    hash = (hash * 31 + queue.charCodeAt(i)) >>> 0;
  }
  return hash % LANES;
}
