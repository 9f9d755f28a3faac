// The state of a batch, which is the arguments of its job. Other languages read and write it too.

import type { AddOptions } from '../add-options';
import { NotReady } from '../verdicts';
import { isObject, isTexts } from './json';
import { Counts, countsOf, writeBody } from './message';
import type { Target } from './options';

export const BATCH_TASK = 'disqo.batch';
export const PART_MAX = 500; // tasks in a part, and in a step
export const FAILED_MAX = 1000; // dead tasks whose IDs the final task gets
export const KEEP_TIME = 86_400; // seconds for which the broker at least keeps a finished batch and each of its tasks
const GROUP_MAX = 512; // bytes
const USUAL_PRIORITY = 1024;
const TASK_WEIGHT = 100; // bytes that a worker needs for the ID of a task

/** Times are whole seconds. */
interface PartOptions {
  delay?: number;
  at?: number;
  retry?: number;
  ttl?: number;
  keep?: number;
  priority?: number;
  maxtries?: number;
  backoff?: [number, number];
  group?: string;
}

/** Consecutive tasks with the same queue and options. `first` is the number of the first one in the batch. */
export interface Part {
  queue: string;
  options?: PartOptions | null;
  first: number;
  bodies: string[];
}

/** Its field `then` is no function, so promises do not take it for one of them. The batch of a step has none. */
export interface State extends Counts {
  changed: number;
  then?: Part;
  parts: Part[];
  waiting: string[];
  failed: string[];
  error?: string;
  cleanUp?: boolean;
}

/** `priority` is that of the batch. */
export function partOf({ queue, options }: Target, first: number, body: string, priority: number | undefined): Part {
  if (options.unique !== undefined) {
    throw new TypeError('a task in a batch cannot have a key: give the key to the batch');
  }
  if (Buffer.byteLength(options.group ?? '') > GROUP_MAX) {
    throw new RangeError(`a group has at most ${GROUP_MAX} bytes`);
  }
  const whole = (seconds: number | undefined): number | undefined => seconds && Math.ceil(seconds);
  const stored: PartOptions = {
    delay: whole(options.delay),
    at: options.at && Math.ceil(options.at.getTime() / 1000),
    retry: whole(options.retry),
    ttl: whole(options.ttl),
    keep: whole(options.keep),
    priority: options.priority ?? priority,
    maxtries: options.maxTries,
    backoff: options.backoff && [Math.ceil(options.backoff[0]), Math.ceil(options.backoff[1])],
    group: options.group,
  };
  return { queue, options: stored, first, bodies: [body] };
}

export function optionsOf(part: Part): AddOptions {
  const { delay, at, retry, ttl, keep, priority, maxtries, backoff, group } = part.options ?? {};
  const time = at ? { at: new Date(1000 * at) } : { delay };
  return { ...time, retry, ttl, keep, priority, maxTries: maxtries, backoff, group };
}

/** Adds a task to the last part if it fits there. */
export function appendPart(parts: Part[], part: Part): void {
  const last = parts.at(-1);
  if (last?.queue === part.queue && last.bodies.length < PART_MAX && JSON.stringify(last.options) === JSON.stringify(part.options)) {
    last.bodies.push(...part.bodies);
  } else {
    parts.push(part);
  }
}

/** Returns the priority of a batch's job, which must not wait behind its own tasks. An ORDERED queue refuses any, even the usual one. */
export function priorityOf({ queue, options }: Target, parts: readonly Part[]): number | undefined {
  const beside = parts.filter((part) => part.queue === queue).map((part) => part.options?.priority ?? USUAL_PRIORITY);
  const priority = Math.min(options.priority ?? USUAL_PRIORITY, ...beside);
  return options.priority === undefined && priority === USUAL_PRIORITY ? undefined : priority;
}

/** Returns about the bytes that a worker needs to follow the batch. */
export function weightOf(state: State): number {
  return state.parts.flatMap((part) => part.bodies).reduce((sum, body) => sum + Buffer.byteLength(body), TASK_WEIGHT * state.total);
}

export function remaining(state: State): number {
  return state.parts.reduce((sum, part) => sum + part.bodies.length, state.waiting.length);
}

export function writeState(state: State): string {
  const { cleanUp, ...rest } = state;
  const args = { ...rest, failed: state.failed.length > 0 ? state.failed : undefined, clean_up: cleanUp || undefined };
  return writeBody({ task: BATCH_TASK, args, headers: {} });
}

function isPart(value: unknown): value is Part {
  return isObject(value) && typeof value.queue === 'string' && isTexts(value.bodies) && Number.isInteger(value.first);
}

function isFinalPart(value: unknown): value is Part | undefined {
  return value === undefined || (isPart(value) && value.bodies.length === 1);
}

/** Throws NotReady for a state in which tasks are missing, because its counts would be wrong. */
export function readState(args: Record<string, unknown>): State {
  const counts = countsOf(args);
  const then = args.then ?? undefined;
  const parts = args.parts ?? [];
  const waiting = args.waiting ?? [];
  if (counts && isFinalPart(then) && Array.isArray(parts) && parts.every(isPart) && isTexts(waiting)) {
    const failed = isTexts(args.failed) ? args.failed : [];
    const error = typeof args.error === 'string' && args.error !== '' ? args.error : undefined;
    const state = { ...counts, changed: Number(args.changed ?? 0), then, parts, waiting, failed, error, cleanUp: args.clean_up === true };
    if (state.done + state.dead + state.unknown + remaining(state) === state.total) {
      return state;
    }
  }
  throw new NotReady('cannot read the batch: its state is incomplete');
}
