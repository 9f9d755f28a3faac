import type { FollowUpOptions } from './add-options';
import type { Attempt } from './attempt';
import { bytes, timerSpan } from './checks';
import type { Job } from './job';

/** What a handler sees of its attempt. Printing it shows only the job, and none of the client's settings. */
export class RunningJob implements Job {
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

  /** The jobs of `capture` have no worker, and so no attempt. */
  static attemptOf(job: Job): Attempt | undefined {
    return job instanceof RunningJob ? job.attempt() : undefined;
  }

  /** Tells the worker which task a job has, for its log and metrics. */
  static setTask(job: Job, task: string | undefined, registered: boolean): void {
    const delivery = RunningJob.attemptOf(job)?.delivery;
    if (delivery) {
      delivery.task = task;
      delivery.registered = registered;
    }
  }

  get task(): string | undefined {
    return this.attempt().delivery.task;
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

  isLastTry(): Promise<boolean> {
    return this.attempt().isLastTry();
  }

  async add(queue: string, body: Buffer | string, options: FollowUpOptions = {}): Promise<string> {
    return this.attempt().add(queue, body, options);
  }
}
