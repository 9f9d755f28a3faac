import type { Client } from '../client';
import { DisqoError } from '../errors';
import { BATCH_TASK, countEnded, readState, State } from './batch-state';
import { Counts, countsOf, readBody } from './message';

/** Where the tasks of an app go: to a broker, or in a test to memory. */
export interface Backend {
  readonly jobs: Pick<Client, 'add' | 'wait' | 'progress' | 'find' | 'cancel' | 'cancelKey' | 'schedule'>;
  /** Returns undefined if the batch has ended. */
  batchProgress(id: string): Promise<Counts | undefined>;
  cancelBatch(id: string): Promise<boolean>;
}

const CANCEL_MAX = 1000; // tasks in one command

export class BrokerBackend implements Backend {
  constructor(readonly jobs: Client) {}

  async batchProgress(id: string): Promise<Counts | undefined> {
    const state = await this.stateOf(id);
    if (state) {
      await countEnded(this.jobs, state);
    }
    return countsOf(state);
  }

  async cancelBatch(id: string): Promise<boolean> {
    const state = await this.stateOf(id);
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
  private async stateOf(id: string): Promise<State | undefined> {
    const shown = await this.jobs.show(id);
    if (!shown || shown.state === 'finished') {
      return undefined;
    }
    const body = shown.body as Buffer;
    const { message } = body.includes(BATCH_TASK) ? readBody(body) : { message: undefined };
    if (message?.task !== BATCH_TASK) {
      throw new DisqoError('NOTBATCH', `the job ${id} is not a batch`);
    }
    return readState(message.args);
  }
}
