import { Check, checkOptions, flag, integer, must, seconds, span, UINT32_MAX, word } from './checks';
import type { Word } from './resp';

/** The options of a new job. All times are seconds, and the broker gets them rounded up. */
export interface AddOptions {
  /** Queue the job after this time. */
  delay?: number;
  /** Queue the job at this time, by the clock of this machine. A time in the past means now. */
  at?: Date;
  /** How long a worker may be silent before another one gets the job. 0 delivers it at most once. */
  retry?: number;
  /** How long the job exists, done or not. The default is the queue's TTL or a day, plus the job's delay and back-offs. */
  ttl?: number;
  /** How long the broker keeps the finished job and its result, for `wait`. */
  keep?: number;
  /** 0 is the most urgent. The default is 1024. */
  priority?: number;
  /** After how many failures the job is dead. The default is never. */
  maxTries?: number;
  /** The wait after the first failure, which doubles with each further one, and the longest wait. */
  backoff?: readonly [first: number, longest: number];
  /** Refuse the job, with the code MAXLEN, if the queue has so many. */
  maxLen?: number;
  /** If the queue has a job with this key, add nothing and return that job's ID. The call is repeated if its reply is lost. */
  unique?: string;
  /** Keep the key reserved for this time, even if the job finishes earlier. */
  uniqueFor?: number;
  /** Add the job in place of the one that has the key. If the reply is lost, the call is repeated only with `repeat`. */
  replace?: boolean;
  /** With `replace`, queue the job at the latest this long after the first job of the series was added. */
  maxDelay?: number;
  /** The job's group in its queue, such as one customer. */
  group?: string;
  /** The job continues accepted work, so quotas do not refuse it. In a handler, use `job.add` instead. */
  followUp?: boolean;
  /** Repeat the call if its reply is lost, although that may add the job twice. */
  repeat?: boolean;
  /** How many nodes hold the job. */
  replicate?: number;
  /** How many nodes must hold the job before the call returns. */
  sync?: number;
  /** Return before other nodes hold the job. */
  async?: boolean;
  /** How long the broker tries to get the copies. The default is 5. */
  timeout?: number;
}

/** The options of `job.add`. */
export interface FollowUpOptions extends AddOptions {
  /**
   * Add the job only once, even if the running job is delivered again within an hour. Each call of a handler needs its own name.
   * `unique` takes precedence.
   */
  step?: string;
}

/** The options of `client.schedule`. */
export interface ScheduleOptions extends Omit<AddOptions, 'at' | 'replace' | 'maxDelay' | 'repeat'> {
  /** true always makes up for one missed run, and false skips missed runs. By default, one is made up for unless the next run is nearer. */
  catchUp?: boolean;
}

const DEFAULT_TIMEOUT = 5;
/** @internal */
export const COUNT_MAX = 65_535;
/** @internal */
export const positiveSpan = seconds(0.001, UINT32_MAX);

/** @internal */
export const backoff: Check = (value, name) => {
  if (!Array.isArray(value) || value.length !== 2) {
    throw new TypeError(`${name} must be [first, longest], in seconds`);
  }
  positiveSpan(value[0], 'the first back-off');
  seconds(value[0], UINT32_MAX)(value[1], 'the longest back-off');
};

const COMMON_CHECKS = {
  delay: span,
  retry: span,
  ttl: positiveSpan,
  keep: span,
  priority: integer(0, UINT32_MAX),
  maxTries: integer(1, COUNT_MAX),
  backoff,
  maxLen: integer(1, Number.MAX_SAFE_INTEGER),
  unique: word,
  uniqueFor: span,
  group: word,
  followUp: flag,
  replicate: integer(1, COUNT_MAX),
  sync: integer(1, COUNT_MAX),
  async: flag,
  timeout: seconds(0.001, 86_400),
};
const SCHEDULE_CHECKS: Record<keyof ScheduleOptions, Check> = { ...COMMON_CHECKS, catchUp: flag };
const ADD_CHECKS: Record<keyof AddOptions, Check> = {
  ...COMMON_CHECKS,
  at: must('a valid Date', (value) => Object.prototype.toString.call(value) === '[object Date]' && !Number.isNaN(Number(value))),
  replace: flag,
  maxDelay: span,
  repeat: flag,
};
const FOLLOW_UP_CHECKS: Record<keyof FollowUpOptions, Check> = { ...ADD_CHECKS, step: word };

const CONFLICTS: [(options: FollowUpOptions) => unknown, string][] = [
  [(o) => o.at && o.delay !== undefined, 'give either delay or at'],
  [(o) => o.uniqueFor !== undefined && !o.unique, 'uniqueFor needs unique'],
  [(o) => o.replace && !o.unique, 'replace needs a key in unique'],
  [(o) => o.replace && (o.uniqueFor || o.async || o.retry === 0), 'replace does not work with uniqueFor, async or a retry of 0'],
  [(o) => o.replace && o.step, 'a step is added only once, which replace cannot promise'],
  [(o) => o.maxDelay !== undefined && !o.replace, 'maxDelay needs replace'],
  [(o) => o.retry === 0 && (o.maxTries || o.backoff), 'a job with a retry of 0 has one try, so it takes no maxTries or backoff'],
  [(o) => o.ttl !== undefined && delayOf(o) >= Math.ceil(o.ttl), 'the job would expire before it is due: its ttl must exceed its delay'],
  [(o) => o.sync && o.replicate && o.sync > o.replicate, 'sync must not exceed replicate'],
];

function checker(checks: Record<string, Check>): (options: object) => void {
  return (options) => {
    checkOptions(options, checks);
    for (const [applies, message] of CONFLICTS) {
      if (applies(options)) {
        throw new TypeError(message);
      }
    }
  };
}

/** @internal Throws a TypeError or RangeError for unknown or impossible options. */
export const checkAddOptions = checker(ADD_CHECKS);
/** @internal */
export const checkFollowUpOptions = checker(FOLLOW_UP_CHECKS);
/** @internal */
export const checkScheduleOptions = checker(SCHEDULE_CHECKS);

/** @internal */
export function timeoutMsOf(options: AddOptions): number {
  return Math.ceil(1000 * (options.timeout ?? DEFAULT_TIMEOUT));
}

/** @internal Returns the seconds by which the job must outlive its queue's TTL. They are 0 if it has a TTL of its own. */
export function extraLifeOf(options: AddOptions): number {
  return options.ttl === undefined ? delayOf(options) + backoffsOf(options) : 0;
}

/** @internal Returns the words that follow the body in ADDJOB. */
export function wordsOf(options: AddOptions, queueTtl: number): Word[] {
  const words: Word[] = [timeoutMsOf(options)];
  const add = (name: string, value: number | string | undefined): void => {
    if (value !== undefined) {
      words.push(name, typeof value === 'number' ? Math.ceil(value) : value);
    }
  };
  const extraLife = extraLifeOf(options);
  add('DELAY', delayOf(options) || undefined);
  add('TTL', extraLife > 0 ? Math.min(extraLife + queueTtl, UINT32_MAX) : options.ttl);
  add('RETRY', options.retry);
  add('KEEP', options.keep);
  add('PRIORITY', options.priority);
  add('MAXTRIES', options.maxTries);
  add('MAXLEN', options.maxLen);
  add('UNIQUE', options.unique);
  add('FOR', options.uniqueFor || undefined);
  add('MAXDELAY', options.maxDelay);
  add('GROUP', options.group);
  add('REPLICATE', options.replicate);
  add('SYNC', options.sync);
  if (options.backoff) {
    words.push('BACKOFF', ...options.backoff.map(Math.ceil));
  }
  if (options.replace) {
    words.push('REPLACE');
  }
  if (options.followUp) {
    words.push('FOLLOWUP');
  }
  if (options.async) {
    words.push('ASYNC');
  }
  return words;
}

/** @internal Returns the words that follow the body in SCHEDULE. */
export function scheduleWordsOf(options: ScheduleOptions, queueTtl: number): Word[] {
  const words = wordsOf(options, queueTtl);
  if (options.catchUp !== undefined) {
    words.push(options.catchUp ? 'CATCHUP' : 'NOCATCHUP');
  }
  return words;
}

function delayOf({ at, delay = 0 }: AddOptions): number {
  return Math.max(0, Math.ceil(at ? (at.getTime() - Date.now()) / 1000 : delay));
}

/** Returns how long the job can wait between its tries. If they have no limit, it is the longest wait. */
function backoffsOf({ backoff: waits, maxTries }: AddOptions): number {
  if (!waits) {
    return 0;
  }
  const [first, longest] = waits.map(Math.ceil);
  let sum = maxTries ? 0 : longest;
  for (let tries = 1, wait = first; tries < (maxTries ?? 0); tries++) {
    sum += wait;
    wait = Math.min(2 * wait, longest);
  }
  return sum + Math.floor(sum / 10); // the broker varies each wait by a tenth
}
