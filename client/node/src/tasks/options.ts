import { AddOptions, checkAddOptions, checkScheduleOptions, ScheduleOptions } from '../add-options';
import { Check, checkOptions, word } from '../checks';

const JOB_OPTIONS = [
  'delay', 'at', 'unique', 'uniqueFor', 'replace', 'maxDelay', 'group', 'priority', 'maxTries', 'backoff', 'retry', 'ttl', 'keep',
] as const;

/** The options of one call of a task. They override those of its definition. All times are seconds. */
export interface EnqueueOptions extends Pick<AddOptions, typeof JOB_OPTIONS[number]> {
  /** The default is "default". */
  queue?: string;
}

/** The options of a task's definition. */
export interface TaskOptions<Args> extends EnqueueOptions {
  /** How long the task may run, in place of the worker's `timeLimit`. */
  timeLimit?: number;
  /** The arguments without which the task is not enqueued. A worker does not run a job that lacks one, and leaves it to a newer worker. */
  required?: readonly Extract<keyof Args, string>[];
  /** Checks the arguments in the worker, and returns them. If it throws, the task waits for a newer worker. */
  parse?: (args: Record<string, unknown>) => Args;
}

/** The options of `task.periodic` and `task.schedule`. They refuse `at`, `replace` and `maxDelay`. */
export interface PeriodicOptions extends EnqueueOptions {
  /** true always makes up for one missed run, and false skips missed runs. By default, one is made up for unless the next run is nearer. */
  catchUp?: boolean;
}

/**
 * The options of a batch's own job. Its default queue is that of the final task. `priority` is also the default for all its tasks.
 * `cleanUp` deletes the successful tasks when the batch ends, unless they have a result or a `keep`.
 */
export type BatchOptions = Pick<EnqueueOptions & { cleanUp?: boolean }, 'queue' | 'delay' | 'at' | 'unique' | 'uniqueFor' | 'priority' | 'cleanUp'>;

/** @internal Where and how a job is added. */
export interface Target {
  readonly queue: string;
  readonly options: AddOptions;
}

/** @internal Lets a name pass. `override` checks its value together with the others. */
export const checkedLater: Check = () => undefined;
const CHECKS = { queue: word, ...Object.fromEntries(JOB_OPTIONS.map((name) => [name, checkedLater])) };

/** @internal Returns the target with further options, or throws if they are impossible. */
export function override(target: Target, given: EnqueueOptions | undefined): Target {
  if (given === undefined) {
    return target;
  }
  checkOptions(given, CHECKS);
  const { queue = target.queue, ...rest } = given;
  const hasTime = rest.delay !== undefined || rest.at !== undefined;
  const options: AddOptions = {
    ...target.options,
    ...(hasTime && { delay: undefined, at: undefined }),
    ...Object.fromEntries(Object.entries(rest).filter(([, value]) => value !== undefined)),
  };
  checkAddOptions(options);
  if (options.retry === 0) {
    throw new RangeError('a task cannot have a retry of 0, because a worker that does not know it yet would lose it');
  }
  return { queue, options };
}

/** @internal Works like `override` for the jobs of a schedule. */
export function scheduled(target: Target, given: PeriodicOptions = {}): { queue: string; options: ScheduleOptions } {
  checkOptions(given, { ...CHECKS, catchUp: checkedLater });
  const { catchUp, ...rest } = given;
  const { queue, options } = override(target, rest);
  checkScheduleOptions({ ...options, catchUp });
  return { queue, options: { ...options, catchUp } };
}
