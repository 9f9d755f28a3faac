// The body of a task's job. See docs/reference/tasks.md.

import { printable } from '../log';
import { NotReady } from '../verdicts';
import { fromJson, isObject, isTexts, toJson } from './json';

/** What middleware sees of a task. */
export interface Message {
  readonly task: string;
  readonly args: Record<string, unknown>;
  /** They travel with the task. Middleware may change them before it calls `next`. */
  readonly headers: Record<string, string>;
}

/** How the tasks of a batch have ended. The others are not finished. */
export interface Counts {
  total: number;
  done: number;
  /** They have failed for good. */
  dead: number;
  /** They were cancelled or have expired, or their outcome was lost. */
  unknown: number;
}

/** Surrounds the enqueuing or the running of a task. It must call and await `next`. It can replace an error, but cannot suppress it. */
export type Middleware = (message: Message, next: () => Promise<void>) => unknown;

/** @internal Calls `last` inside all middleware. The first one is the outermost. */
export async function through<T>(middleware: readonly Middleware[], message: Message, last: () => T | Promise<T>): Promise<T> {
  if (middleware.length === 0) {
    return last();
  }
  let inner: Promise<T> | undefined;
  await middleware[0](message, () => {
    inner = through(middleware.slice(1), message, last);
    const ended = inner.then(() => undefined);
    ended.catch(() => undefined); // the error is reported below, even if the middleware does not await it
    return ended;
  });
  if (!inner) {
    throw new TypeError(`a middleware has not called next for the task ${printable(message.task)}`);
  }
  return inner;
}

/** @internal */
export function writeBody({ task, args, headers }: Message): string {
  const values = Object.values(headers);
  if (values.some((value) => typeof value !== 'string')) {
    throw new TypeError(`the headers of the task ${task} must be strings`);
  }
  return toJson({ task, args, headers: values.length > 0 ? headers : undefined });
}

/** @internal Throws NotReady if the body is no task. */
export function readBody(body: Buffer): { message: Message; counts?: Counts; failed: string[] } {
  let fields: unknown;
  try {
    fields = fromJson(body);
  } catch {
    throw new NotReady('the body is not JSON in UTF-8'); // the parser's error quotes the body, which must stay out of the log
  }
  if (!isObject(fields) || typeof fields.task !== 'string') {
    throw new NotReady('the body is not a JSON object with a name in "task"');
  }
  const args = fields.args ?? {};
  if (!isObject(args)) {
    throw new NotReady(`cannot read the arguments of ${printable(fields.task)}: "args" must be an object`);
  }
  const given = isObject(fields.headers) ? Object.entries(fields.headers) : [];
  const headers = Object.fromEntries(given.filter((entry): entry is [string, string] => typeof entry[1] === 'string'));
  const counts = countsOf(fields.batch);
  return { message: { task: fields.task, args, headers }, counts, failed: counts && isTexts(fields.failed) ? fields.failed : [] };
}

/** @internal Returns the task that a body names, even if the rest of it cannot be read. */
export function taskOf(body: Buffer): string | undefined {
  return textField(body, 'task');
}

/** @internal Returns undefined unless the body is a JSON object in which this field is a string. */
export function textField(body: Buffer, name: string): string | undefined {
  try {
    const fields = fromJson(body);
    const value = isObject(fields) ? fields[name] : undefined;
    return typeof value === 'string' ? value : undefined;
  } catch {
    return undefined;
  }
}

/** @internal Returns undefined unless the value has all counts. */
export function countsOf(value: unknown): Counts | undefined {
  const { total, done, dead, unknown } = isObject(value) ? value : {} as Record<string, unknown>;
  const counts = { total, done, dead, unknown };
  return Object.values(counts).every(Number.isInteger) ? counts as Counts : undefined;
}

/** @internal Returns the body of a batch's final task. The rest of it stays as it is. */
export function withCounts(body: string, counts: Counts, failed: readonly string[]): string {
  const counted = withField(body, 'batch', countsOf(counts));
  return failed.length > 0 ? withField(counted, 'failed', failed) : counted;
}

/** @internal Appends a field to a body. */
export function withField(body: string, name: string, value: unknown): string {
  return `${body.trimEnd().slice(0, -1)},"${name}":${toJson(value)}}`;
}

/** @internal Returns the first of the names for which there is no argument. JSON leaves out what is undefined or inherited. */
export function firstMissing(args: Message['args'], required: readonly string[]): string | undefined {
  return required.find((name) => !Object.hasOwn(args, name) || args[name] === undefined);
}
