import { setImmediate as nextTurn } from 'node:timers/promises';

import { Attempt, Handover, WorkerSetup, WorkerState } from './attempt';
import { DeadHook } from './dead-hook';
import type { Delivery } from './delivery';
import { DoneHook } from './done-hook';
import { CancelledError } from './errors';
import { Fetcher } from './fetcher';
import { listOfCalls } from './handlers';
import { isolation } from './isolation';
import { Judge } from './judge';
import { labelOf } from './log';
import { Piggyback } from './piggyback';
import { classify } from './problems';
import { Reporter } from './reporter';
import { Follower } from './tasks/batch-follower';
import { reasonOf, summaryOf } from './text';
import { FIRST_PAUSE_MS, jitter, LONGEST_PAUSE_MS, now, pause, sharedController } from './time';
import { timing } from './timing';
import type { WorkerOptions } from './worker';

const DEFAULT_STOP_TIME = 30;

/**
 * One run of a worker. It fetches a job only for a free handler, so a job that never started uses up no try. A busy handler gets its next
 * job with its report, and counts as busy meanwhile. The other handlers share one blocking fetch.
 *
 * A stop ends as soon as all jobs are reported. Until then, a timer takes it through these stages:
 *
 *     stop --stopTime--> cancelAll --cancelMs--> abandonAll --lastReportsMs--> giveUp
 */
export class Run {
  private readonly state: WorkerState;
  private readonly fetcher: Fetcher;
  private readonly concurrency: number;
  private readonly stopTime: number;
  private readonly attempts = new Set<Attempt>(); // one for each busy handler
  private readonly lateReports = new Set<Promise<void>>(); // whose handlers have begun their next jobs, or were abandoned
  private readonly stopping = sharedController();
  private readonly graceOver = sharedController();
  private timer?: NodeJS.Timeout; // of the next stage of the stop
  private abandonAt = Infinity; // known once the handlers are cancelled
  private wake?: () => void; // ends `change`
  private end?: () => void; // ends `work`

  constructor(setup: WorkerSetup, queues: readonly string[], options: WorkerOptions) {
    const { client, log } = setup;
    this.concurrency = setup.handlers.count;
    this.stopTime = options.stopTime ?? DEFAULT_STOP_TIME;
    this.fetcher = new Fetcher(client.nodes, [...queues], options.roundRobin ?? false, options.held ?? false);
    this.state = {
      ...setup,
      judge: new Judge(client, log, this.concurrency),
      reporter: new Reporter(client.nodes, log, this.graceOver.signal),
      piggyback: new Piggyback(client.nodes, this.fetcher, () => this.mayFetchWithReport()),
      follower: new Follower(client, log, this.stopping.signal),
      timeLimit: options.timeLimit ?? 0,
      logOutcomes: options.logOutcomes ?? false,
      done: options.done && new DoneHook(options.done, log),
      onDead: options.onDead && new DeadHook(options.onDead, log),
      stopping: this.stopping.signal,
      onStuck: (attempt) => this.abandonIfStuck(attempt),
    };
  }

  /** Works until `stop`, and then until the jobs are reported or the time is up. It rejects if the broker refuses the worker. */
  async work(): Promise<void> {
    const { handlers, log } = this.state;
    const unwatch = handlers.watch();
    let refusal: unknown;
    const supplied = this.supply().catch((error) => {
      refusal = error;
      log.error(`the worker stops, because it cannot fetch jobs: ${summaryOf(error)}`);
      this.stop();
    });
    await new Promise<void>((resolve) => {
      this.end = resolve;
      void supplied.then(() => this.drain()).then(resolve);
    });
    clearTimeout(this.timer);
    this.abandonAt = 0;
    this.graceOver.abort();
    this.state.follower.halt();
    unwatch();
    if (refusal) {
      throw refusal;
    }
  }

  /** Begins the stop. Only the first call counts. */
  stop(signal?: NodeJS.Signals): void {
    if (this.stopping.signal.aborted) {
      return;
    }
    this.plan(1000 * this.stopTime, () => this.cancelAll(timing.cancelMs));
    this.stopping.abort();
    this.announceStop(signal);
    this.attempts.forEach((attempt) => this.abandonIfStuck(attempt));
    this.wake?.();
  }

  /** Only SIGINT ends the wait of a stop, because supervisors send SIGTERM several times. */
  onSignal(signal: NodeJS.Signals): void {
    if (!this.stopping.signal.aborted) {
      this.stop(signal);
    } else if (signal === 'SIGINT' && now() + timing.hurriedMs < this.abandonAt) {
      this.state.log.warn('the worker stops now, because of SIGINT');
      this.cancelAll(timing.hurriedMs);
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
    attempt.run().then((handover) => {
      if (handover) {
        this.goOn(handover);
      }
      this.remove(attempt);
    }, (error) => {
      this.state.log.error(`${labelOf(job)} could not be reported, so it comes again: ${reasonOf(error)}`);
      void attempt.lease.stop();
      job.release();
      this.remove(attempt);
    });
    if (this.graceOver.signal.aborted) {
      attempt.cancel(stopped()); // its fetch has outlasted the stop time
    }
  }

  /** Starts a handler's next job. Call it before the last one is removed, so that neither the handler nor the process seems idle. */
  private goOn({ next, reported }: Handover): void {
    this.track(reported);
    this.start(next);
  }

  /** Keeps a stop and the suspects waiting for a report that has no attempt any more. */
  private track(reported: Promise<void>): void {
    this.lateReports.add(reported);
    isolation.enter();
    void reported.then(() => {
      this.lateReports.delete(reported);
      isolation.leave();
    });
  }

  private remove(attempt: Attempt): void {
    if (this.attempts.delete(attempt)) {
      attempt.leaveIsolation();
      this.wake?.();
    }
  }

  /** Waits until an attempt ends, or the worker begins to stop. */
  private change(): Promise<void> {
    return new Promise((resolve) => { this.wake = resolve; });
  }

  /** Waits until all jobs are reported, and the batches have gone back. */
  private async drain(): Promise<void> {
    while (this.attempts.size > 0) {
      await this.change();
    }
    await Promise.all(this.lateReports);
    await this.state.reporter.drain();
    await this.state.follower.drain();
    await this.state.onDead?.drain();
  }

  /** An idle worker says nothing if its own program has stopped it. */
  private announceStop(signal?: NodeJS.Signals): void {
    const { handlers, log } = this.state;
    const awaited = new Set([...handlers.busy].filter((call) => !handlers.stuck.has(call)));
    const stops = signal ? `the worker stops because of ${signal}` : 'the worker stops';
    if (awaited.size > 0) {
      const jobs = `${awaited.size} running ${awaited.size === 1 ? 'job' : 'jobs'}: ${listOfCalls(awaited)}`;
      log.warn(`${stops}, and waits up to ${this.stopTime} s for ${jobs}; press Ctrl-C ${signal ? 'again ' : ''}to stop now`);
    } else if (signal) {
      log.warn(stops);
    }
  }

  private plan(ms: number, stage: () => void): void {
    clearTimeout(this.timer);
    this.timer = setTimeout(stage, ms);
  }

  private cancelAll(waitMs: number): void {
    this.abandonAt = now() + waitMs;
    this.plan(waitMs, () => this.abandonAll());
    this.graceOver.abort();
    const reason = stopped();
    this.attempts.forEach((attempt) => attempt.cancel(reason));
  }

  private abandonAll(): void {
    this.plan(timing.lastReportsMs, () => this.giveUp());
    this.attempts.forEach((attempt) => this.abandon(attempt));
  }

  private abandonIfStuck(attempt: Attempt): void {
    if (this.stopping.signal.aborted && attempt.stuck) {
      this.abandon(attempt);
    }
  }

  private abandon(attempt: Attempt): void {
    const reported = attempt.abandon();
    if (reported) {
      this.track(reported);
      this.remove(attempt);
    }
  }

  /** The commands under way have deadlines of their own, and end in the background. */
  private giveUp(): void {
    this.state.log.warn('the worker stops without waiting any longer. A job whose report is missing comes again when its lease ends');
    for (const attempt of this.attempts) {
      this.abandon(attempt);
      void attempt.lease.stop();
      this.remove(attempt);
    }
    this.end?.();
  }
}

function stopped(): CancelledError {
  return new CancelledError('STOPPED', 'the worker stops');
}
