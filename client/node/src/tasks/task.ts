import { word } from '../checks';
import type { App } from './app';
import type { Schedule } from './declarations';
import { Handle } from './handles';
import { isObject } from './json';
import { firstMissing, Message, writeBody } from './message';
import { EnqueueOptions, override, PeriodicOptions, scheduled, Target } from './options';
import { insert, Transaction } from './outbox';

/** A task with its arguments and options, for `app.batch`. */
export class Call {
  /** @internal */
  readonly target: Target;

  /** @internal */
  constructor(private readonly name: string, private readonly args: unknown, required: readonly string[], target: Target) {
    if (!isObject(args)) {
      throw new TypeError(`the arguments of the task ${name} must be an object`);
    }
    const missing = firstMissing(args, required);
    if (missing !== undefined) {
      throw new TypeError(`the task ${name} requires the argument ${missing}`);
    }
    this.target = target;
  }

  /** @internal Each message has its own headers. */
  message(): Message {
    return { task: this.name, args: this.args as Message['args'], headers: {} };
  }
}

/** A function that workers can call. `app.task` makes it. */
export class Task<Args extends object, Result> {
  /** @internal */
  constructor(readonly name: string, private readonly app: App, private readonly target: Target, private readonly required: readonly string[]) {}

  /** Adds a job that runs the task. The broker's errors are those of `client.add`. */
  async enqueue(args: Args, options?: EnqueueOptions): Promise<Handle<Result>> {
    const call = this.call(args, options);
    const { queue, options: jobOptions } = call.target;
    const { backend } = this.app;
    const id = await this.app.send(call, (body) => backend.jobs.add(queue, body, jobOptions));
    return new Handle(id, backend, call.target);
  }

  /**
   * Inserts the task into the outbox, so that it becomes a job if the transaction commits. There is no handle, because the job has no ID
   * yet: give the task a key to find it later.
   */
  async enqueueIn(transaction: Transaction, args: Args, options?: EnqueueOptions): Promise<void> {
    const call = this.call(args, options);
    const { backend, outbox } = this.app;
    await this.app.send(call, async (body) => {
      await insert(transaction, outbox, call.target, body);
      backend.inserted?.(call.target, body);
    });
  }

  /** Prepares the task for `app.batch`. It adds nothing. */
  call(args: Args, options?: EnqueueOptions): Call {
    return new Call(this.name, args, this.required, override(this.target, options));
  }

  /** Declares a schedule, which `app.apply` sets. When the declaration is deleted, `app.apply` removes the schedule. It runs no middleware. */
  periodic(name: string, when: string, args: Args, options?: PeriodicOptions): void {
    this.app.declarations.addSchedule(this.scheduleOf(name, when, args, options));
  }

  /** Lets the cluster enqueue the task at certain times, as `client.schedule` does. It runs no middleware. */
  async schedule(name: string, when: string, args: Args, options?: PeriodicOptions): Promise<void> {
    const schedule = this.scheduleOf(name, when, args, options);
    await this.app.backend.jobs.schedule(name, when, schedule.queue, schedule.body, schedule.options);
  }

  /** Returns the unfinished job that has this key in the task's queue, or null. */
  async find(key: string): Promise<Handle<Result> | null> {
    const id = await this.app.backend.jobs.find(this.target.queue, key);
    return id === null ? null : this.handle(id);
  }

  /** Cancels the unfinished jobs that have this key in the task's queue, and reports whether there were any. */
  cancel(key: string): Promise<boolean> {
    return this.app.backend.jobs.cancelKey(this.target.queue, key);
  }

  /** Returns the handle for an ID, without asking the broker. */
  handle(id: string): Handle<Result> {
    return new Handle(id, this.app.backend);
  }

  private scheduleOf(name: string, when: string, args: Args, options: PeriodicOptions | undefined): Schedule {
    word(name, 'the name');
    word(when, 'when');
    return { name, when, task: this.name, body: writeBody(this.call(args).message()), ...scheduled(this.target, options) };
  }
}
