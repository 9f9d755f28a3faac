import { now } from '../time';

const TASK_KEY_TIME = 60; // seconds in which a repeated step adds no task twice
const LEFT_MAX = 2000;

/** Limits the keys that the finished batches of a worker leave behind, because the broker cannot drop them when memory is short. */
export class KeyBudget {
  private left = 0;
  private until = 0; // when `left` begins anew

  /** For how many seconds the key of a new task is reserved, if at all. */
  get reservation(): number | undefined {
    return this.left > LEFT_MAX && now() < this.until ? undefined : TASK_KEY_TIME;
  }

  /** Notes how many tasks a finished batch has not deleted. */
  leave(tasks: number): void {
    if (now() >= this.until) {
      this.left = 0;
      this.until = now() + 1000 * TASK_KEY_TIME;
    }
    this.left += tasks;
  }
}
