// The state of a task, from what SHOW says about its job. See docs/reference/tasks.md.

import { Fields, numberOf } from '../fields';
import { waitsOf } from './step-state';

const WAKE_TIME = 2; // seconds by which a job may come later than its sleep ends, because its delay is rounded up

/** A task is `retrying` while it waits for its next try. It is `gone` if it was cancelled, has expired, or has ended and is not kept. */
export type TaskState = 'queued' | 'delayed' | 'running' | 'retrying' | 'done' | 'dead' | 'gone';

/** @internal `shown` is the reply to SHOW FULL CLUSTER. */
export function stateOf(shown: Fields | null): TaskState {
  switch (shown?.state) {
    case 'wait-repl':
    case 'queued':
      return 'queued';
    case 'active':
      return 'running';
    case 'delayed':
      return numberOf(shown, 'backing-off') === 1 && !isAsleep(shown) ? 'retrying' : 'delayed';
    case 'dead':
      return 'dead';
  }
  if (shown?.outcome === 'done') {
    return 'done';
  }
  return shown?.outcome === 'failed' ? 'dead' : 'gone';
}

/** Reports whether a delayed task sleeps or waits for the batch of a step, and has not failed after that. */
function isAsleep(shown: Fields): boolean {
  const { until, since } = waitsOf(shown.body as Buffer);
  const failedAt = numberOf(shown, 'failed-at') / 1000;
  const sleeps = until + WAKE_TIME > Date.now() / 1000 && until > failedAt;
  return sleeps || since > failedAt;
}

/** @internal */
export function hasEnded(state: TaskState): boolean {
  return state === 'done' || state === 'dead' || state === 'gone';
}
