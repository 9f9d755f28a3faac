import { types } from 'node:util';

import type { FollowUpOptions } from './add-options';
import { bytes, timerSpan } from './checks';
import type { Client } from './client';
import type { Delivery } from './delivery';
import type { DoneHook } from './done-hook';
import { CancelledError } from './errors';
import { addFollowUp, followUpOptions } from './follow-up';
import { isolation } from './isolation';
import type { Handler, Job } from './job';
import type { Judge } from './judge';
import { Lease } from './lease';
import type { Log } from './log';
import type { Piggyback } from './piggyback';
import { Report, Reporter, wordsOf } from './reporter';
import { now, sharedController } from './time';

/** What the attempts of a running worker share. */
export interface WorkerState {
  readonly client: Client;
  readonly log: Log;
  readonly judge: Judge;
  readonly reporter: Reporter;
  readonly piggyback: Piggyback;
  readonly handler: Handler;
  readonly timeLimit: number;
  readonly done?: DoneHook;
  /** Aborts when the worker begins to stop. */
  readonly stopping: AbortSignal;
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
  readonly lease: Lease;

  private cancellation?: CancelledError; // the first one counts
  private controller?: AbortController; // made when the handler reads its signal, which most never do
  private followUps?: AbortController; // ends their repetitions; a lost lease does not, because any long outage causes one
  private givesUp = false; // on follow-ups
  private running = false;
  private limitTimer?: NodeJS.Timeout;
  private overdue?: Promise<void>; // the report of the failure at the time limit

  constructor(private readonly worker: WorkerState, readonly delivery: Delivery) {
    this.lease = new Lease(worker.client.nodes, delivery, () =>
      this.cancel(new CancelledError('LEASELOST', 'the job was cancelled, or another worker may have it')));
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

  /** Runs the job, or gives it back. The job has entered the isolation. */
  async run(): Promise<Handover | undefined> {
    const { delivery, worker } = this;
    const suspect = delivery.expiries + delivery.crashes > 0 && await worker.judge.isSuspect(delivery);
    const admitted = isolation.open;
    const endIsolation = suspect && admitted ? await isolation.isolate(worker.stopping) : undefined;
    try {
      const mayStart = admitted && !worker.stopping.aborted && !this.cancellation;
      if (mayStart || !delivery.retries) { // nobody else would get a job with RETRY 0
        return await this.handle();
      }
      await this.report({ verb: 'NACK', free: true });
      return undefined;
    } finally {
      endIsolation?.();
    }
  }

  cancel(reason: CancelledError): void {
    if (reason.code !== 'LEASELOST') {
      this.endFollowUps();
    }
    if (!this.cancellation) {
      this.cancellation = reason;
      this.controller?.abort(reason);
    }
  }

  /** Stops everything that would keep the process alive for a handler that does not end. */
  abandon(): void {
    clearTimeout(this.limitTimer);
    void this.lease.stop();
  }

  limitTime(seconds: number): void {
    if (this.running && !this.overdue) {
      clearTimeout(this.limitTimer);
      this.limitTimer = seconds > 0 ? setTimeout(() => this.exceed(seconds), 1000 * seconds) : undefined;
    }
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
    const began = now();
    let finished = false;
    let error: unknown;
    this.running = true;
    this.limitTime(worker.timeLimit);
    try {
      const { handler } = worker;
      if (types.isGeneratorObject(await handler(job))) {
        throw new TypeError('the handler has returned a generator, which a worker does not run');
      }
      finished = !this.controller?.signal.aborted;
      error = finished ? undefined : this.cancellation;
    } catch (thrown) {
      error = thrown ?? new Error(`the handler has thrown ${thrown}`);
    }
    const seconds = (now() - began) / 1000;
    this.running = false;
    clearTimeout(this.limitTimer);
    this.endFollowUps();
    if (this.overdue) {
      await this.overdue;
    }
    let handover: Handover | undefined;
    if (finished) {
      handover = await this.reportAndFetch(worker.judge.success(delivery, this.result));
    } else if (this.overdue) {
      error = this.cancellation;
    } else {
      const report = await worker.judge.unfinished(delivery, error, this.cancellation);
      handover = await this.reportAndFetch(report.verb === 'NACK' ? { ...report, body: this.nextBody } : report);
    }
    worker.done?.call(job, seconds, error);
    return handover;
  }

  /** Fails the job although its handler still runs. */
  private exceed(seconds: number): void {
    if (this.cancellation?.code === 'LEASELOST') { // the job was cancelled, or its expired lease has counted as a try
      this.endFollowUps();
      return;
    }
    const error = new CancelledError('TIMELIMIT', `the handler exceeded its time limit of ${seconds} s`);
    this.overdue = this.worker.judge.failure(this.delivery, error.message).then((report) => this.report(report));
    this.cancel(error);
  }

  private endFollowUps(): void {
    this.givesUp = true;
    this.followUps?.abort();
  }

  private report(report: Report): Promise<void> {
    const send = (): Promise<void> => this.worker.reporter.report(this.delivery, report, this.lease.until);
    return this.lease.stop()?.then(send) ?? send();
  }

  /** Reports a job whose handler has ended, if possible with a fetch for that handler. A slow hook would keep the fetched job waiting. */
  private async reportAndFetch(report: Report): Promise<Handover | undefined> {
    const { delivery, worker } = this;
    const renewal = this.lease.stop();
    if (renewal) {
      await renewal;
    }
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

/** What a handler sees of its attempt. Printing it shows only the job, and none of the client's settings. */
class RunningJob implements Job {
  readonly id: string;
  readonly queue: string;
  readonly body: Buffer;
  readonly tries: number;
  readonly kicks: number;
  readonly token: bigint;
  private readonly attempt: () => Attempt;

  constructor(attempt: Attempt) {
    const { delivery } = attempt;
    this.id = delivery.id;
    this.queue = delivery.queue;
    this.body = delivery.body;
    this.tries = delivery.tries;
    this.kicks = delivery.kicks;
    this.token = delivery.token;
    this.attempt = () => attempt;
  }

  get signal(): AbortSignal {
    return this.attempt().signal;
  }

  progress(text: string): void {
    this.attempt().lease.setProgress(String(text));
  }

  setResult(result: Buffer | string): void {
    bytes(result, 'the result');
    this.attempt().result = result;
  }

  setBody(body: Buffer | string): void {
    bytes(body, 'the body');
    this.attempt().nextBody = body;
  }

  limitTime(seconds: number): void {
    timerSpan(seconds, 'the time limit');
    this.attempt().limitTime(seconds);
  }

  async add(queue: string, body: Buffer | string, options: FollowUpOptions = {}): Promise<string> {
    return this.attempt().add(queue, body, options);
  }
}
