import { span } from '../checks';
import type { App } from './app';
import { Entry, MemoryBackend } from './memory-backend';
import { readBody, taskOf } from './message';
import type { Task } from './task';

/** The tasks that an app has enqueued in a test. */
export interface Capture {
  /** Returns the arguments of a task's unfinished jobs, the oldest first. */
  enqueued<Args extends object>(task: Task<Args, unknown>): Args[];
  /** Runs the tasks in the order in which they are due, without waiting. It rejects with the error of the first one that fails. */
  run(): Promise<void>;
  /** Returns a task's unfinished jobs, the oldest first. */
  jobs<Args extends object>(task: Task<Args, unknown>): CapturedJob<Args>[];
  /** Works like `run`, but lets only so many seconds pass. Tasks that are due later, or sleep for longer, stay as they are. */
  runFor(seconds: number): Promise<void>;
  /** Queues a dead task again with its saved steps, as the dashboard does. It reports whether the task with this ID was dead. */
  retry(id: string): boolean;
  /** Lets the app use its broker again. */
  restore(): void;
}

/** A task as it was enqueued. Options that were not set are left out. */
export interface CapturedJob<Args> {
  args: Args;
  queue: string;
  /** Whole seconds from when it was enqueued, also if it has the option `at`. */
  delay: number;
  unique?: string;
  group?: string;
  priority?: number;
  headers: Record<string, string>;
}

/** Keeps the tasks of an app in memory, so that a unit test needs no broker. */
export function capture(app: App): Capture {
  const earlier = app.backend;
  const memory = new MemoryBackend((job, host) => app.run(job, host), app.declarations);
  const jobs = <Args extends object>(task: Task<Args, unknown>): CapturedJob<Args>[] =>
    memory.tasks().filter((entry) => taskOf(entry.body) === task.name).map((entry) => describe<Args>(entry));
  app.backend = memory;
  return {
    jobs,
    enqueued: (task) => jobs(task).map((job) => job.args),
    run: () => memory.run(),
    async runFor(seconds) {
      span(seconds, 'the time of runFor');
      await memory.runFor(seconds);
    },
    retry: (id) => memory.retry(id),
    restore() {
      app.backend = earlier;
    },
  };
}

function describe<Args>({ body, queue, delay, options: { unique, group, priority } }: Entry): CapturedJob<Args> {
  const { args, headers } = readBody(body).message;
  const given = Object.entries({ unique, group, priority }).filter(([, value]) => value !== undefined);
  return { args: args as Args, queue, delay: Math.ceil(delay), ...Object.fromEntries(given), headers };
}
