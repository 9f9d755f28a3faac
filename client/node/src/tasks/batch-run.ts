// What a worker does at each delivery of a batch. The steps are those in docs/reference/tasks.md.

import type { AddOptions } from '../add-options';
import type { Client } from '../client';
import { numberOf } from '../fields';
import type { Job } from '../job';
import { Postpone } from '../verdicts';
import { countEnded, KEEP_TIME, optionsOf, Part, PART_MAX, remaining, State, writeState } from './batch-state';
import { toJson } from './json';
import { countsOf, withCounts } from './message';

const KEY_TIME = 3600; // seconds in which a repeated delivery adds no task twice
const TASK_TRIES = 10; // so that a failing task ends

// Each delivery copies the remaining IDs. So the pause grows with their number, and while nothing happens.
const TASKS_PER_SECOND = 2500;
const IDLE_SHARE = 10;
const LONGEST_PAUSE = 30;

/** It may be repeated with any earlier state, because the keys return the same IDs, and the counts are saved with the IDs that remain. */
export async function advanceBatch(client: Client, job: Job, state: State): Promise<void> {
  job.limitTime(0); // the worker's limit is meant for the application's tasks
  const progress = (): string => `${state.parts.length} ${remaining(state)}`;
  const before = progress();
  const errors = await addParts(client, job, state);
  try {
    await countEnded(client, state);
    if (remaining(state) === 0 && await finish(client, job, state)) {
      return;
    }
  } catch (error) {
    errors.push(error);
  }
  const now = Math.floor(Date.now() / 1000);
  const changed = progress() !== before;
  if (changed) {
    state.changed = now;
    job.setBody(writeState(state));
  }
  if (errors.length > 0) {
    throw errors[0];
  }
  const pause = Math.max(1, remaining(state) / TASKS_PER_SECOND, state.changed && (now - state.changed) / IDLE_SHARE);
  throw new Postpone(Math.min(pause, LONGEST_PAUSE), { yield: !changed }); // waiting batches must not keep the workers from their tasks
}

/** Adds the tasks of the parts, and moves their IDs to `waiting`. A part stays if one of its tasks was refused. Returns the refusals. */
async function addParts(client: Client, job: Job, state: State): Promise<unknown[]> {
  const refusals = new Map<string, unknown>(); // by queue
  const added = new Set<Part>();
  for (const some of inRoundTrips(state.parts)) {
    const parts = some.filter((part) => !refusals.has(part.queue));
    const options = await Promise.all(parts.map((part) => taskOptions(client, part)));
    const results = await Promise.all(parts.map((part, i) => Promise.allSettled(part.bodies.map((body, n) =>
      job.add(part.queue, body, { ...options[i], unique: `${job.id}:${part.first + n}`, uniqueFor: KEY_TIME })))));
    parts.forEach((part, i) => {
      const refused = results[i].find((result): result is PromiseRejectedResult => result.status === 'rejected');
      if (refused) {
        refusals.set(part.queue, refused.reason);
      } else {
        added.add(part);
        state.waiting.push(...results[i].map((result) => (result as PromiseFulfilledResult<string>).value));
      }
    });
  }
  state.parts = state.parts.filter((part) => !added.has(part));
  return [...refusals.values()];
}

/** Lets small parts share a round trip. */
function* inRoundTrips(parts: readonly Part[]): Generator<Part[]> {
  let some: Part[] = [];
  let tasks = 0;
  for (const part of parts) {
    some.push(part);
    tasks += part.bodies.length;
    if (tasks >= PART_MAX) {
      yield some;
      some = [];
      tasks = 0;
    }
  }
  yield some;
}

async function taskOptions(client: Client, part: Part): Promise<AddOptions> {
  const options = optionsOf(part);
  const settings = await client.producer.settings.of(part.queue) ?? {};
  return {
    ...options,
    keep: Math.max(options.keep ?? numberOf(settings, 'keep'), KEEP_TIME),
    maxTries: options.maxTries ?? (numberOf(settings, 'maxtries') ? undefined : TASK_TRIES),
  };
}

/** Adds the final task, and reports whether it did. */
async function finish(client: Client, job: Job, state: State): Promise<boolean> {
  // Cancelling deletes the batch and then its tasks. If that is why they have ended, the lease is lost.
  if (!await client.execute('WORKING', `${job.id}:${job.token}`).catch(() => 0)) {
    return false;
  }
  const { then } = state;
  await job.add(then.queue, withCounts(then.bodies[0], state), { ...optionsOf(then), unique: `${job.id}:then`, uniqueFor: KEY_TIME });
  job.setResult(toJson(countsOf(state)));
  return true;
}
