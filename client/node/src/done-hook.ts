import type { Job } from './job';
import { labelOf, Log } from './log';
import { summaryOf } from './text';
import { now } from './time';

const QUICK_MS = 1; // for which the hook may keep a fetched job waiting

/** Calls the worker's option `done`. The worker does not await it, so only the time until it returns holds up the next job. */
export class DoneHook {
  /** Whether the last call returned at once. Before the first call, the hook counts as slow. */
  quick = false;

  constructor(private readonly done: (job: Job, seconds: number, error: unknown) => unknown, private readonly log: Log) {}

  call(job: Job, seconds: number, error: unknown): void {
    const began = now();
    void this.guarded(job, seconds, error);
    this.quick = now() - began <= QUICK_MS;
  }

  private async guarded(job: Job, seconds: number, error: unknown): Promise<void> {
    try {
      await this.done(job, seconds, error);
    } catch (thrown) {
      this.log.error(`the worker's function done failed for ${labelOf(job)}: ${summaryOf(thrown)}`);
    }
  }
}
