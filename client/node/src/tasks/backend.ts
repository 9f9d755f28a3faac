import type { Client } from '../client';
import { DisqoError } from '../errors';
import { Fields, numberOf } from '../fields';
import { apply } from './apply';
import { BATCH_TASK, countEnded, readState, State } from './batch-state';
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
}

const CANCEL_MAX = 1000; // tasks in one command

export class BrokerBackend implements Backend {
  constructor(readonly jobs: Client) {}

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
    return readBatch(id, shown).changed === 0 ? state : 'running'; // between its deliveries, its job is postponed
  }

  async batchProgress(id: string): Promise<Counts | undefined> {
    const state = await this.saved(id);
    if (state) {
      await countEnded(this.jobs, state);
    }
    return countsOf(state);
  }

  async cancelBatch(id: string): Promise<boolean> {
    const state = await this.saved(id);
    if (!state) {
      return false;
    }
    const cancelled = await this.jobs.cancel(id); // first, so that it does not take the cancelled tasks for its end
    for (let first = 0; first < state.waiting.length; first += CANCEL_MAX) {
      await this.jobs.execute('DELJOB', ...state.waiting.slice(first, first + CANCEL_MAX), 'UNFINISHED', 'CLUSTER');
    }
    return cancelled;
  }

  /** Returns what a batch has last saved, or undefined if it has ended. */
  private async saved(id: string): Promise<State | undefined> {
    const shown = await this.jobs.show(id);
    return !shown || shown.state === 'finished' ? undefined : readBatch(id, shown);
  }
}

function readBatch(id: string, shown: Fields): State {
  const body = shown.body as Buffer;
  const { message } = body.includes(BATCH_TASK) ? readBody(body) : { message: undefined };
  if (message?.task !== BATCH_TASK) {
    throw new DisqoError('NOTBATCH', `the job ${id} is not a batch`);
  }
  return readState(message.args);
}
