// One batch that a worker follows, round by round. The steps are those in docs/reference/tasks.md.

import { randomInt } from 'node:crypto';

import type { Delivery } from '../delivery';
import { Fields, listOf } from '../fields';
import { labelOf } from '../log';
import { inPieces, Pipelines } from '../pipeline';
import { classify, hasCode } from '../problems';
import type { QueueSettings } from '../queue-settings';
import type { Word } from '../resp';
import { cut, FIRST_LINE_MAX } from '../text';
import { now, USUAL_TTL } from '../time';
import { Adder } from './batch-add';
import { Count, RUNS_MAX } from './batch-count';
import type { KeyBudget } from './batch-keys';
import { remaining, State, weightOf, writeState } from './batch-state';
import { toJson } from './json';
import { countsOf } from './message';

export const PARK_TIME = 15; // seconds after which the job is delivered again, unless it is parked again
const DELETE_MAX = 500; // tasks in one command
const FIRST_TURN_MAX = 2 ** 30;

// Each change saves the remaining IDs, so the pause grows with their number. Without a change, it grows with time and with the other batches.
const TASKS_PER_SECOND = 5000;
const BATCHES_PER_SECOND = 100;
const IDLE_PAUSE = 3; // seconds

/** What the batches of a worker share. */
export interface Surroundings {
  readonly pipelines: Pipelines;
  readonly settings: QueueSettings;
  readonly keys: KeyBudget;
  readonly stopping: AbortSignal;
  /** Is told of each error after which a batch tries again. */
  onSetback(batch: BatchRun, error: unknown): void;
}

/** What a round has done. After `over`, the batch has ended or is no longer this worker's. */
export type Round = 'over' | 'step' | 'changed' | 'idle';

export class BatchRun {
  readonly id: string;
  readonly queue: string;
  readonly label: string;
  /** About the bytes that it takes in memory. */
  weight: number;

  private readonly name: string; // with the token
  private readonly adder: Adder;
  private readonly deletable: string[] = []; // tasks whose outcomes only the batch needs
  private unsaved = false;
  private refusal?: Error; // the first one that waiting does not cure
  private isLively = true; // tasks were added since the last count, or that has found some
  private turn = randomInt(FIRST_TURN_MAX); // random, so that a batch that is counted once in each delivery still looks at all tasks
  private changedAt = now();
  private hasFinalTask = false;

  /** It does not keep the delivery, whose body is large. */
  constructor(private readonly around: Surroundings, job: Delivery, private readonly state: State) {
    this.id = job.id;
    this.queue = job.queue;
    this.label = labelOf(job);
    this.name = job.name;
    this.weight = weightOf(state);
    this.adder = new Adder(around.pipelines, around.settings, around.keys, job.id, state);
  }

  /** Adds one step, or else ends the pass. It rejects if the state cannot be saved, or the job cannot be parked. */
  async round(followed: number): Promise<Round> {
    if (this.state.error !== undefined) {
      return this.giveBack();
    }
    if (this.unsaved && !await this.park()) {
      return 'over';
    }
    if (this.around.stopping.aborted) {
      return 'idle';
    }
    return this.adder.hasStep ? this.step() : this.endPass(followed);
  }

  /** Returns the pause after a round. */
  pauseMs(round: Round, followed: number): number {
    if (round === 'step') {
      return 0;
    }
    if (round === 'changed') {
      return 1000 * Math.max(1, this.state.waiting.length / TASKS_PER_SECOND);
    }
    return Math.min(Math.max(1000, (now() - this.changedAt) / 2), 1000 * (IDLE_PAUSE + followed / BATCHES_PER_SECOND));
  }

  /** Returns the command that keeps the job out of its queue, whose settings it takes. */
  parkWords(settings: Fields | undefined): Word[] {
    return ['NACK', this.name, 'FREE', 'DELAY', PARK_TIME, 'TTL', USUAL_TTL, ...(isOrdered(settings) ? ['YIELD'] : [])];
  }

  /** Returns the command that returns the job to its queue. */
  wakeWords(): Word[] {
    return ['NACK', this.name, 'FREE', 'DELAY', 0, ...this.bodyWords()];
  }

  private async step(): Promise<Round> {
    const before = this.state.waiting.length;
    const errors = await this.adder.step();
    errors.forEach((error) => this.note(error));
    const hasAdded = this.state.waiting.length > before;
    this.isLively ||= hasAdded;
    this.weight = weightOf(this.state);
    this.markIf(hasAdded);
    return this.unsaved && !await this.park() ? 'over' : 'step';
  }

  private async endPass(followed: number): Promise<Round> {
    this.adder.endPass();
    const hasCounted = await this.count(followed);
    this.markIf(hasCounted);
    const isComplete = remaining(this.state) === 0;
    // Cancelling deletes the batch and then its tasks. If that is why they have ended, parking fails.
    const mustConfirm = isComplete && !this.hasFinalTask;
    if ((this.unsaved || mustConfirm) && !await this.park()) {
      return 'over';
    }
    if (isComplete && !this.around.stopping.aborted && await this.finish()) {
      const deleted = await this.cleanUp().catch(() => 0); // many workers lack the right, and the broker drops the tasks when it needs memory
      this.around.keys.leave(this.state.total - deleted);
      return 'over';
    }
    if (this.refusal) {
      this.state.error = cut(this.refusal.message, FIRST_LINE_MAX);
      this.unsaved = true;
      return this.giveBack();
    }
    return hasCounted ? 'changed' : 'idle';
  }

  /** Reports whether it has found tasks that have ended. */
  private async count(followed: number): Promise<boolean> {
    const count = new Count(this.around.pipelines, this.state, this.around.stopping);
    const budget = this.isLively ? RUNS_MAX : Math.max(1, Math.floor(RUNS_MAX / followed));
    await count.run(budget, this.turn++).catch((error: Error) => this.note(error));
    this.deletable.push(...count.withoutResult.filter((id) => this.adder.unkept.has(id)));
    this.isLively = count.ended.size > 0;
    return this.isLively;
  }

  /** Adds the final task, and reports whether the batch is acknowledged. */
  private async finish(): Promise<boolean> {
    try {
      if (!this.hasFinalTask) {
        await this.adder.addFinalTask();
        this.hasFinalTask = true;
      }
      await this.around.pipelines.call(['ACKJOB', this.id, 'RESULT', toJson(countsOf(this.state))]);
      return true;
    } catch (error) {
      this.note(error as Error);
      return false;
    }
  }

  /** Returns how many tasks it has deleted. While a node is down, deletions would use up what the others can remember for it. */
  private async cleanUp(): Promise<number> {
    const { pipelines, stopping } = this.around;
    if (this.deletable.length === 0 || stopping.aborted) {
      return 0;
    }
    const shown = listOf(await pipelines.call(['SHOW', this.id, 'CLUSTER']));
    const isIncomplete = shown.some((name, i) => i % 2 === 0 && /^incomplete/i.test(String(name)));
    for (const ids of isIncomplete ? [] : inPieces(this.deletable, DELETE_MAX)) {
      if (!stopping.aborted) {
        await pipelines.call(['DELJOB', ...ids]); // only this form frees keys, but without command-scope cluster it reaches only one node
        await pipelines.call(['DELJOB', ...ids, 'CLUSTER']);
      }
    }
    return isIncomplete ? 0 : this.deletable.length;
  }

  /** Saves the state if it has changed, and reports whether the job is still this worker's. */
  private async park(): Promise<boolean> {
    const words = this.parkWords(await this.around.settings.of(this.queue));
    const reply = await this.around.pipelines.call([...words, ...this.bodyWords()]);
    this.unsaved = false;
    return reply !== 0;
  }

  /** Only a delivery can use up a try, so the next one reports the error. */
  private async giveBack(): Promise<Round> {
    await this.around.pipelines.call(this.wakeWords());
    return 'over';
  }

  private bodyWords(): Word[] {
    return this.unsaved ? ['BODY', writeState(this.state)] : [];
  }

  /** The first round counts as a change, because handles take a batch without one for not yet begun. */
  private markIf(hasChanged: boolean): void {
    if (hasChanged || this.state.changed === 0) {
      this.state.changed = Math.floor(Date.now() / 1000);
      this.changedAt = now();
      this.unsaved = true;
    }
  }

  private note(error: Error): void {
    if (classify(error) !== 'final' || hasCode(error, 'PAUSED', 'MAXLEN')) {
      this.around.onSetback(this, error);
    } else {
      this.refusal ??= error;
    }
  }
}

export function isOrdered(settings: Fields | undefined): boolean {
  return settings !== undefined && 'ordered' in settings;
}
