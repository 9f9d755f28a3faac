// The dead tasks of a batch, as its final task sees them.

import { fromJson, isObject } from './json';

/** A task of a batch that has failed for good. What is unknown is undefined, so a task that the broker no longer has shows only its ID. */
export interface FailedTask {
  id: string;
  /** Its position in the batch, counted from 0. */
  number?: number;
  /** Its name. */
  task?: string;
  args?: Record<string, unknown>;
  /** The error of its last try. A stack trace may follow the first line. */
  reason?: string;
}

/** @internal */
export function failedTask(id: string, job: { body?: Buffer; number?: number; reason?: string }): FailedTask {
  const { task, args } = job.body ? fieldsIn(job.body) : {} as Record<string, unknown>;
  return { id, number: job.number, task: typeof task === 'string' ? task : undefined, args: isObject(args) ? args : undefined, reason: job.reason };
}

/** A task may have died because its body cannot be read. */
function fieldsIn(body: Buffer): Record<string, unknown> {
  try {
    const fields = fromJson(body);
    return isObject(fields) ? fields : {};
  } catch {
    return {};
  }
}
