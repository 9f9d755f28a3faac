import type { WaitOptions } from '../client';
import { DisqoError } from '../errors';
import type { Backend } from './backend';
import { fromJson } from './json';
import { Counts, countsOf } from './message';
import type { Target } from './options';
import type { TaskState } from './states';

/** A task or batch has not succeeded. The code is DEAD if it has failed for good, and GONE if it was cancelled or is no longer kept. */
export class TaskError extends DisqoError {}

/** A query string turns + into a space, which no ID has. What is no string is refused when the handle is used. */
function repaired(id: string): string {
  return typeof id === 'string' ? id.replaceAll(' ', '+') : id;
}

async function resultOf(backend: Backend, id: string, options: WaitOptions | undefined): Promise<unknown> {
  const { status, result, reason } = await backend.jobs.wait(id, options);
  if (status === 'dead') {
    throw new TaskError('DEAD', `the task ${id} has failed for good: ${reason}`);
  }
  if (status === 'gone') {
    throw new TaskError('GONE', `the task ${id} was cancelled, replaced or has expired, or its outcome is no longer kept`);
  }
  return result === null ? undefined : fromJson(result);
}

/** An enqueued task. Store its ID, and `task.handle` returns it in any process. */
export class Handle<Result> {
  readonly id: string;

  /** @internal `target` is known if this process has enqueued the task. */
  constructor(id: string, private readonly backend: Backend, private readonly target?: Target) {
    this.id = repaired(id);
  }

  /** Returns the task's state without waiting. It rejects if the ID is malformed, or if a node that may have the task does not answer. */
  state(): Promise<TaskState> {
    return this.backend.state(this.id);
  }

  /** Waits until the task has ended, and returns its result. The task or its queue needs `keep`. Rejects with a TaskError unless it has succeeded. */
  async result(options?: WaitOptions): Promise<Result> {
    if (this.target && (this.target.options.keep ?? await this.backend.queueKeep(this.target.queue)) === 0) {
      throw new TypeError('the broker forgets this task when it ends: to wait for it, give it or its queue the option keep');
    }
    return await resultOf(this.backend, this.id, options) as Result;
  }

  /** Returns what the running task has last reported, or null. */
  progress(): Promise<string | null> {
    return this.backend.jobs.progress(this.id);
  }

  /** Deletes the task unless it has finished, and reports whether it did. If it runs, its signal aborts within about five seconds. */
  cancel(): Promise<boolean> {
    return this.backend.jobs.cancel(this.id);
  }
}

/** An enqueued batch. Store its ID, and `app.batchHandle` returns it in any process. */
export class BatchHandle {
  readonly id: string;

  /** @internal */
  constructor(id: string, private readonly backend: Backend) {
    this.id = repaired(id);
  }

  /** Works like a task's `state`. A batch is running from its first delivery to its end. */
  state(): Promise<TaskState> {
    return this.backend.batchState(this.id);
  }

  /** Waits until all tasks have ended and the final one is enqueued. Rejects with a TaskError if the batch is dead or was cancelled. */
  async result(options?: WaitOptions): Promise<Counts> {
    const counts = countsOf(await resultOf(this.backend, this.id, options));
    if (!counts) {
      throw new DisqoError('NOTBATCH', `the job ${this.id} has ended without the counts of a batch`);
    }
    return counts;
  }

  /** Returns the counts so far. Among more than 500 unfinished tasks, one that has just ended may be missing. */
  async progress(): Promise<Counts> {
    return await this.backend.batchProgress(this.id) ?? this.result();
  }

  /** Cancels the batch and its unfinished tasks, and reports whether the batch was unfinished. The final task does not run then. */
  cancel(): Promise<boolean> {
    return this.backend.cancelBatch(this.id);
  }
}
