// What a worker's handler does with a batch.

import type { Client } from '../client';
import type { Job } from '../job';
import { RunningJob } from '../running-job';
import { Postpone } from '../verdicts';
import { isOrdered, PARK_TIME } from './batch-run';
import { State, writeState } from './batch-state';

/**
 * Reports the refusal that the state holds, or else postpones the job and leaves it to the worker's follower. That begins when the broker
 * has taken the postponement, which would otherwise undo a quick return of the job to its queue.
 */
export async function receiveBatch(client: Client, job: Job, state: State): Promise<never> {
  job.limitTime(0); // the worker's limit is meant for the application's tasks
  if (state.error !== undefined) {
    job.setBody(writeState({ ...state, error: undefined }));
    throw new Error(`the batch cannot go on: ${state.error}`);
  }
  const settings = await client.producer.settings.of(job.queue);
  const attempt = RunningJob.attemptOf(job);
  if (!attempt || attempt.follower.stopped) {
    throw new Postpone(1, { yield: isOrdered(settings) });
  }
  attempt.onPostponed = () => attempt.follower.follow(attempt.delivery, state);
  throw new Postpone(PARK_TIME, { yield: isOrdered(settings) });
}
