// Stands in for the broker in a unit test. docs/develop/tasks.md says what it does not imitate.

import type { AddOptions } from '../add-options';
import type { Outcome } from '../client';
import type { Job } from '../job';
import { reasonOf } from '../text';
import { Postpone, Retry } from '../verdicts';
import type { Backend } from './backend';
import { FailedTask, failedTask } from './batch-failed';
import { BATCH_TASK, FAILED_MAX, optionsOf, Part, readState } from './batch-state';
import type { Declarations } from './declarations';
import { toJson } from './json';
import { Counts, readBody, taskOf, withCounts } from './message';
import type { Target } from './options';
import type { TaskState } from './states';
import { Ending, Suspended } from './step-api';
import type { ReportedSteps, StepHost } from './step-host';

const RUNS_MAX = 25_000;
const GONE: Outcome = { status: 'gone', result: null, reason: null };

export interface Entry {
  readonly id: string;
  readonly queue: string;
  readonly cancelling: AbortController;
  readonly options: AddOptions;
  readonly delay: number; // with which it was added
  body: Buffer;
  tries: number; // that have ended with a Retry
  kicks: number;
  due: number; // seconds on the clock of the backend
  key?: string;
  number?: number; // in its batch
  reason?: string; // of its death, as a worker would report it
  progress?: string;
  running?: boolean;
  delivered?: boolean;
  outcome?: Outcome;
  ending?: Ending; // of its last delivery, if its steps have ended that
  batch?: { tasks: Entry[]; last?: Part };
}

/** What a task leaves behind in one delivery. */
interface Traces {
  result: Buffer | null;
  nextBody?: Buffer;
  steps?: ReportedSteps;
}

export class MemoryBackend implements Backend {
  private readonly entries = new Map<string, Entry>();
  private now = 0;

  readonly jobs: Backend['jobs'] = {
    add: async (queue, body, options = {}) => this.add(queue, Buffer.from(body), options).id,
    wait: (id) => this.wait(id),
    progress: async (id) => this.entries.get(id)?.progress ?? null,
    find: async (queue, key) => this.withKey(queue, key)?.id ?? null,
    cancel: async (id) => this.cancel(this.entries.get(id)),
    cancelKey: async (queue, key) => this.cancel(this.withKey(queue, key)),
    schedule: async () => undefined,
  };

  constructor(private readonly handle: (job: Job, host: StepHost) => Promise<void>, private readonly declarations: Declarations) {}

  inserted({ queue, options }: Target, body: string): void {
    this.add(queue, Buffer.from(body), options);
  }

  /** Patterns are not imitated, so each declared KEEP counts for all queues. */
  async queueKeep(): Promise<number> {
    return Math.max(0, ...[...this.declarations.queues.values()].map((settings) => settings.keep ?? 0));
  }

  async apply(): Promise<string[]> {
    return [];
  }

  async state(id: string): Promise<TaskState> {
    const entry = this.entries.get(id);
    if (!entry || entry.outcome) {
      return entry?.outcome?.status ?? 'gone';
    }
    if (entry.running || entry.batch?.tasks.some((task) => task.delivered)) {
      return 'running';
    }
    if (entry.due <= this.now && !this.waitsForBatch(entry)) {
      return 'queued';
    }
    return entry.delivered && !entry.ending ? 'retrying' : 'delayed';
  }

  batchState(id: string): Promise<TaskState> {
    return this.state(id);
  }

  async batchProgress(id: string): Promise<Counts | undefined> {
    const entry = this.entries.get(id);
    return entry?.batch && !entry.outcome ? count(entry.batch.tasks) : undefined;
  }

  async cancelBatch(id: string): Promise<boolean> {
    const entry = this.entries.get(id);
    entry?.batch?.tasks.forEach((task) => this.cancel(task));
    return this.cancel(entry);
  }

  async failedTasks(ids: readonly string[]): Promise<FailedTask[]> {
    return ids.map((id) => failedTask(id, this.entries.get(id) ?? {}));
  }

  /** Returns the unfinished tasks, the oldest first. */
  tasks(): Entry[] {
    return this.unfinished().filter((entry) => !entry.batch);
  }

  /** Runs the tasks that are due within so many seconds, and moves the clock to the end of that time. */
  async runFor(seconds: number): Promise<void> {
    const end = this.now + seconds;
    await this.run(undefined, end);
    this.now = Math.max(this.now, end);
  }

  /** Works like KICKJOB. */
  retry(id: string): boolean {
    const entry = this.entries.get(id);
    if (entry?.outcome?.status !== 'dead') {
      return false;
    }
    entry.outcome = undefined;
    entry.due = this.now;
    entry.tries = 0;
    entry.kicks++;
    return true;
  }

  /** Runs tasks until none is left that is due by `end`, or until `enough`. */
  async run(enough = (): boolean => false, end = Infinity): Promise<void> {
    for (let runs = 0; runs < RUNS_MAX; runs++) {
      this.finishBatches();
      const waiting = this.tasks().filter((entry) => !entry.running && entry.due <= end && !this.waitsForBatch(entry));
      if (waiting.length === 0 || enough()) {
        return;
      }
      await this.deliver(waiting.reduce((first, entry) => entry.due < first.due ? entry : first));
    }
    throw new RangeError(`tasks remain after ${RUNS_MAX} runs: one may enqueue, postpone or retry itself for ever`);
  }

  private unfinished(): Entry[] {
    return [...this.entries.values()].filter((entry) => !entry.outcome);
  }

  /** Such a task is not delivered to look at its batch, so that a batch that takes weeks does not use up the runs. */
  private waitsForBatch({ ending }: Entry): boolean {
    const batch = ending?.batch === undefined ? undefined : this.entries.get(ending.batch);
    return batch !== undefined && !batch.outcome;
  }

  private withKey(queue: string, key: string | undefined): Entry | undefined {
    return key === undefined ? undefined : this.unfinished().find((entry) => entry.queue === queue && entry.key === key);
  }

  private add(queue: string, body: Buffer, options: AddOptions): Entry {
    const earlier = this.withKey(queue, options.unique);
    if (earlier && !options.replace) {
      return earlier;
    }
    if (earlier?.running) {
      earlier.key = undefined;
    } else {
      this.cancel(earlier);
    }
    const delay = Math.max(0, options.at ? (options.at.getTime() - Date.now()) / 1000 : options.delay ?? 0);
    const id = `captured-${this.entries.size + 1}`;
    const due = this.now + delay;
    const entry: Entry = { id, queue, body, options, delay, due, tries: 0, kicks: 0, key: options.unique, cancelling: new AbortController() };
    this.entries.set(id, entry);
    const { message } = readBody(body);
    if (message.task === BATCH_TASK) {
      const state = readState(message.args);
      const tasks = state.parts.flatMap((part) => part.bodies.map((text) => this.add(part.queue, Buffer.from(text), optionsOf(part))));
      tasks.forEach((task, number) => {
        task.number = number;
        task.due += entry.due - this.now;
      });
      entry.batch = { tasks, last: state.then };
    }
    return entry;
  }

  private cancel(entry: Entry | undefined): boolean {
    if (!entry || entry.outcome) {
      return false;
    }
    entry.outcome = GONE;
    entry.cancelling.abort();
    return true;
  }

  private async wait(id: string): Promise<Outcome> {
    const entry = this.entries.get(id);
    const hasEnded = (): boolean => !entry || entry.outcome !== undefined;
    try {
      await this.run(hasEnded);
    } catch (error) {
      if (!hasEnded()) {
        throw error;
      }
    }
    return entry?.outcome ?? GONE;
  }

  private finishBatches(): void {
    for (const entry of this.unfinished()) {
      if (entry.batch?.tasks.every((task) => task.outcome)) {
        const { last, tasks } = entry.batch;
        const failed = tasks.filter((task) => task.outcome?.status === 'dead').slice(0, FAILED_MAX).map((task) => task.id);
        if (last) {
          this.add(last.queue, Buffer.from(withCounts(last.bodies[0], count(tasks), failed)), optionsOf(last));
        }
        entry.outcome = { status: 'done', result: Buffer.from(toJson(count(tasks))), reason: null };
      }
    }
  }

  private async deliver(entry: Entry): Promise<void> {
    this.now = Math.max(this.now, entry.due);
    const traces: Traces = { result: null };
    entry.running = true;
    entry.delivered = true;
    entry.ending = undefined;
    try {
      await this.handle(this.jobOf(entry, traces), this.hostOf(entry, traces));
      entry.outcome ??= { status: 'done', result: traces.result, reason: null };
    } catch (error) {
      entry.body = Buffer.from(traces.steps?.bodyFor(traces.nextBody) ?? traces.nextBody ?? entry.body);
      if (error instanceof Suspended && error === traces.steps?.suspension) {
        const { batch, wakeAt = 0 } = error.ending;
        entry.ending = error.ending;
        entry.due = this.now + (batch === undefined ? Math.max(0, Math.ceil((wakeAt - this.unixMs()) / 1000)) : 0);
      } else if (error instanceof Postpone) {
        entry.due = this.now + error.seconds;
      } else if (error instanceof Retry && !isLastTry(entry)) {
        entry.due = this.now + error.seconds;
        entry.tries++;
      } else if (!entry.outcome) {
        entry.outcome = { status: 'dead', result: null, reason: String(error) };
        entry.reason = reasonOf(error);
        throw error;
      }
    } finally {
      entry.running = false;
    }
  }

  /** The system's time, plus that which the backend has skipped. */
  private unixMs(): number {
    return Date.now() + Math.round(1000 * this.now);
  }

  private hostOf(entry: Entry, traces: Traces): StepHost {
    const { signal } = entry.cancelling;
    return {
      retries: entry.options.retry !== 0,
      get cancellation() {
        return signal.aborted ? 'the job was cancelled' : undefined;
      },
      get interrupted() {
        return signal.aborted;
      },
      stopping: false,
      now: () => this.unixMs(),
      attach(steps) {
        traces.steps = steps;
      },
      async save(body) {
        entry.body = Buffer.from(body);
        return { status: 'saved' };
      },
      orderedGroup: async () => undefined,
      outcomeOf: async (id) => this.entries.has(id) ? this.entries.get(id)?.outcome : GONE,
    };
  }

  private jobOf(entry: Entry, traces: Traces): Job {
    return {
      id: entry.id,
      queue: entry.queue,
      body: entry.body,
      task: taskOf(entry.body),
      tries: entry.tries,
      kicks: entry.kicks,
      token: 1n,
      signal: entry.cancelling.signal,
      progress(text) {
        entry.progress = text;
      },
      setResult(result) {
        traces.result = Buffer.from(result);
      },
      setBody(body) {
        traces.nextBody = Buffer.from(body);
      },
      limitTime: () => undefined,
      isLastTry: async () => isLastTry(entry),
      add: this.jobs.add,
    };
  }
}

function isLastTry({ tries, options }: Entry): boolean {
  return tries + 1 >= (options.maxTries || Infinity);
}

function count(tasks: readonly Entry[]): Counts {
  const having = (status: Outcome['status']): number => tasks.filter((task) => task.outcome?.status === status).length;
  return { total: tasks.length, done: having('done'), dead: having('dead'), unknown: having('gone') };
}
