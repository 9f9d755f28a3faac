import type { Attempt } from '../attempt';
import { callable, checkOptions, flag, must, timerSpan, word } from '../checks';
import { Client } from '../client';
import type { Job } from '../job';
import { labelOf, printable } from '../log';
import { RunningJob } from '../running-job';
import { NotReady } from '../verdicts';
import { Worker, WorkerOptions } from '../worker';
import { Backend, BrokerBackend } from './backend';
import { receiveBatch } from './batch-delivery';
import type { FailedTask } from './batch-failed';
import { appendPart, BATCH_TASK, KEEP_TIME, Part, partOf, priorityOf, readState, writeState } from './batch-state';
import { Declarations } from './declarations';
import { BatchHandle } from './handles';
import { isObject, isTexts, resultToJson } from './json';
import { Counts, firstMissing, Middleware, readBody, taskOf, through, writeBody } from './message';
import { BatchOptions, checkedLater, override, TaskOptions } from './options';
import { tableName } from './outbox';
import type { QueueOptions } from './queue-options';
import type { StepMembers } from './step-api';
import type { BatchJob } from './step-batch';
import { StepCalls } from './step-calls';
import type { StepHost } from './step-host';
import { WorkerHost } from './step-worker';
import { idempotencyKey } from './steps';
import { Call, Task } from './task';

export interface AppOptions {
  /** Marks the schedules that `apply` sets. Each application that shares a cluster needs its own, and must keep it. */
  name?: string;
  /** The table for `task.enqueueIn`. The default is disqo_outbox. */
  outbox?: string;
}

/** What a running task knows about itself, and its steps. */
export interface TaskRun extends StepMembers {
  readonly job: Job;
  /** That of the job. It aborts when the task is cancelled, or should stop for another reason. */
  readonly signal: AbortSignal;
  readonly headers: Record<string, string>;
  /** How the tasks of a batch have ended, if this is its final task. */
  readonly counts?: Counts;
  /** Says how far the task is, for its handle and the dashboard. */
  progress(text: string): void;
  /** Asks the broker for the first 1,000 dead tasks of a batch, if this is its final task. Otherwise the list is empty. */
  failedTasks(): Promise<FailedTask[]>;
}

interface Registered {
  readonly timeLimit?: number;
  readonly required: readonly string[];
  readonly parse?: (args: Record<string, unknown>) => unknown;
  run(args: unknown, run: TaskRun): unknown;
}

const BATCH_MAX = 10_000;
const BATCH_TTL = 7 * 86_400; // seconds after its delay
const BATCH_OPTIONS = { retry: 30, maxTries: 25 };
const BATCH_CHECKS = { queue: word, delay: checkedLater, at: checkedLater, unique: checkedLater, uniqueFor: checkedLater, priority: checkedLater };
const USUAL_CONCURRENCY = 10;
const argumentNames = must('an array of names of arguments', isTexts);
const aCall = must('what task.call returns', (value) => value instanceof Call);

/** The tasks of an application, and their middleware. */
export class App {
  /** @internal */
  backend: Backend;
  /** @internal */
  readonly outbox: string;
  /** @internal */
  readonly declarations = new Declarations();
  private readonly name?: string;
  private readonly names = new Set<string>();
  private readonly registered = new Map<string, Registered>();
  private readonly queues = new Set<string>();
  private hasWorker = false; // one that has taken its queues from the tasks
  private readonly enqueuing: Middleware[] = [];
  private readonly running: Middleware[] = [];

  constructor(private readonly client: Client, options: AppOptions = {}) {
    checkOptions(options, { name: word, outbox: tableName });
    this.name = options.name;
    this.outbox = options.outbox ?? 'disqo_outbox';
    must('a Client', (value) => value instanceof Client)(client, 'the client');
    this.backend = new BrokerBackend(client);
  }

  /** Registers a function as a task. If it throws, the task is retried. Keep its name when the code moves, because waiting jobs have it. */
  task<Args extends object, Result>(
    name: string, run: (args: Args, run: TaskRun) => Result, options: TaskOptions<Args> = {},
  ): Task<Args, Awaited<Result>> {
    callable(run, 'the function of a task');
    const { timeLimit, parse, ...defaults } = options;
    checkOptions({ timeLimit, parse }, { timeLimit: timerSpan, parse: callable });
    const queue = defaults.queue ?? 'default';
    if (this.hasWorker && !this.queues.has(queue)) {
      throw new TypeError(`the worker does not serve the queue ${queue}: register the task ${name} before you call app.worker`);
    }
    const task = this.declare<Args, Awaited<Result>>(name, defaults);
    this.registered.set(name, { run, timeLimit, required: options.required ?? [], parse });
    this.queues.add(queue);
    return task;
  }

  /** Returns a task that this program only enqueues, because other workers run it. */
  declare<Args extends object, Result = unknown>(name: string, options: Omit<TaskOptions<Args>, 'timeLimit' | 'parse'> = {}): Task<Args, Result> {
    word(name, 'the name of a task');
    if (name.startsWith('disqo.') || this.names.has(name)) {
      throw new TypeError(`the name ${name} is reserved or already taken: choose another one`);
    }
    must('an object', isObject)(options, 'the options');
    const { required = [], ...defaults } = options;
    argumentNames(required, 'required');
    const target = override({ queue: 'default', options: {} }, defaults);
    this.names.add(name);
    return new Task(name, this, target, required);
  }

  /** Declares all settings of a queue, or of those that match a glob such as "mail:*". `apply` sets them. */
  queue(pattern: string, settings: QueueOptions): void {
    this.declarations.addQueue(pattern, settings);
  }

  /**
   * Sets the declared queue settings and periodic tasks, and removes the schedules that this app no longer declares. It returns their
   * names, sorted. Call it once at each deploy. If it fails, it can be repeated.
   */
  async apply(): Promise<string[]> {
    if (this.name === undefined) {
      throw new TypeError("apply needs a name that marks this application's schedules, as in new App(client, { name: 'shop' })");
    }
    return this.backend.apply(this.name, this.declarations);
  }

  /** Adds middleware around each `enqueue`. For the tasks of a batch, `next` only stores the message in the batch. */
  onEnqueue(middleware: Middleware): void {
    callable(middleware, 'middleware');
    this.enqueuing.push(middleware);
  }

  /** Adds middleware around each run of a task. */
  onRun(middleware: Middleware): void {
    callable(middleware, 'middleware');
    this.running.push(middleware);
  }

  /** Runs up to 10,000 tasks, and then one more, which gets their counts. The tasks themselves cannot have keys. */
  async batch(calls: readonly Call[], then: Call, options: BatchOptions = {}): Promise<BatchHandle> {
    aCall(then, 'the final task of a batch');
    const job = await this.batchJob(calls, then, then.target.queue, options);
    return this.batchHandle(await this.backend.jobs.add(job.queue, job.body, job.options));
  }

  /** @internal Passes the calls through the middleware, and returns the job of their batch. `queue` is its default. */
  async batchJob(calls: readonly Call[], then: Call | undefined, queue: string, options: BatchOptions): Promise<BatchJob> {
    must('an array', Array.isArray)(calls, 'the tasks of a batch');
    if (calls.length > BATCH_MAX) {
      throw new RangeError(`a batch takes at most ${BATCH_MAX} tasks, not ${calls.length}: let each task handle several items`);
    }
    calls.forEach((call) => aCall(call, 'each task of a batch'));
    checkOptions(options, { ...BATCH_CHECKS, cleanUp: flag });
    const { cleanUp, ...ofJob } = options;
    const target = override({ queue, options: BATCH_OPTIONS }, ofJob);
    const parts: Part[] = [];
    for (const [number, call] of calls.entries()) {
      appendPart(parts, await this.send(call, (body) => partOf(call.target, number, body, options.priority)));
    }
    const last = then && await this.send(then, (body) => partOf(then.target, 0, body, options.priority));
    const state = { total: calls.length, done: 0, dead: 0, unknown: 0, changed: 0, then: last, parts, waiting: [], failed: [], cleanUp };
    const keep = Math.max(KEEP_TIME, await this.backend.queueKeep(target.queue) ?? 0);
    const delay = options.at ? Math.max(0, (options.at.getTime() - Date.now()) / 1000) : options.delay ?? 0;
    const jobOptions = { ...target.options, keep, ttl: delay + BATCH_TTL, priority: priorityOf(target, last ? [...parts, last] : parts) };
    return { queue: target.queue, body: writeState(state), options: jobOptions, parts };
  }

  /** Returns the handle for the ID of a batch, without asking the broker. */
  batchHandle(id: string): BatchHandle {
    return new BatchHandle(id, this.backend);
  }

  /** Returns a worker that runs ten tasks at a time. By default, the queues of all registered tasks take turns. */
  worker(options: WorkerOptions & { queues?: readonly string[] } = {}): Worker {
    const { queues, ...rest } = options;
    if (!queues && this.queues.size === 0) {
      throw new TypeError('this app has no tasks: import the modules that define them first');
    }
    this.hasWorker ||= !queues;
    const settings = { concurrency: USUAL_CONCURRENCY, roundRobin: !queues, ...rest };
    const worker = new Worker(this.client, queues ?? [...this.queues], (job) => this.run(job), settings);
    worker.taskOf = taskOf;
    return worker;
  }

  /** @internal Passes a call through the middleware, and gives its body to `deliver`. */
  send<T>(call: Call, deliver: (body: string) => T | Promise<T>): Promise<T> {
    const message = call.message();
    return through(this.enqueuing, message, () => deliver(writeBody(message)));
  }

  /** @internal The handler of all jobs. A job that is not from a worker needs a host for its steps. */
  async run(job: Job, host?: StepHost): Promise<void> {
    const { message, counts, failed } = this.read(job);
    if (message.task === BATCH_TASK) {
      return receiveBatch(this.client, job, readState(message.args));
    }
    const task = this.registered.get(message.task);
    if (!task) {
      throw new NotReady(`the task ${printable(message.task)} is not registered with this worker`);
    }
    const missing = firstMissing(message.args, task.required);
    if (missing !== undefined) {
      throw new NotReady(`cannot read the arguments of ${printable(message.task)}: ${missing} is missing`);
    }
    let args: unknown;
    try {
      args = task.parse ? await task.parse(message.args) : message.args;
    } catch (error) {
      throw new NotReady(`cannot read the arguments of ${printable(message.task)}: ${String(error)}`);
    }
    if (task.timeLimit !== undefined) {
      job.limitTime(task.timeLimit);
    }
    const steps = new StepCalls(this, job, this.client.log, () => host ?? new WorkerHost(RunningJob.attemptOf(job) as Attempt));
    const run: TaskRun = {
      job,
      get signal() {
        return job.signal; // reading it tells the worker that the task can see a cancellation
      },
      headers: message.headers,
      counts,
      progress: (text) => job.progress(text),
      failedTasks: () => this.backend.failedTasks(failed),
      step: (name, work) => steps.step(name, work),
      idempotencyKey: (name) => idempotencyKey(job.id, name),
      sleep: (name, seconds) => steps.sleep(name, seconds),
      sleepUntil: (name, time) => steps.sleepUntil(name, time),
      cursor: (name, start) => steps.cursor(name, start),
      batch: (name, calls, options) => steps.batch(name, calls, options),
    };
    try {
      this.setResult(job, await through(this.running, message, () => steps.during(() => task.run(args, run))));
    } catch (error) {
      throw steps.suspension ?? error; // the task or a middleware may have replaced it
    }
  }

  /** Reads the body, and tells the worker the task's name. */
  private read(job: Job): ReturnType<typeof readBody> {
    let task: string | undefined;
    try {
      const read = readBody(job.body);
      task = read.message.task;
      return read;
    } finally {
      task ??= taskOf(job.body);
      RunningJob.setTask(job, task, task === BATCH_TASK || this.registered.has(task ?? ''));
    }
  }

  /** The work is done even if its result cannot be sent. */
  private setResult(job: Job, value: unknown): void {
    try {
      if (value !== undefined) {
        job.setResult(resultToJson(value));
      }
    } catch (error) {
      this.client.log.error(`${labelOf(job)} is acknowledged without its result: ${String(error)}`);
    }
  }
}
