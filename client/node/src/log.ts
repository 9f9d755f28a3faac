import { must } from './checks';
import { cut } from './text';

/** Gets a line for each lost node and each failed job. `console` and the usual logging libraries fit. */
export interface Log {
  /** Gets the lines of the worker's option `logOutcomes`. Without this method, they go to `warn`. */
  info?(message: string): void;
  warn(message: string): void;
  error(message: string): void;
}

const NAME_MAX = 256; // bytes; the name of an unknown task can be as long as a body
// Control characters but the tab and the line feed, other line breaks, and the marks that reorder a line on the screen.
const UNPRINTABLE = /[^\P{Cc}\t\n]|[\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** @internal */
export const logger = must('an object with the methods warn and error', (value) => {
  const log = value as Partial<Log> | null;
  return typeof log?.warn === 'function' && typeof log.error === 'function';
});

/**
 * @internal Returns a log that names the package, and never throws or rejects. A message is the only argument, so it is no format. Its
 * further lines are indented, so the text of an error cannot pass for a message of its own.
 */
export function guardedLog(log: Log): Required<Log> {
  async function write(level: keyof Log, message: string): Promise<void> {
    const text = `disqo: ${escaped(message).replace(/\n(?! {4})/g, '\n    ')}`;
    try {
      await (level === 'info' && typeof log.info === 'function' ? log.info(text) : log[level === 'error' ? level : 'warn'](text));
    } catch {
      console.error(text); // a broken log must not silence the worker
    }
  }
  const ignore = (): void => undefined; // the console is broken too
  return {
    info: (message) => void write('info', message).catch(ignore),
    warn: (message) => void write('warn', message).catch(ignore),
    error: (message) => void write('error', message).catch(ignore),
  };
}

/** @internal Returns the name of a task or queue as a part of one line. */
export function printable(name: string): string {
  return escaped(cut(name, NAME_MAX)).replace(/\n/g, '\\n').replace(/\t/g, '\\t');
}

/** @internal Returns how every line names a job. */
export function labelOf({ id, queue, task }: { id: string; queue: string; task?: string }): string {
  return `the job ${id} of ${printable(queue)}${task === undefined ? '' : ` (task ${printable(task)})`}`;
}

function escaped(text: string): string {
  return text.replace(UNPRINTABLE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
