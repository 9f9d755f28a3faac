// The state of a task, from what SHOW says about its job. See docs/reference/tasks.md.

import { Fields, numberOf } from '../fields';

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
      return numberOf(shown, 'backing-off') === 1 ? 'retrying' : 'delayed';
    case 'dead':
      return 'dead';
  }
  if (shown?.outcome === 'done') {
    return 'done';
  }
  return shown?.outcome === 'failed' ? 'dead' : 'gone';
}

/** @internal */
export function hasEnded(state: TaskState): boolean {
  return state === 'done' || state === 'dead' || state === 'gone';
}
