import type { FollowUpOptions } from './add-options';

/** One delivery of a job. */
export interface Job {
  readonly id: string;
  readonly queue: string;
  readonly body: Buffer;
  /** The name of the job's task, if an app runs it. */
  readonly task?: string;
  /** Earlier deliveries that failed or whose lease ran out. It may be too low after a fault, but never too high. */
  readonly tries: number;
  /** How often the job was put back after it had died. */
  readonly kicks: number;
  /** Grows with each delivery, so a database can refuse what a late worker writes. */
  readonly token: bigint;

  /**
   * Aborts when the lease is lost, the job is cancelled, the time limit is reached, or the worker's `stopTime` is over. Its reason is a
   * CancelledError. A handler that has read this property and returns after the abort counts as cancelled, not as finished.
   */
  readonly signal: AbortSignal;

  /** Says how far the handler has got. It never waits. The latest text reaches the broker within about a second, cut to 512 bytes. */
  progress(text: string): void;

  /** Sets what `client.wait` returns if the handler succeeds. A result of more than 1 MiB is logged and left out. */
  setResult(result: Buffer | string): void;

  /** Sets the body with which the job comes again if the handler fails or postpones it. */
  setBody(body: Buffer | string): void;

  /** Gives the handler so many seconds from now, in place of the worker's `timeLimit`. 0 means no limit. */
  limitTime(seconds: number): void;

  /**
   * Adds a job that continues this one's work, and returns its ID. Quotas do not refuse it. The call outlasts failovers and outages, until
   * the handler ends or is stopped, so await it. It still fails if the queue is paused or the cluster is full. If the handler throws
   * that error, this job is postponed for five seconds, without using up a try.
   */
  add(queue: string, body: Buffer | string, options?: FollowUpOptions): Promise<string>;

  /**
   * Reports whether the job does not come again if this try fails. The first call may ask the broker, so the user needs +show. It rejects
   * with a DisqoError if the broker cannot say.
   */
  isLastTry(): Promise<boolean>;
}

/**
 * Does a job. The job is done when the function returns, or when its promise resolves. If it throws, the job comes again, as its back-off
 * and `maxTries` say. Bury, Fail, Retry, Postpone and NotReady decide otherwise.
 */
export type Handler = (job: Job) => unknown;
