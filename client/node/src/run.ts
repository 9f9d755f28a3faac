import { setImmediate as nextTurn } from 'node:timers/promises';

import { Attempt, Handover, WorkerState } from './attempt';
import type { Client } from './client';
import type { Delivery } from './delivery';
import { DoneHook } from './done-hook';
import { CancelledError } from './errors';
import { Fetcher } from './fetcher';
import { isolation } from './isolation';
import type { Handler } from './job';
import { Judge } from './judge';
import { guardedLog } from './log';
import { Piggyback } from './piggyback';
import { classify } from './problems';
import { Reporter } from './reporter';
import { reasonOf } from './text';
import { FIRST_PAUSE_MS, jitter, LONGEST_PAUSE_MS, pause, sharedController } from './time';
import type { WorkerOptions } from './worker';

const DEFAULT_STOP_TIME = 30;
const CANCEL_MS = 5000; // for which a stopping worker waits for handlers that it has cancelled

/**
 * One run of a worker. It fetches a job only for a free handler, so a job that never started uses up no try. A busy handler gets its next
 * job with its report, and counts as busy meanwhile. The other handlers share one blocking fetch.
 */
export class Run {
  private readonly state: WorkerState;
  private readonly fetcher: Fetcher;
  private readonly concurrency: number;
  private readonly stopTime: number;
  private readonly attempts = new Set<Attempt>(); // one for each busy handler
  private readonly lateReports = new Set<Promise<void>>(); // whose handlers have begun their next jobs
  private readonly stopping = sharedController();
  private readonly graceOver = sharedController();
  private timer?: NodeJS.Timeout; // of the next stage of the stop
  private wake?: () => void; // ends `change`

  constructor(client: Client, queues: readonly string[], handler: Handler, options: WorkerOptions) {
    const log = options.log ? guardedLog(options.log) : client.log;
    this.concurrency = options.concurrency ?? 1;
    this.stopTime = options.stopTime ?? DEFAULT_STOP_TIME;
    this.fetcher = new Fetcher(client.nodes, [...queues], options.roundRobin ?? false, options.held ?? false);
    this.state = {
      client,
      log,
      handler,
      judge: new Judge(client, log, this.concurrency),
      reporter: new Reporter(client.nodes, log, this.graceOver.signal),
      piggyback: new Piggyback(client.nodes, this.fetcher, () => this.mayFetchWithReport()),
      timeLimit: options.timeLimit ?? 0,
      done: options.done && new DoneHook(options.done, log),
      stopping: this.stopping.signal,
    };
  }

  /** Works until `stop`, and then until the jobs are reported. It rejects if the broker refuses the worker. */
  async work(): Promise<void> {
    try {
      await this.supply();
    } finally {
      this.stop();
      if (this.graceOver.signal.aborted) {
        this.cancelAll(); // the last fetch has outlasted the grace period
      }
      while (this.attempts.size > 0) {
        await this.change();
      }
      await Promise.all(this.lateReports);
      await this.state.reporter.drain();
      clearTimeout(this.timer);
      this.graceOver.abort();
    }
  }

  stop(): void {
    if (!this.stopping.signal.aborted) {
      this.timer = setTimeout(() => this.cancelAll(), 1000 * this.stopTime);
      this.stopping.abort();
      this.wake?.();
    }
  }

  private async supply(): Promise<void> {
    const stop = this.stopping.signal;
    let pauseMs = FIRST_PAUSE_MS;
    while (!stop.aborted) {
      if (this.attempts.size >= this.concurrency) {
        await this.change();
        await nextTurn(); // the handlers whose reports shared a round trip also share the next fetch
      } else if (!isolation.open) {
        await isolation.reopened(stop);
      } else if (await this.fetch()) {
        pauseMs = FIRST_PAUSE_MS;
      } else {
        await pause(jitter(pauseMs), stop);
        pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS);
      }
    }
  }

  /** Starts the jobs of one round trip. It returns false after a temporary error. */
  private async fetch(): Promise<boolean> {
    isolation.enter();
    try {
      const jobs = await this.fetcher.fetch(this.concurrency - this.attempts.size, this.stopping.signal);
      jobs.forEach((job) => this.start(job));
      return true;
    } catch (error) {
      if (classify(error) === 'final' && !this.stopping.signal.aborted) {
        throw error;
      }
      return false;
    } finally {
      isolation.leave();
    }
  }

  /** If the broker delivers jobs but refuses their reports, the handlers must wait for those, or they would pile up. */
  private mayFetchWithReport(): boolean {
    return !this.stopping.signal.aborted && isolation.open && this.lateReports.size < this.concurrency;
  }

  private start(job: Delivery): void {
    if (this.state.reporter.hasSucceeded(job)) {
      job.release();
      return;
    }
    const attempt = new Attempt(this.state, job);
    this.attempts.add(attempt);
    isolation.enter();
    attempt.run().then((handover) => {
      if (handover) {
        this.goOn(handover);
      }
      this.remove(attempt);
    }, (error) => {
      this.state.log.error(`the job ${job.id} could not be reported, so it comes again: ${reasonOf(error)}`);
      attempt.abandon();
      job.release();
      this.remove(attempt);
    });
  }

  /** Starts a handler's next job. Call it before the last one is removed, so that neither the handler nor the process seems idle. */
  private goOn({ next, reported }: Handover): void {
    this.lateReports.add(reported);
    isolation.enter();
    void reported.then(() => {
      this.lateReports.delete(reported);
      isolation.leave();
    });
    this.start(next);
    if (this.graceOver.signal.aborted) {
      this.cancelAttempts(); // this fetch has outlasted the grace period
    }
  }

  private remove(attempt: Attempt): void {
    if (this.attempts.delete(attempt)) {
      isolation.leave();
      this.wake?.();
    }
  }

  /** Waits until an attempt ends, or the worker begins to stop. */
  private change(): Promise<void> {
    return new Promise((resolve) => { this.wake = resolve; });
  }

  private cancelAll(): void {
    this.graceOver.abort();
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.abandonAll(), CANCEL_MS);
    this.cancelAttempts();
  }

  private cancelAttempts(): void {
    const reason = new CancelledError('STOPPED', 'the worker stops');
    this.attempts.forEach((attempt) => attempt.cancel(reason));
  }

  /** Nothing can end a handler that ignores its signal. Its job is not given back, because it still runs. */
  private abandonAll(): void {
    for (const attempt of this.attempts) {
      this.state.log.warn(`the worker stops without waiting for the job ${attempt.delivery.id}, which comes again when its lease ends`);
      attempt.abandon();
      this.remove(attempt);
    }
  }
}
