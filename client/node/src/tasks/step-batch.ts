// A step that adds a batch, and looks at it in each delivery until it has ended.

import type { AddOptions } from '../add-options';
import { checkOptions, flag, integer, UINT32_MAX, word } from '../checks';
import type { Outcome } from '../client';
import type { Job } from '../job';
import { classify, lacksRoom } from '../problems';
import { summaryOf } from '../text';
import type { App } from './app';
import type { Part } from './batch-state';
import { toJson } from './json';
import { Counts, countsOf, withField } from './message';
import { BatchCalls, BatchStepOptions, quoted, Suspended } from './step-api';
import { Entry, objectIn, unreadable } from './step-state';
import { idempotencyKey, Steps } from './steps';

const KEY_TIME = 3600; // seconds in which a repeated step finds its batch
const NO_ROOM_MS = 5000;
const SHORTEST_WAIT_MS = 1000;
const LONGEST_WAIT_MS = 30_000;
const WAIT_SHARE = 1 / 4; // of the time that the task has waited so far
const CHECKS: Record<keyof BatchStepOptions, typeof word> = { queue: word, priority: integer(0, UINT32_MAX), cleanUp: flag };

/** The job of a batch, before it is added. */
export interface BatchJob {
  readonly queue: string;
  readonly body: string;
  readonly options: AddOptions;
  readonly parts: readonly Part[];
}

/** The entry of a step that waits. `since` is in Unix seconds. */
interface Wait {
  readonly batch: string;
  readonly total: number;
  readonly since: number;
  readonly yield: boolean;
}

export class BatchStep {
  constructor(private readonly app: App, private readonly job: Job, private readonly steps: Steps, private readonly name: string) {}

  /** Returns the counts if the batch has ended, and otherwise ends the delivery. */
  run(calls: BatchCalls, options: BatchStepOptions = {}): Promise<Counts> {
    const { name, steps } = this;
    return steps.alone(name, async () => {
      checkOptions(options, CHECKS);
      const entry = steps.state.read(name, 'batch', 'value');
      if (!entry) {
        return this.begin(calls, options);
      }
      if (!('value' in entry)) {
        return this.look(this.waitOf(entry));
      }
      const counts = countsOf(entry.value);
      if (!counts) {
        throw unreadable(name, 'its value is not the counts of a batch');
      }
      return counts;
    });
  }

  private async begin(given: BatchCalls, options: BatchStepOptions): Promise<Counts> {
    const { app, job, name, steps } = this;
    const calls = await steps.runNew(name, () => typeof given === 'function' ? given() : given);
    if (Array.isArray(calls) && calls.length === 0) {
      return this.finish(allUnknown(0));
    }
    const wait = await this.add(await app.batchJob(calls, undefined, job.queue, options), calls.length);
    steps.state.put(name, toJson(wait));
    throw this.sleep(wait);
  }

  private async add(batch: BatchJob, total: number): Promise<Wait> {
    const { job, name, steps } = this;
    try {
      const yields = await this.mustYield(batch);
      const id = await job.add(batch.queue, batch.body, { ...batch.options, unique: idempotencyKey(job.id, name), uniqueFor: KEY_TIME });
      return { batch: id, total, since: steps.host.now() / 1000, yield: yields };
    } catch (error) {
      const mayPass = lacksRoom(error) || classify(error) !== 'final';
      if (!mayPass || steps.host.cancellation !== undefined) {
        throw error;
      }
      const ending = { outcome: 'postponed', wakeAt: steps.host.now() + NO_ROOM_MS } as const;
      throw steps.suspend(`the batch ${quoted(name)} cannot be added now: ${summaryOf(error)}`, ending);
    }
  }

  /** In an ORDERED queue, the task keeps its place unless it would block its own batch. */
  private async mustYield(batch: BatchJob): Promise<boolean> {
    const group = await this.steps.host.orderedGroup();
    const isBlocked = (queue: string, other = ''): boolean => queue === this.job.queue && other === group;
    return group === undefined || isBlocked(batch.queue) || batch.parts.some((part) => isBlocked(part.queue, part.options?.group));
  }

  private async look(wait: Wait): Promise<Counts> {
    const outcome = await this.steps.host.outcomeOf(wait.batch);
    if (!outcome) {
      throw this.sleep(wait);
    }
    if (outcome.status === 'dead') {
      throw new Error(`the batch ${wait.batch} of the step ${quoted(this.name)} is dead: retry it first, and then this task. Its reason: ${outcome.reason ?? 'none was given'}`);
    }
    return this.finish(countsIn(outcome) ?? allUnknown(wait.total));
  }

  private async finish(counts: Counts): Promise<Counts> {
    const { name, steps } = this;
    const wait = steps.state.textOf(name);
    await steps.finish(name, wait === undefined ? toJson({ value: counts }) : withField(wait, 'value', counts));
    return counts;
  }

  private sleep(wait: Wait): Suspended {
    const now = this.steps.host.now();
    const wakeAt = now + Math.min(Math.max(WAIT_SHARE * (now - 1000 * wait.since), SHORTEST_WAIT_MS), LONGEST_WAIT_MS);
    const ending = { outcome: 'postponed', wakeAt, yield: wait.yield, batch: wait.batch, planned: true } as const;
    return this.steps.suspend(`the task waits for the batch ${quoted(this.name)}`, ending);
  }

  private waitOf({ batch, total, since, yield: yields }: Entry): Wait {
    if (typeof batch !== 'string' || !Number.isInteger(total) || typeof since !== 'number') {
      throw unreadable(this.name, 'it lacks the ID, size or start of its batch');
    }
    return { batch, total: total as number, since, yield: yields === true };
  }
}

function countsIn({ result }: Outcome): Counts | undefined {
  return result ? countsOf(objectIn(result)) : undefined;
}

function allUnknown(total: number): Counts {
  return { total, done: 0, dead: 0, unknown: total };
}
