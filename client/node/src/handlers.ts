import type { Delivery } from './delivery';
import { labelOf, Log, printable } from './log';
import { now } from './time';
import { timing } from './timing';

const LISTED_MAX = 10; // jobs in one line of the log
const LONGEST_DELAY = 10; // seconds, of a job whose earlier handler still runs

/** One call of the handler. Times are readings of now(). */
export interface HandlerCall {
  readonly job: Delivery;
  readonly began: number;
  cancelledAt?: number;
  /** Whether the log has said that its job came again. */
  cameAgain?: boolean;
}

/** Knows which handlers of a worker are running, and which of them are stuck, and tells the log. */
export class Handlers {
  /** Those of the present or last run of the worker, the oldest first. */
  readonly busy = new Set<HandlerCall>();
  /** The busy ones that have outlasted their time limit by `timing.stuckMs`. */
  readonly stuck = new Set<HandlerCall>();
  private readonly byId = new Map<string, HandlerCall>(); // also those that an earlier run has left behind
  private reminder?: NodeJS.Timeout;

  constructor(readonly count: number, private readonly log: Log) {}

  get allStuck(): boolean {
    return this.stuck.size >= this.count;
  }

  /**
   * Begins a run of the worker, with all handlers free. Call the result at its end. The timer also keeps the process alive: if every
   * handler waited for a promise that never settles, Node.js would exit without a word.
   */
  watch(): () => void {
    this.busy.clear();
    this.stuck.clear();
    this.reminder = setInterval(() => this.remind(), timing.reminderMs);
    return () => {
      clearInterval(this.reminder);
      this.reminder = undefined;
    };
  }

  begin(job: Delivery): HandlerCall {
    const call = { job, began: now() };
    this.busy.add(call);
    this.byId.set(job.id, call);
    return call;
  }

  end(call: HandlerCall): void {
    this.busy.delete(call);
    if (this.byId.get(call.job.id) === call) { // a job with RETRY 0 can run twice at once
      this.byId.delete(call.job.id);
    }
    if (this.stuck.delete(call)) {
      this.log.warn(`the stuck handler of ${labelOf(call.job)} has ended after ${Math.round((now() - call.began) / 1000)} s`);
    }
  }

  markStuck(call: HandlerCall): void {
    if (!this.busy.has(call)) {
      return;
    }
    this.stuck.add(call);
    this.log.error(`the handler of ${labelOf(call.job)} is stuck: it still runs ${timing.stuckMs / 1000} s after its time limit. ${this.summary()}`);
    if (this.stuck.size === 1) {
      this.reminder?.refresh();
    }
  }

  runs(job: Delivery): boolean {
    return this.byId.has(job.id);
  }

  /** If a handler still runs an earlier delivery of the job, it returns the seconds for which the job must go back. */
  turnAway(job: Delivery): number | undefined {
    const earlier = this.byId.get(job.id);
    if (!earlier) {
      return undefined;
    }
    if (!earlier.cameAgain) {
      earlier.cameAgain = true;
      this.log.warn(`${labelOf(earlier.job)} has come again while its handler still runs, so this worker gives it back until that ends`);
    }
    const seconds = earlier.cancelledAt === undefined ? 0 : Math.floor((now() - earlier.cancelledAt) / 1000);
    return Math.min(Math.max(seconds, 1), LONGEST_DELAY);
  }

  private remind(): void {
    if (this.stuck.size > 0) {
      this.log.error(this.summary());
    }
  }

  private summary(): string {
    const consequence = this.allStuck ? '. The worker cannot work any more: restart it' : '';
    return `${this.stuck.size} of ${this.count} handlers are stuck: ${listOfCalls(this.stuck)}${consequence}`;
  }
}

/** Returns the name of a call's task, or the queue of a plain job. */
export function nameOf({ job }: HandlerCall): string {
  return job.task ?? job.queue;
}

/** Returns the tasks and IDs of the first few calls. */
export function listOfCalls(calls: ReadonlySet<HandlerCall>): string {
  const listed: string[] = [];
  for (const call of calls) {
    if (listed.length === LISTED_MAX) {
      return `${listed.join(', ')} and ${calls.size - LISTED_MAX} more`;
    }
    listed.push(`${printable(nameOf(call))} (${call.job.id})`);
  }
  return listed.join(', ');
}
