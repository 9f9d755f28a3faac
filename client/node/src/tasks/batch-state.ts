// The state of a batch, which is the arguments of its job. Other languages read and write it too.

import type { AddOptions } from '../add-options';
import type { Client } from '../client';
import { NotReady } from '../verdicts';
import { isObject } from './json';
import { Counts, countsOf, writeBody } from './message';
import type { Target } from './options';

export const BATCH_TASK = 'disqo.batch';
export const PART_MAX = 500; // tasks, which are added again if one of them is refused
export const KEEP_TIME = 86_400; // seconds for which the broker at least keeps a finished batch and each of its tasks
const GROUP_MAX = 512; // bytes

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

/** Its field `then` is no function, so promises do not take it for one of them. */
export interface State extends Counts {
  changed: number;
  then: Part;
  parts: Part[];
  waiting: string[];
}

export function partOf({ queue, options }: Target, first: number, body: string): Part {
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
    priority: options.priority,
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

export function remaining(state: State): number {
  return state.parts.reduce((sum, part) => sum + part.bodies.length, state.waiting.length);
}

export function writeState(state: State): string {
  return writeBody({ task: BATCH_TASK, args: { ...state }, headers: {} });
}

function isPart(value: unknown): value is Part {
  return isObject(value) && typeof value.queue === 'string' && Array.isArray(value.bodies) && Number.isInteger(value.first);
}

/** Throws NotReady for a state in which tasks are missing, because its counts would be wrong. */
export function readState(args: Record<string, unknown>): State {
  const counts = countsOf(args);
  const { then } = args;
  const parts = args.parts ?? [];
  const waiting = args.waiting ?? [];
  if (counts && isPart(then) && then.bodies.length === 1 && Array.isArray(parts) && parts.every(isPart) && Array.isArray(waiting)) {
    const state = { ...counts, changed: Number(args.changed ?? 0), then, parts, waiting };
    if (state.done + state.dead + state.unknown + remaining(state) === state.total) {
      return state;
    }
  }
  throw new NotReady('cannot read the batch: its state is incomplete');
}

/** Moves the tasks that have ended from `waiting` to the counts. Those that they have overtaken go to the end, where they hide no others. */
export async function countEnded(client: Client, state: State): Promise<void> {
  const outcomes = await client.outcomes(state.waiting);
  let passed = 0;
  state.waiting.forEach((id, index) => {
    const status = outcomes.get(id);
    if (status) {
      state[status === 'gone' ? 'unknown' : status]++;
      passed = index + 1;
    }
  });
  state.waiting = [...state.waiting.slice(passed), ...state.waiting.slice(0, passed).filter((id) => !outcomes.has(id))];
}
