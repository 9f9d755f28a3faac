// What a task sees of its steps. The rules are those of docs/reference/steps.md.

import { Bury } from '../verdicts';
import type { Counts } from './message';
import type { BatchOptions } from './options';
import type { Call } from './task';

/** The members of a run that let its task go on where it stopped. Each step, sleep, cursor and batch of a task needs its own name. */
export interface StepMembers {
  /**
   * Runs the function and saves its result, unless an earlier delivery has done so. The result may consist of plain objects, arrays, strings,
   * numbers, bigints, booleans, null and undefined. Anything else would come back changed, and is a StepError.
   */
  step<T>(name: string, run: () => T): Promise<Awaited<T>>;
  /** Returns a UUID that is the same for this name in every delivery of the job. */
  idempotencyKey(name: string): string;
  /** Ends the delivery by rejecting with Suspended. In the delivery that comes after so many seconds, it resolves. It uses up no try. */
  sleep(name: string, seconds: number): Promise<void>;
  /** Works like `sleep` until a time, by the clock of the worker. */
  sleepUntil(name: string, time: Date): Promise<void>;
  /** Opens a cursor. Its value is the one that an earlier delivery has saved, or else `start`. */
  cursor<T>(name: string, start: T): Cursor<T>;
  /** Adds a batch, sleeps until it has ended, and returns its counts. A function that gives the calls runs only when the batch is added. */
  batch(name: string, calls: BatchCalls, options?: BatchStepOptions): Promise<Counts>;
}

/** Remembers how far a loop has got. Its value can be anything that a step can return. */
export interface Cursor<T> {
  readonly value: T;
  /** Records the value, and saves it at most once a second. It rejects with Suspended if the worker stops or the task is cancelled. */
  set(value: T): Promise<void>;
}

/** The tasks of a batch step, or a function that returns them. */
export type BatchCalls = readonly Call[] | (() => readonly Call[] | PromiseLike<readonly Call[]>);

/** These work as in `app.batch`. The default queue is that of the waiting task. */
export type BatchStepOptions = Pick<BatchOptions, 'queue' | 'priority' | 'cleanUp'>;

/** A mistake in the use of steps, which another try would not cure. Unless it is caught, the task is dead. */
export class StepError extends Bury {
  override name = 'StepError';
}

/** @internal How a suspended delivery is reported. */
export interface Ending {
  readonly outcome: 'postponed' | 'interrupted';
  /** When the job comes again, in Unix milliseconds. The default is at once. */
  readonly wakeAt?: number;
  readonly yield?: boolean;
  /** The ID of the batch for which the task waits. */
  readonly batch?: string;
  /** Whether the task has asked for this, so that the log need not mention it. */
  readonly planned?: boolean;
}

/**
 * Ends a delivery without a failure, for example for a sleep. Let it pass. If it is caught, no further step runs, and the delivery still
 * ends in the same way.
 */
export class Suspended extends Error {
  override name = 'Suspended';
  /** @internal */
  readonly ending: Ending;

  /** @internal */
  constructor(message: string, ending: Ending) {
    super(message);
    this.ending = ending;
  }
}

/** @internal Returns a name as messages show it. */
export function quoted(name: string): string {
  return JSON.stringify(name);
}
