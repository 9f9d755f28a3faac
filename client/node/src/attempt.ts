import { types } from 'node:util';

import type { FollowUpOptions } from './add-options';
import type { Client } from './client';
import type { DeadHook } from './dead-hook';
import type { Delivery } from './delivery';
import type { DoneHook } from './done-hook';
import { CancelledError } from './errors';
import { addFollowUp, followUpOptions } from './follow-up';
import type { HandlerCall, Handlers } from './handlers';
import { isolation } from './isolation';
import type { Handler, Job } from './job';
import type { Judge } from './judge';
import { Lease } from './lease';
import { labelOf, Log } from './log';
import type { Metrics, RunOutcome } from './metrics';
import type { Piggyback } from './piggyback';
import { Report, Reporter, wordsOf } from './reporter';
import { RunningJob } from './running-job';
import type { Follower } from './tasks/batch-follower';
import type { ReportedSteps } from './tasks/step-host';
import { now, sharedController } from './time';
import { timing } from './timing';
import { Postpone } from './verdicts';

/** What a worker keeps from one run to the next. */
export interface WorkerSetup {
  readonly client: Client;
  readonly log: Required<Log>;
  readonly handler: Handler;
  readonly handlers: Handlers;
  readonly metrics: Metrics;
  /** Returns the task that a body names, for the log lines about a job that no handler has read. */
  readonly taskOf?: (body: Buffer) => string | undefined;
}

/** What the attempts of a running worker share. */
export interface WorkerState extends WorkerSetup {
  readonly judge: Judge;
  readonly reporter: Reporter;
  readonly piggyback: Piggyback;
  readonly follower: Follower;
  readonly timeLimit: number;
  readonly logOutcomes: boolean;
  readonly done?: DoneHook;
  readonly onDead?: DeadHook;
  /** Aborts when the worker begins to stop. */
  readonly stopping: AbortSignal;
  /** Is called when the handler of an attempt has become stuck. */
  onStuck(attempt: Attempt): void;
}

/** The job that a report has brought for its handler. It must start at once, even if that report has to be repeated. */
export interface Handover {
  readonly next: Delivery;
  /** The end of that report. It never rejects. */
  readonly reported: Promise<void>;
}

/** Takes one delivery from its arrival to its report. */
export class Attempt {
  result?: Buffer | string;
  nextBody?: Buffer | string;
  /** Is called when the broker has taken the handler's Postpone. */
  onPostponed?: () => void;
  /** It is set when a task first uses its steps. */
  steps?: ReportedSteps;
  /** The first one counts. Only `cancel` sets it. */
  cancellation?: CancelledError;
  readonly lease: Lease;

  private controller?: AbortController; // made when the handler reads its signal, which most never do
  private followUps?: AbortController; // ends their repetitions; a lost lease does not, because any long outage causes one
  private givesUp = false; // on follow-ups
  private running?: { job: Job; call: HandlerCall }; // while the handler runs
  private limitTimer?: NodeJS.Timeout; // until the time limit, and then until the handler is stuck
  private earlyReport?: Promise<void>; // set if the run has got its outcome before the handler ended: at the time limit, or in a stop
  private inIsolation = true; // suspects wait for this job
  private endIsolation?: () => void; // if it is a suspect itself

  constructor(readonly worker: WorkerState, readonly delivery: Delivery) {
    isolation.enter();
    this.lease = new Lease(worker.client.nodes, delivery, () =>
      this.cancel(new CancelledError('LEASELOST', 'the job was cancelled, or another worker may have it')));
  }

  get follower(): Follower {
    return this.worker.follower;
  }

  get stuck(): boolean {
    return this.running !== undefined && this.worker.handlers.stuck.has(this.running.call);
  }

  /** Whether the handler can see that it is cancelled. If it returns then, it has not finished its job. */
  get interrupted(): boolean {
    return this.controller?.signal.aborted ?? false;
  }

  get signal(): AbortSignal {
    if (!this.controller) {
      this.controller = new AbortController();
      if (this.cancellation) {
        this.controller.abort(this.cancellation);
      }
    }
    return this.controller.signal;
  }

  /** Runs the job, or gives it back. Call `leaveIsolation` afterwards. */
  async run(): Promise<Handover | undefined> {
    const { delivery, worker } = this;
    const mayBeSuspect = delivery.expiries + delivery.crashes > 0 && !worker.handlers.runs(delivery);
    const suspect = mayBeSuspect && await worker.judge.isSuspect(delivery);
    const admitted = isolation.open;
    this.endIsolation = suspect && admitted ? await isolation.isolate(worker.stopping) : undefined;
    if (!delivery.retries) { // nobody else would get a job with RETRY 0
      return this.handle();
    }
    const delay = worker.handlers.turnAway(delivery);
    if (delay === undefined && admitted && !worker.stopping.aborted && !this.cancellation) {
      return this.handle();
    }
    delivery.task = worker.taskOf?.(delivery.body);
    await this.report({ verb: 'NACK', free: true, delay });
    return undefined;
  }

  /** From now on, no suspect waits for this job, and no job waits for it as a suspect. Only the first call counts. */
  leaveIsolation(): void {
    if (this.inIsolation) {
      this.inIsolation = false;
      this.endIsolation?.();
      isolation.leave();
    }
  }

  cancel(reason: CancelledError): void {
    if (reason.code !== 'LEASELOST') {
      this.endFollowUps();
    }
    if (!this.cancellation) {
      this.cancellation = reason;
      if (this.running) {
        this.running.call.cancelledAt = now();
      }
      this.controller?.abort(reason);
    }
  }

  /**
   * Gives up on a cancelled handler, since nothing can end one that ignores its signal. The job goes back, unless it has failed at its
   * time limit. It returns the end of that report, or undefined if no handler is running.
   */
  abandon(): Promise<void> | undefined {
    if (!this.running) {
      return undefined;
    }
    const { delivery, worker } = this;
    const fate = delivery.retries && !this.earlyReport ? ', and gives the job back' : '';
    worker.log.warn(`the worker stops without waiting for the handler of ${labelOf(delivery)}${fate}`);
    clearTimeout(this.limitTimer);
    if (!this.earlyReport) {
      const suspension = this.steps?.suspension;
      this.record(suspension?.ending.outcome ?? 'interrupted', secondsOf(this.running.call));
      this.earlyReport = this.report(suspension ? worker.judge.suspension(delivery, suspension) : { verb: 'NACK', free: true });
    }
    return this.earlyReport;
  }

  limitTime(seconds: number): void {
    const { running } = this;
    if (running && !this.earlyReport) {
      clearTimeout(this.limitTimer);
      this.limitTimer = seconds > 0 ? setTimeout(() => this.exceed(running.job, running.call, seconds), 1000 * seconds) : undefined;
    }
  }

  isLastTry(): Promise<boolean> {
    return this.worker.judge.isLastTry(this.delivery);
  }

  /** Works like the lease's `save`, but sends nothing once the run has got its outcome. */
  async save(body: string): Promise<boolean> {
    return !this.earlyReport && this.lease.save(body);
  }

  add(queue: string, body: Buffer | string, options: FollowUpOptions): Promise<string> {
    this.followUps ??= sharedController();
    if (this.givesUp) {
      this.followUps.abort();
    }
    return addFollowUp(this.worker.client.producer, queue, body, followUpOptions(this.delivery, options), this.followUps.signal);
  }

  private async handle(): Promise<Handover | undefined> {
    const { delivery, worker } = this;
    const job = new RunningJob(this);
    const call = worker.handlers.begin(delivery);
    let finished = false;
    let error: unknown;
    this.running = { job, call };
    this.limitTime(worker.timeLimit);
    try {
      const { handler } = worker;
      if (types.isGeneratorObject(await handler(job))) {
        throw new TypeError('the handler has returned a generator, which a worker does not run');
      }
      finished = !this.interrupted;
      error = finished ? undefined : this.cancellation;
    } catch (thrown) {
      error = thrown ?? new Error(`the handler has thrown ${thrown}`);
    }
    const seconds = secondsOf(call);
    this.running = undefined;
    worker.handlers.end(call);
    clearTimeout(this.limitTimer);
    this.endFollowUps();
    let handover: Handover | undefined;
    if (this.earlyReport) {
      await this.earlyReport;
      if (finished) { // without a fetch, which no suspect would wait for
        await this.report(worker.judge.success(delivery, this.result));
      } else {
        error = this.cancellation;
      }
    } else if (finished) {
      this.record('done', seconds);
      handover = await this.reportAndFetch(worker.judge.success(delivery, this.result));
    } else {
      handover = await this.reportAndFetch(await this.unfinished(job, error, seconds));
    }
    worker.done?.call(job, seconds, error);
    return handover;
  }

  /** Records the outcome of a handler that has not finished its job, and returns the report. */
  private async unfinished(job: Job, error: unknown, seconds: number): Promise<Report> {
    const { cancellation, delivery, worker } = this;
    const suspension = this.steps?.suspension;
    if (suspension) {
      this.record(suspension.ending.outcome, seconds);
      return { ...worker.judge.suspension(delivery, suspension), body: this.nextBody };
    }
    const verdict = await worker.judge.unfinished(delivery, error, cancellation);
    if (verdict.verb === 'BURY' && this.steps) { // BURY takes no body
      await this.steps.flush();
    }
    const report = verdict.verb === 'NACK' ? { ...verdict, body: this.nextBody } : verdict;
    if (!report.free) {
      this.record('failed', seconds);
      return worker.onDead?.watch(job, error, report) ?? report;
    }
    const postpones = error instanceof Postpone && delivery.retries;
    this.record(cancellation && !postpones ? 'interrupted' : 'postponed', seconds);
    return postpones ? { ...report, onAccepted: this.onPostponed } : report;
  }

  /** Fails the job although its handler still runs. If its steps have ended the delivery before, that stands. */
  private exceed(job: Job, call: HandlerCall, seconds: number): void {
    const { delivery, worker } = this;
    const error = new CancelledError('TIMELIMIT', `the handler exceeded its time limit of ${seconds} s`);
    const isLost = this.cancellation?.code === 'LEASELOST'; // the job was cancelled, or its expired lease has counted as a try
    if (isLost) {
      delivery.release();
    }
    const suspension = this.steps?.suspension;
    const verdict = async (): Promise<Report> => suspension ? worker.judge.suspension(delivery, suspension) : this.failure(job, error, error.message);
    const reported = isLost ? Promise.resolve() : verdict().then((report) => this.report(report));
    this.earlyReport = reported.then(() => this.leaveIsolation());
    this.record(isLost ? 'interrupted' : suspension?.ending.outcome ?? 'failed', secondsOf(call));
    this.limitTimer = setTimeout(() => {
      worker.handlers.markStuck(call);
      worker.onStuck(this);
    }, timing.stuckMs);
    this.cancel(error);
  }

  private async failure(job: Job, error: Error, reason: string): Promise<Report> {
    const report = await this.worker.judge.failure(this.delivery, reason);
    return this.worker.onDead?.watch(job, error, report) ?? report;
  }

  /** Adds the unsaved steps to a NACK. Without them, a task that is given back for free could repeat its work for ever, so that becomes a failure. */
  private withSteps(report: Report): Report {
    const body = report.verb === 'NACK' ? this.steps?.bodyFor(report.body) : undefined;
    if (body === undefined) {
      return report;
    }
    const instead = (refusal: string): Promise<Report> => {
      const error = new Error(`the steps could not be saved: ${refusal}`);
      return this.failure(new RunningJob(this), error, error.message);
    };
    return { ...report, body, instead: report.free ? instead : undefined };
  }

  /** Call it once for each run of a handler. */
  private record(outcome: RunOutcome, seconds: number): void {
    const { delivery, worker } = this;
    worker.metrics.count(delivery, outcome, seconds);
    if (worker.logOutcomes) {
      worker.log.info(`${labelOf(delivery)}, try ${delivery.tries + 1}: ${outcome} after ${seconds.toFixed(3)} s`);
    }
  }

  private endFollowUps(): void {
    this.givesUp = true;
    this.followUps?.abort();
  }

  private report(report: Report): Promise<void> {
    const send = (): Promise<void> => this.worker.reporter.report(this.delivery, this.withSteps(report), this.lease.until);
    return this.lease.stop()?.then(send) ?? send();
  }

  /** Reports a job whose handler has ended, if possible with a fetch for that handler. A slow hook would keep the fetched job waiting. */
  private async reportAndFetch(verdict: Report): Promise<Handover | undefined> {
    const { delivery, worker } = this;
    const renewal = this.lease.stop();
    if (renewal) {
      await renewal;
    }
    const report = this.withSteps(verdict);
    const startsAtOnce = worker.done?.quick ?? true;
    const exchange = startsAtOnce ? worker.piggyback.send(delivery.node, wordsOf(delivery, report)) : undefined;
    const reported = worker.reporter.report(delivery, report, this.lease.until, exchange?.reply);
    const next = await exchange?.next;
    if (next) {
      return { next, reported };
    }
    await reported;
    return undefined;
  }
}

function secondsOf(call: HandlerCall): number {
  return (now() - call.began) / 1000;
}
