import type { Client } from '../client';
import { DisqoError } from '../errors';
import { Fields, fieldsOf, numberOf } from '../fields';
import { inPieces, Pipelines, replyOf } from '../pipeline';
import { apply } from './apply';
import { Count, RUNS_MAX, SHOWS_MAX } from './batch-count';
import { FailedTask, failedTask } from './batch-failed';
import { BATCH_TASK, readState, State } from './batch-state';
import type { Declarations } from './declarations';
import { Counts, countsOf, readBody } from './message';
import type { Target } from './options';
import { hasEnded, stateOf, TaskState } from './states';

/** Where the tasks of an app go: to a broker, or in a test to memory. */
export interface Backend {
  readonly jobs: Pick<Client, 'add' | 'wait' | 'progress' | 'find' | 'cancel' | 'cancelKey' | 'schedule'>;
  /** Is told of a task whose row is in the outbox. */
  inserted?(target: Target, body: string): void;
  /** Returns the KEEP of a queue, which is 0 if it has none, or undefined if the broker does not say. */
  queueKeep(queue: string): Promise<number | undefined>;
  /** Returns the names of the schedules that it has removed. */
  apply(owner: string, declarations: Declarations): Promise<string[]>;
  state(id: string): Promise<TaskState>;
  batchState(id: string): Promise<TaskState>;
  /** Returns undefined if the batch has ended. */
  batchProgress(id: string): Promise<Counts | undefined>;
  cancelBatch(id: string): Promise<boolean>;
  failedTasks(ids: readonly string[]): Promise<FailedTask[]>;
}

const CANCEL_MAX = 1000; // tasks in one command

export class BrokerBackend implements Backend {
  private readonly pipelines: Pipelines;

  constructor(readonly jobs: Client) {
    this.pipelines = new Pipelines(jobs.nodes);
  }

  async queueKeep(queue: string): Promise<number | undefined> {
    const settings = await this.jobs.producer.settings.of(queue);
    return settings && numberOf(settings, 'keep');
  }

  apply(owner: string, declarations: Declarations): Promise<string[]> {
    return apply(this.jobs, owner, declarations);
  }

  async state(id: string): Promise<TaskState> {
    return stateOf(await this.jobs.showAny(id));
  }

  async batchState(id: string): Promise<TaskState> {
    const shown = await this.jobs.showAny(id);
    const state = stateOf(shown);
    if (!shown || hasEnded(state)) {
      return state;
    }
    const isParked = state === 'retrying' && numberOf(shown, 'tries') === 0; // its worker may not have saved a state yet
    return readBatch(id, shown).changed !== 0 || isParked ? 'running' : state;
  }

  async batchProgress(id: string): Promise<Counts | undefined> {
    const state = await this.saved(id);
    if (!state) {
      return undefined;
    }
    const { unknown } = state;
    await new Count(this.pipelines, state).run(RUNS_MAX, 0);
    const mayBeCleanedUp = state.unknown > unknown; // a batch that ends deletes its tasks
    return mayBeCleanedUp && !await this.saved(id) ? undefined : countsOf(state);
  }

  async cancelBatch(id: string): Promise<boolean> {
    const before = await this.cancellable(id);
    if (!before) {
      return false;
    }
    const cancelled = await this.jobs.cancel(id); // first, so that it does not take the cancelled tasks for its end
    const after = await this.cancellable(id); // its worker may have added tasks meanwhile
    if (!cancelled && !after) { // it has ended meanwhile, and its dead tasks must stay
      return false;
    }
    for (const ids of inPieces([...new Set([...before, ...after ?? []])], CANCEL_MAX)) {
      await this.jobs.execute('DELJOB', ...ids, 'UNFINISHED', 'CLUSTER');
    }
    return cancelled;
  }

  async failedTasks(ids: readonly string[]): Promise<FailedTask[]> {
    const tasks: FailedTask[] = [];
    for (const some of inPieces(ids, SHOWS_MAX)) {
      const answers = await this.pipelines.send(some.map((id) => ['SHOW', id, 'FULL', 'CLUSTER']));
      tasks.push(...answers.map((answer, i) => failedTaskOf(some[i], fieldsOf(replyOf(answer)))));
    }
    return tasks;
  }

  /** Returns the waiting tasks of a batch that is unfinished, or deleted by a cancellation that may have failed half-way. */
  private async cancellable(id: string): Promise<string[] | undefined> {
    const shown = await this.jobs.show(id);
    const isDeletedBatch = shown?.outcome === 'deleted' && (shown.body as Buffer).includes(BATCH_TASK);
    const isOver = !shown || (shown.state === 'finished' && !isDeletedBatch);
    return isOver ? undefined : readBatch(id, shown).waiting;
  }

  /** Returns what a batch has last saved, or undefined if it has ended. */
  private async saved(id: string): Promise<State | undefined> {
    const shown = await this.jobs.show(id);
    return !shown || shown.state === 'finished' ? undefined : readBatch(id, shown);
  }
}

function failedTaskOf(id: string, { body, reason, unique }: Fields): FailedTask {
  const number = /:(\d+)$/.exec(String(unique))?.[1];
  return failedTask(id, { body: body as Buffer | undefined, number: number ? Number(number) : undefined, reason: reason ? String(reason) : undefined });
}

function readBatch(id: string, shown: Fields): State {
  const body = shown.body as Buffer;
  const { message } = body.includes(BATCH_TASK) ? readBody(body) : { message: undefined };
  if (message?.task !== BATCH_TASK) {
    throw new DisqoError('NOTBATCH', `the job ${id} is not a batch`);
  }
  return readState(message.args);
}
