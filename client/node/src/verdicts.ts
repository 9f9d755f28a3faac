// What a handler throws to decide what becomes of its job.

import { checkOptions, flag, span } from './checks';

/** Makes the job dead: it is kept, but does not come again by itself. */
export class Bury extends Error {
  override name = 'Bury';
}

/** Ends the job as a failure. Unlike a buried job, it cannot be put back. `wait` reports it as dead. */
export class Fail extends Error {
  override name = 'Fail';
}

/**
 * Says that this worker cannot run the job, but that a later version of it may. The job comes again after a wait that grows from 1 to
 * 300 seconds. That uses up a try only if the job has been due for more than an hour.
 */
export class NotReady extends Error {
  override name = 'NotReady';
}

/**
 * Fails this try, and lets the job come again after some seconds instead of its back-off. After the last try, the job is dead. The
 * `cause` is recorded as the reason of the failure. The TTL is treated as by Postpone.
 */
export class Retry extends Error {
  override name = 'Retry';

  constructor(readonly seconds: number, options: { cause?: unknown } = {}) {
    super(`the handler asked for another try in ${seconds} s`, options as ErrorOptions);
    span(seconds, 'the time of Retry');
    checkOptions(options, { cause: () => undefined });
  }
}

/**
 * Lets the job come again after some seconds, without using up a try. If its TTL would end first, the TTL is extended. A TTL of less
 * than a day is taken as a deadline instead: then the job is dead.
 */
export class Postpone extends Error {
  override name = 'Postpone';
  /** No job of the same group is delivered meanwhile, as after HTTP 429. The queue must have FAIR, ORDERED or a limit for groups. */
  readonly group: boolean;
  /** The job goes behind those that wait, and does not block its ORDERED group meanwhile. */
  readonly yield: boolean;

  constructor(readonly seconds: number, options: { group?: boolean; yield?: boolean } = {}) {
    super(`postponed for ${seconds} s`);
    span(seconds, 'the time of Postpone');
    checkOptions(options, { group: flag, yield: flag });
    this.group = options.group ?? false;
    this.yield = options.yield ?? false;
    if (this.group && this.yield) {
      throw new TypeError('Postpone takes either group or yield');
    }
  }
}
