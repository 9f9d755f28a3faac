// What steps need from the worker that runs their task, or in a test from `capture`.

import type { Outcome } from '../client';
import type { Suspended } from './step-api';

/** What has become of a save. After `skipped`, the task goes on with unsaved state. */
export type Save =
  | { readonly status: 'saved' | 'skipped' | 'lost' }
  | { readonly status: 'too large' | 'unconfirmed'; readonly problem: string };

/** What the report of a delivery needs from its steps. */
export interface ReportedSteps {
  /** Once it is set, it decides the report, whatever the task does afterwards. */
  readonly suspension?: Suspended;
  /** Returns the body for a NACK, or undefined if the steps add nothing to it. `next` is the body that the task has set. */
  bodyFor(next: Buffer | string | undefined): string | undefined;
  /** Tries once to save what is unsaved. It never rejects. */
  flush(): Promise<unknown>;
}

/** Belongs to one delivery. */
export interface StepHost {
  /** Whether the job can be delivered again. */
  readonly retries: boolean;
  /** Why the job's signal has aborted, if it has. */
  readonly cancellation: string | undefined;
  /** Whether a function that returns now may have left its work unfinished, because it can see the cancellation. */
  readonly interrupted: boolean;
  /** Whether the worker has been told to stop. */
  readonly stopping: boolean;
  /** Returns Unix milliseconds. */
  now(): number;
  /** Is called when the task first uses its steps. */
  attach(steps: ReportedSteps): void;
  /** Replaces the job's body. Only one call may be under way. It never rejects. */
  save(body: string): Promise<Save>;
  /** Returns the job's group, which is empty if it has none. If its queue is known not to be ORDERED, the result is undefined. */
  orderedGroup(): Promise<string | undefined>;
  /** Returns how a batch has ended, without waiting. The result is undefined if it has not, or if no node can tell now. */
  outcomeOf(batch: string): Promise<Outcome | undefined>;
}
