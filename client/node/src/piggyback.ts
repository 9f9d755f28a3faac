import { setImmediate as endOfTurn } from 'node:timers/promises';

import type { Connection } from './connection';
import type { Delivery } from './delivery';
import { Fetcher, JOBS_MAX } from './fetcher';
import type { Node } from './node';
import type { Nodes } from './nodes';
import type { Reply, Word } from './resp';
import { ANSWER_MS } from './time';

const TRIPS_MAX = 32; // under way at once, each on its own connection; further reports go alone

/** A report and a fetch that share a write. Their outcomes are independent. */
export interface Exchange {
  /** The reply to the report. */
  readonly reply: Promise<Reply>;
  /** The handler's next job, if the node had one. It never rejects. */
  readonly next: Promise<Delivery | undefined>;
}

/** The reports of one turn of the event loop, and the fetch behind them. */
interface Trip {
  readonly node: Node;
  readonly connection: Connection;
  readonly replies: Promise<Reply>[];
  readonly jobs: Promise<Delivery[]>;
}

/**
 * Sends reports together with a fetch for their handlers, so that a busy worker pays one round trip for a job. That fetch waits for no job,
 * and is not repeated. A handler that gets nothing joins the worker's blocking fetch, which also deals with the errors.
 *
 * Even such a fetch may have to ask the leader. So each round trip has its own connection, where it holds up no later report.
 */
export class Piggyback {
  private open?: Trip; // takes further reports until the end of this turn
  private underWay = 0;

  /** @param mayFetch Is asked just before each write. */
  constructor(private readonly nodes: Nodes, private readonly fetcher: Fetcher, private readonly mayFetch: () => boolean) {}

  /** Sends a report to the node of its job. It sends nothing, and returns undefined, if the report has to go alone. */
  send(node: Node, report: readonly Word[]): Exchange | undefined {
    const trip = this.tripTo(node);
    if (!trip) {
      return undefined;
    }
    const index = trip.replies.length;
    const reply = trip.connection.send(report, ANSWER_MS);
    trip.replies.push(reply);
    return { reply, next: trip.jobs.then((jobs) => jobs[index]) };
  }

  private tripTo(node: Node): Trip | undefined {
    if (node.health !== 'healthy' || this.nodes.closed) {
      return undefined;
    }
    if (this.open?.node === node && this.open.replies.length < JOBS_MAX) {
      return this.open;
    }
    // If the worker prefers another node by now, a fetch here would keep it from moving for as long as it is busy.
    if (this.underWay >= TRIPS_MAX || this.nodes.inOrder()[0] !== node) {
      return undefined;
    }
    const connection = node.borrow();
    const replies: Promise<Reply>[] = [];
    this.open = { node, connection, replies, jobs: this.fetchBehind(node, connection, replies) };
    return this.open;
  }

  /** Call it before the first report is sent. It then goes on before the connection writes, which that plans for the same moment. */
  private async fetchBehind(node: Node, connection: Connection, replies: Promise<Reply>[]): Promise<Delivery[]> {
    this.underWay++;
    try {
      await endOfTurn();
      this.open = undefined;
      if (this.mayFetch()) {
        return await this.fetcher.fetchReady(node, connection, replies.length);
      }
      await Promise.allSettled(replies);
      node.giveBack(connection);
    } catch {
      // the blocking fetch meets the error again
    } finally {
      this.underWay--;
    }
    return [];
  }
}
