import type { Outcome } from './client';
import { DisqoError } from './errors';
import { failover, Policy } from './failover';
import { listOf } from './fields';
import { isolation } from './isolation';
import type { Node } from './node';
import type { Nodes } from './nodes';
import { classify, closedError } from './problems';
import type { Reply, Word } from './resp';
import { ANSWER_MS, FIRST_PAUSE_MS, jitter, LONGEST_PAUSE_MS, pause } from './time';

const WAIT_MS = 5000; // of one WAITJOB; a frozen node is noticed only after it
const CONNECTIONS_MAX = 256; // for waits; further waits take turns with these
const GLANCE_MS = 1; // enough for a node that has a copy of the job
const GLANCE_COUNT = 50; // jobs in one round trip, and unfinished ones after which `outcomes` asks no further
const LOOKUP_MS = 100; // for a node that has to ask the others
const POLICY: Policy = { repeat: 'always' };

type Status = Outcome['status'];

/** Waits for jobs, on connections that hold up no other call. */
export class Waiting {
  private readonly waits = new Set<AbortController>();
  private readonly waitingForTurn = new Set<() => void>();
  private turns = 0;

  constructor(private readonly nodes: Nodes) {}

  async wait(id: string, signal?: AbortSignal, timeout?: number): Promise<Outcome> {
    signal?.throwIfAborted();
    const ending = new AbortController();
    const abort = (): void => ending.abort(signal?.reason);
    const expire = (): void => ending.abort(new DisqoError('TIMEOUT', `the job ${id} has not ended within ${timeout} s`));
    const timer = timeout ? setTimeout(expire, 1000 * timeout) : undefined;
    signal?.addEventListener('abort', abort);
    this.waits.add(ending);
    const resume = isolation.suspend();
    try {
      return await this.poll(id, ending.signal);
    } finally {
      resume();
      this.waits.delete(ending);
      signal?.removeEventListener('abort', abort);
      clearTimeout(timer);
    }
  }

  async outcomes(ids: readonly string[]): Promise<Map<string, Status>> {
    const found = new Map<string, Status>();
    for (let asked = 0; asked < ids.length && asked - found.size < GLANCE_COUNT; asked += GLANCE_COUNT) {
      await this.glance(ids.slice(asked, asked + GLANCE_COUNT), GLANCE_MS, found);
    }
    for (const id of ids) {
      if (!found.has(id)) {
        await this.glance([id], LOOKUP_MS, found);
      }
      if (!found.has(id)) {
        break;
      }
    }
    return found;
  }

  /** Ends all waits. */
  close(): void {
    this.waits.forEach((wait) => wait.abort(closedError()));
  }

  private async poll(id: string, signal: AbortSignal): Promise<Outcome> {
    const commands = [['WAITJOB', id, WAIT_MS, 'WITHRESULT']];
    for (let pauseMs = FIRST_PAUSE_MS; ;) {
      try {
        const [reply] = await this.inTurn(signal, (node) => sendAlone(node, commands, WAIT_MS + ANSWER_MS, signal));
        if (reply !== null) {
          return outcomeOf(reply);
        }
        pauseMs = FIRST_PAUSE_MS;
      } catch (error) {
        signal.throwIfAborted();
        if (classify(error) === 'final') {
          throw error;
        }
        await pause(jitter(pauseMs), signal);
        pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS);
      }
    }
  }

  /** Runs a request when fewer than CONNECTIONS_MAX others do. */
  private async inTurn(signal: AbortSignal, request: (node: Node) => Promise<Reply[]>): Promise<Reply[]> {
    signal.throwIfAborted();
    if (this.turns < CONNECTIONS_MAX) {
      this.turns++;
    } else {
      await this.nextTurn(signal);
    }
    try {
      return await failover(this.nodes, POLICY, request);
    } finally {
      const [next] = this.waitingForTurn;
      if (next) {
        next();
      } else {
        this.turns--;
      }
    }
  }

  private nextTurn(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        this.waitingForTurn.delete(end);
        signal.removeEventListener('abort', end);
        if (signal.aborted) {
          reject(signal.reason);
        } else {
          resolve();
        }
      };
      this.waitingForTurn.add(end);
      signal.addEventListener('abort', end);
    });
  }

  /** Makes one round trip, in which each job has the time to end. */
  private async glance(ids: readonly string[], waitMs: number, found: Map<string, Status>): Promise<void> {
    const commands = ids.map((id) => ['WAITJOB', id, waitMs]);
    const replies = await failover(this.nodes, POLICY, (node) => sendAlone(node, commands, ANSWER_MS));
    replies.forEach((reply, i) => {
      if (reply !== null) {
        found.set(ids[i], String(reply) as Status);
      }
    });
  }
}

/** Sends commands that may block, on a connection of their own. The signal closes that connection. */
export async function sendAlone(node: Node, commands: Word[][], limitMs: number, signal?: AbortSignal): Promise<Reply[]> {
  return (await settleAlone(node, commands, limitMs, signal)).map((result) => {
    if (result.status === 'rejected') {
      throw result.reason;
    }
    return result.value;
  });
}

/** Works like `sendAlone`, but returns the outcome of each command. */
export async function settleAlone(node: Node, commands: Word[][], limitMs: number, signal?: AbortSignal): Promise<PromiseSettledResult<Reply>[]> {
  const aborted = (): Error => new Error('the call was aborted'); // the signal's own reason could be mistaken for a failure of the node
  if (signal?.aborted) {
    throw aborted();
  }
  const connection = node.borrow();
  const abort = (): void => connection.cancel(aborted());
  signal?.addEventListener('abort', abort);
  const results = await Promise.allSettled(commands.map((words) => connection.send(words, limitMs)));
  signal?.removeEventListener('abort', abort);
  node.giveBack(connection);
  return results;
}

function outcomeOf(reply: Reply): Outcome {
  const [word, text] = listOf(reply);
  const status = String(word) as Status;
  if (status === 'dead') {
    return { status, result: null, reason: text ? String(text).split('\n', 1)[0] : null };
  }
  return { status, result: Buffer.isBuffer(text) ? text : null, reason: null };
}
