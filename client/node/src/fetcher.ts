import type { Connection } from './connection';
import { Delivery } from './delivery';
import { failover } from './failover';
import { listOf } from './fields';
import { Hold } from './hold';
import type { Node } from './node';
import type { Nodes } from './nodes';
import type { Word } from './resp';
import { ANSWER_MS } from './time';

/** How many jobs one round trip fetches at most. */
export const JOBS_MAX = 256;

const WAIT_MS = 2000; // of a GETJOB, and so of an idle worker that stops
const GROWTH = 4; // limits the commands that find nothing, if each job needs its own
const FIELDS = ['WITHCOUNTERS', 'WITHTOKEN', 'WITHTRIES', 'WITHKICKS'];
const WAITING = ['GETJOB', 'TIMEOUT', WAIT_MS];
const READY = ['GETJOB', 'NOHANG', 'LOCAL'];

/** Gets jobs for a worker, from its queues in the right order. */
export class Fetcher {
  private lastCount = 0; // of the jobs that `fetch` returned

  constructor(private readonly nodes: Nodes, private queues: string[], private readonly roundRobin: boolean, private readonly held: boolean) {}

  /** Returns at most one job for each free handler, or none after a short wait. Once `stop` has aborted, it asks no further node. */
  async fetch(free: number, stop: AbortSignal): Promise<Delivery[]> {
    const most = this.hasPreference ? Math.max(1, GROWTH * this.lastCount) : JOBS_MAX;
    const commands = this.commands(WAITING, Math.min(free, most, JOBS_MAX));
    const jobs = await failover(this.nodes, { repeat: 'always' }, (node) => {
      stop.throwIfAborted();
      return this.fetchAt(node, node.borrow(), commands);
    });
    this.lastCount = jobs.length;
    return jobs;
  }

  /** Returns up to `count` jobs that a node has now. It takes over the borrowed connection, and shares the write that is planned there. */
  fetchReady(node: Node, connection: Connection, count: number): Promise<Delivery[]> {
    return this.fetchAt(node, connection, this.commands(READY, count));
  }

  private get hasPreference(): boolean {
    return !this.roundRobin && this.queues.length > 1;
  }

  /** COUNT takes one job from each queue in turn. So an order of preference needs a command for each job, of which only the first may wait. */
  private commands(first: Word[], count: number): Word[][] {
    const rest = [...FIELDS, ...(this.held ? ['WITHCRASHES', 'HELD'] : []), 'FROM', ...this.queues];
    if (!this.hasPreference) {
      return [[...first, 'COUNT', count, ...rest]];
    }
    return [[...first, ...rest], ...Array<Word[]>(count - 1).fill([...READY, ...rest])];
  }

  /** Throws only if the round trip brings no job. */
  private async fetchAt(node: Node, connection: Connection, commands: Word[][]): Promise<Delivery[]> {
    const replies = await Promise.allSettled(commands.map((words) => connection.send(words, WAIT_MS + ANSWER_MS)));
    const rows = replies.flatMap((reply) => (reply.status === 'fulfilled' ? listOf(reply.value) : []));
    const hold = this.held && rows.length > 0 ? new Hold(node, connection, rows.length) : undefined;
    if (!hold) {
      node.giveBack(connection);
    }
    if (rows.length === 0 && replies[0].status === 'rejected') {
      throw replies[0].reason;
    }
    const jobs = rows.map((row) => new Delivery(row, node, hold));
    if (this.roundRobin && jobs.length > 0) {
      const next = this.queues.indexOf(jobs[jobs.length - 1].queue) + 1;
      this.queues = [...this.queues.slice(next), ...this.queues.slice(0, next)];
    }
    return jobs;
  }
}
