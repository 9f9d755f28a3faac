import type { Job } from './job';
import { labelOf, Log } from './log';
import { hasCode } from './problems';
import type { Report } from './reporter';
import { summaryOf } from './text';
import { within } from './time';
import { timing } from './timing';

/** Calls the worker's option `onDead`. That holds up no handler; only a stop waits for it. */
export class DeadHook {
  private pending = 0; // a count and no list, so that calls that hang take no memory here
  private onIdle?: () => void;

  constructor(private readonly onDead: (job: Job, error: unknown) => unknown, private readonly log: Log) {}

  /** Returns the report of a failure, which calls the hook if the broker accepts it and the job is then dead. */
  watch(job: Job, error: unknown, report: Report): Report {
    return { ...report, onAccepted: () => void this.call(job, error, report.verb !== 'NACK') };
  }

  /** Waits for the calls under way, but not for long. */
  async drain(): Promise<void> {
    if (this.pending > 0) {
      await within(timing.hooksMs, new Promise<void>((resolve) => { this.onIdle = resolve; }));
    }
    if (this.pending > 0) {
      this.log.warn(`the worker stops without waiting for its function onDead, of which ${this.pending} calls have not ended`);
    }
  }

  private async call(job: Job, error: unknown, isFinal: boolean): Promise<void> {
    this.pending++;
    try {
      if (isFinal || await this.wasLastTry(job)) {
        await this.onDead(job, error);
      }
    } catch (thrown) {
      this.log.error(`the worker's function onDead failed for ${labelOf(job)}: ${summaryOf(thrown)}`);
    } finally {
      if (--this.pending === 0) {
        this.onIdle?.();
      }
    }
  }

  /** A dead job stays, so SHOW can follow the report. If it finds nothing, a later try has ended the job. */
  private async wasLastTry(job: Job): Promise<boolean> {
    try {
      return await job.isLastTry();
    } catch (error) {
      if (!hasCode(error, 'NOJOB', 'NOPERM')) { // the judge warns of a missing right, and only once
        this.log.warn(`${labelOf(job)} may be dead, but onDead is not called: ${summaryOf(error)}`);
      }
      return false;
    }
  }
}
