import type { Connection } from './connection';
import { Address, Dialer, formatAddress } from './dialer';
import type { Reply, Word } from './resp';
import { ANSWER_MS, FIRST_PAUSE_MS, jitter, now } from './time';

const LANES = 8; // connections for each purpose, over which the queues are spread
const SPARES_MAX = 64; // idle connections for commands that block
const HURRIED_MS = 1000; // for the greeting of a node that may be frozen, if another one can be tried
const AVOID_MAX_MS = 10_000;
const STALL_FACTOR = 3; // a node that has stalled a call is avoided for so many times as long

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
      lanes[index] = this.dial(limitMs);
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
    return this.dial(ANSWER_MS);
  }

  giveBack(connection: Connection): void {
    if (connection.usable && this.spares.length < SPARES_MAX) {
      this.spares.push(connection);
    } else {
      connection.retire();
    }
  }

  /** Greets the node on a new connection, and reports whether it has answered. That does not keep the process alive. */
  async probe(): Promise<boolean> {
    const connection = this.dialer.dial(this.address, ANSWER_MS, this.onHello);
    const error = await connection.greeted;
    connection.retire();
    return !error;
  }

  /** Records a failure, which has stalled its call for a time. */
  avoid(stalledMs: number): void {
    const pauseMs = jitter(Math.min(FIRST_PAUSE_MS * 2 ** this.failures, AVOID_MAX_MS));
    this.failures++;
    this.health = 'avoided';
    this.greetAt = now() + Math.max(pauseMs, STALL_FACTOR * Math.min(stalledMs, AVOID_MAX_MS));
    this.disconnect();
  }

  /** Makes later commands use new connections, and so wait for a greeting. */
  disconnect(): void {
    [...Object.values(this.lanes), this.spares].flat().forEach((connection) => connection.retire());
    this.lanes = { add: [], renew: [], save: [], report: [], other: [] };
    this.spares = [];
  }

  private dial(limitMs: number): Connection {
    const hurried = this.hasAlternative && this.health !== 'healthy';
    return this.dialer.dial(this.address, Math.min(limitMs, hurried ? HURRIED_MS : ANSWER_MS), this.onHello);
  }
}

function laneOf(queue: string): number {
  let hash = 0;
  for (let i = 0; i < queue.length; i++) {
    hash = (hash * 31 + queue.charCodeAt(i)) >>> 0;
  }
  return hash % LANES;
}
