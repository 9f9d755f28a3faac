import { backoff, COUNT_MAX, positiveSpan } from '../add-options';
import { Check, checkOptions, flag, integer, must, span } from '../checks';

/** The settings of `app.queue`, which are those of QSET. All times are seconds. Each queue that matches a glob has its own limits. */
export interface QueueOptions {
  /** The default for how long a job exists. */
  ttl?: number;
  /** The default for how long a worker may be silent before another one gets the job. */
  retry?: number;
  /** The default for the failures after which a job is dead. 0 is no limit. */
  maxTries?: number;
  /** The default for the waits after failures. */
  backoff?: readonly [first: number, longest: number];
  /** The default for how long a finished job and its result are kept. */
  keep?: number;
  /** A job is dead after it has crashed so many workers that have the option `held`. */
  maxCrashes?: number;
  /** Whether an expired job is deleted, or becomes a dead job. */
  onExpire?: 'drop' | 'dead';
  /** Refuse new jobs beyond this number. */
  maxJobs?: number;
  /** Refuse new jobs beyond this total size of the bodies. */
  maxBytes?: number;
  /** Refuse new jobs beyond this number in their group. */
  groupMaxJobs?: number;
  /** At most so many deliveries begin in so many whole seconds. */
  rate?: readonly [jobs: number, seconds: number];
  /** After a quiet time, so many deliveries beyond `rate` may begin at once. */
  burst?: number;
  /** At most so many jobs run at a time. */
  active?: number;
  /** After so many failures in a row, the queue delivers nothing for so many whole seconds. */
  breaker?: readonly [failures: number, seconds: number];
  /** Groups take turns. The following settings imply this. */
  fair?: boolean;
  /** One job of a group runs at a time, in order of arrival. */
  ordered?: boolean;
  /** `rate` for each group. */
  groupRate?: readonly [jobs: number, seconds: number];
  /** `active` for each group. */
  groupActive?: number;
}

const JOBS_MAX = 1_000_000_000;
const WINDOW_MAX = 366 * 86_400; // seconds
const someJobs = integer(1, JOBS_MAX);
const quota = integer(1, 2 ** 50);

/** The seconds are not rounded up like other times, because that would change the rate. */
const countAndSeconds: Check = (value, name) => {
  if (!Array.isArray(value) || value.length !== 2) {
    throw new TypeError(`${name} must be [count, seconds]`);
  }
  someJobs(value[0], `the count of ${name}`);
  integer(1, WINDOW_MAX)(value[1], `the seconds of ${name}`);
};

const CHECKS: Record<keyof QueueOptions, Check> = {
  ttl: positiveSpan,
  retry: span,
  maxTries: integer(0, COUNT_MAX),
  backoff,
  keep: span,
  maxCrashes: integer(1, COUNT_MAX),
  onExpire: must("'drop' or 'dead'", (value) => value === 'drop' || value === 'dead'),
  maxJobs: quota,
  maxBytes: quota,
  groupMaxJobs: someJobs,
  rate: countAndSeconds,
  burst: integer(0, JOBS_MAX),
  active: someJobs,
  breaker: countAndSeconds,
  fair: flag,
  ordered: flag,
  groupRate: countAndSeconds,
  groupActive: someJobs,
};

/** @internal It checks each setting by itself. The broker knows which ones go together. */
export function checkQueueOptions(settings: QueueOptions): void {
  checkOptions(settings, CHECKS);
}

/** @internal Returns the words that follow the pattern in QSET. */
export function settingWords(settings: QueueOptions): (string | number)[] {
  return Object.entries(settings).filter(([, value]) => value !== undefined && value !== false).flatMap(([name, value]) => {
    const values: (string | number)[] = value === true ? [] : [value].flat();
    return [name.toUpperCase(), ...values.map((item) => typeof item === 'number' ? Math.ceil(item) : item)];
  });
}
