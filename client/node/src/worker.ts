import { abortSignal, callable, Check, checkOptions, flag, integer, must, timerSpan } from './checks';
import { Client } from './client';
import { Handlers } from './handlers';
import type { Handler, Job } from './job';
import { guardedLog, Log, logger } from './log';
import { Metrics } from './metrics';
import { Monitor, monitorOf } from './monitor';
import { Run } from './run';
import { onSignals } from './signals';

/** All times are seconds. */
export interface WorkerOptions {
  /** How many jobs run at once. The default is 1. */
  concurrency?: number;
  /** Lets the queues take turns. By default, a queue gets a turn only while those before it are empty. */
  roundRobin?: boolean;
  /** Returns a job to its queue as soon as this process or its connection is gone, and not only when the lease ends. */
  held?: boolean;
  /** How long a handler may run. Then its signal aborts, and the job has failed. The default, 0, is no limit. */
  timeLimit?: number;
  /** How long running jobs may take when the worker stops, before their signals abort. The default is 30. */
  stopTime?: number;
  /** Is called after each job, for metrics. `error` is undefined if the job has succeeded. */
  done?: (job: Job, seconds: number, error: unknown) => unknown;
  /**
   * Is called once the broker has accepted that a job has failed for good in this worker: by Bury or Fail, on its last try, or by a delay
   * beyond its deadline. It misses other deaths, such as a crash on the last try.
   */
  onDead?: (job: Job, error: unknown) => unknown;
  /** The default is the client's log. */
  log?: Log;
  /** Logs the outcome and duration of each run, with the log's method `info`. */
  logOutcomes?: boolean;
}

const CHECKS: Record<keyof WorkerOptions, Check> = {
  concurrency: integer(1, 1_000_000),
  roundRobin: flag,
  held: flag,
  timeLimit: timerSpan,
  stopTime: timerSpan,
  done: callable,
  onDead: callable,
  log: logger,
  logOutcomes: flag,
};
const aClient = must('a Client', (value) => value instanceof Client);
const names = must('an array with at least one name', (value) =>
  Array.isArray(value) && value.length > 0 && value.every((name) => typeof name === 'string' && name !== ''));

/** Gets jobs and calls a handler for each. */
export class Worker {
  /** @internal An app sets it. See WorkerSetup. */
  taskOf?: (body: Buffer) => string | undefined;
  private readonly handlers: Handlers;
  private readonly metrics = new Metrics();
  private readonly newRun: () => Run;
  private current?: { run: Run; ended: Promise<void> };

  constructor(client: Client, queues: readonly string[], handler: Handler, options: WorkerOptions = {}) {
    aClient(client, 'the client');
    names(queues, 'the queues');
    callable(handler, 'the handler');
    checkOptions(options, CHECKS);
    const log = options.log ? guardedLog(options.log) : client.log;
    this.handlers = new Handlers(options.concurrency ?? 1, log);
    this.newRun = () => new Run({ client, log, handler, handlers: this.handlers, metrics: this.metrics, taskOf: this.taskOf }, queues, options);
  }

  /**
   * Works until `stop`, SIGTERM, SIGINT or the abort of the signal, and resolves when the worker has stopped. It rejects only if the
   * worker cannot work at all, for example because of a wrong password. A handler that has not ended by then can keep the process alive.
   */
  async run(options: { signal?: AbortSignal } = {}): Promise<void> {
    checkOptions(options, { signal: abortSignal });
    const { signal } = options;
    if (this.current) {
      throw new TypeError('the worker is already running');
    }
    if (signal?.aborted) {
      return;
    }
    const run = this.newRun();
    const stop = (): void => run.stop();
    const restoreSignals = onSignals((name) => run.onSignal(name));
    signal?.addEventListener('abort', stop);
    const ended = run.work().finally(async () => {
      signal?.removeEventListener('abort', stop);
      await restoreSignals();
      this.current = undefined;
    });
    this.current = { run, ended };
    await ended;
  }

  /**
   * Stops fetching, and resolves when the running jobs are reported. After `stopTime` their signals abort, and five seconds later the
   * remaining jobs go back. It never rejects. A handler may call it, but must not await it.
   */
  async stop(): Promise<void> {
    this.current?.run.stop();
    await this.current?.ended.catch(() => undefined); // `run` reports the error
  }

  /** Returns a request handler that serves the worker's probe and metrics, at paths that end in /healthz and /metrics. */
  monitor(): Monitor {
    return monitorOf(this.handlers, this.metrics, () => this.current !== undefined);
  }
}
