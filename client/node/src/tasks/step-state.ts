// The field `steps` of a task's body. What this delivery does not change keeps its text, because other languages read it too.

import { fromJson, isObject } from './json';
import { quoted, StepError } from './step-api';

const ENTRIES_MAX = 1000;
const STATE_MAX = 256 << 10; // bytes
const KINDS = { batch: 'a batch', until: 'a sleep', cursor: 'a cursor', value: 'a step' }; // the first field that an entry has decides

export type Kind = keyof typeof KINDS;
export type Entry = Record<string, unknown>;

/** A field of a JSON object. `text` is the name and the value as they were written. */
interface Member {
  readonly name: string;
  readonly text: string;
  readonly value: string;
}

/** The entries of one job, in the order in which they were made. */
export class StepState {
  /** Grows with each change. */
  version = 0;
  private readonly others: string; // the body up to the field steps
  private readonly entries = new Map<string, Member>();
  private size = 1; // of the field's value, in bytes

  /** The body must be a JSON object. It throws if `steps` is malformed; `name` is the step that needs it. */
  constructor(body: Buffer, name: string) {
    const fields = membersOf(body.toString());
    const steps = fields.filter((field) => field.name === 'steps').at(-1)?.value ?? 'null';
    if (steps !== 'null' && !steps.startsWith('{')) {
      throw new Error(`cannot read the step ${quoted(name)}: "steps" in the job's body must be an object`);
    }
    this.others = beforeSteps(fields);
    membersOf(steps).forEach((entry) => this.replace(entry.name, entry));
  }

  /** Returns the entry with this name, if there is one. It throws unless that is of one of the kinds. */
  read(name: string, ...kinds: Kind[]): Entry | undefined {
    const text = this.textOf(name);
    if (text === undefined) {
      return undefined;
    }
    const entry = fromJson(Buffer.from(text));
    const kind = isObject(entry) ? (Object.keys(KINDS) as Kind[]).find((field) => field in entry) : undefined;
    if (!kind || !kinds.includes(kind)) {
      throw unreadable(name, `it is ${kind ? KINDS[kind] : 'malformed'}, and the task expects ${KINDS[kinds[0]]}`);
    }
    return entry as Entry;
  }

  textOf(name: string): string | undefined {
    return this.entries.get(name)?.value;
  }

  /** Throws a StepError if the name would be one entry too many. */
  checkRoom(name: string): void {
    if (this.entries.size >= ENTRIES_MAX && !this.entries.has(name)) {
      throw new StepError(`${quoted(name)} exceeds the limit of ${ENTRIES_MAX} steps, sleeps and cursors: use a cursor or a batch for a long loop`);
    }
  }

  /** Sets an entry, or throws a StepError if it exceeds the limits. It returns a function that takes the entry back. */
  put(name: string, value: string): () => void {
    this.checkRoom(name);
    const earlier = this.entries.get(name);
    const entry = { name, value, text: `${JSON.stringify(name)}:${value}` };
    const size = this.size + sizeOf(entry) - sizeOf(earlier);
    if (size > STATE_MAX) {
      throw tooLarge(name, `the steps would take ${size} bytes, and the limit is ${STATE_MAX}`);
    }
    this.replace(name, entry);
    return () => this.replace(name, earlier);
  }

  /** Returns the job's body with the present entries. */
  body(): string {
    return this.after(this.others);
  }

  /** Returns another body with the present entries, or undefined if it is no JSON object. */
  into(body: Buffer | string): string | undefined {
    const bytes = Buffer.from(body);
    return objectIn(bytes) && this.after(beforeSteps(membersOf(bytes.toString())));
  }

  private after(others: string): string {
    return `${others}"steps":{${Array.from(this.entries.values(), (entry) => entry.text).join(',')}}}`;
  }

  private replace(name: string, entry: Member | undefined): void {
    this.size += sizeOf(entry) - sizeOf(this.entries.get(name));
    this.version++;
    if (entry) {
      this.entries.set(name, entry);
    } else {
      this.entries.delete(name);
    }
  }
}

/** Returns the error for a saved entry that does not fit. It is an ordinary failure, because the next deploy may read it. */
export function unreadable(name: string, problem: string): Error {
  return new Error(`cannot use what is saved as ${quoted(name)}: ${problem}. If the task has changed, give this step a new name`);
}

export function tooLarge(name: string, problem: string): StepError {
  return new StepError(`${quoted(name)} cannot be saved: ${problem}. Store large values elsewhere, and return their address`);
}

/** Returns when the last sleep in any body ends, and since when a step waits for a batch. The times are Unix seconds, or 0 for never. */
export function waitsOf(body: Buffer): { until: number; since: number } {
  const steps = body.includes('"steps"') ? objectIn(body)?.steps : undefined;
  const entries = isObject(steps) ? Object.values(steps).filter(isObject) : [];
  const latest = (field: string): number => entries.reduce((time: number, entry) => {
    const value = 'value' in entry ? undefined : entry[field];
    return typeof value === 'number' ? Math.max(time, value) : time;
  }, 0);
  return { until: latest('until'), since: latest('since') };
}

/** Returns undefined unless the bytes are a JSON object. */
export function objectIn(body: Buffer): Record<string, unknown> | undefined {
  try {
    const value = fromJson(body);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** It counts the comma or brace after the entry. */
function sizeOf(entry: Member | undefined): number {
  return entry ? Buffer.byteLength(entry.text) + 1 : 0;
}

function beforeSteps(fields: readonly Member[]): string {
  return `{${fields.filter((field) => field.name !== 'steps').map((field) => `${field.text},`).join('')}`;
}

/** Divides an object into its fields. The text must be valid JSON. */
function membersOf(json: string): Member[] {
  const members: Member[] = [];
  let depth = 0;
  let start = 0;
  let colon = 0;
  const endAt = (end: number): void => {
    if (colon > start) { // an empty object has none
      members.push({ name: JSON.parse(json.slice(start, colon)), text: json.slice(start, end).trim(), value: json.slice(colon + 1, end).trim() });
    }
    start = end + 1;
  };
  for (let i = 0; i < json.length; i++) {
    const character = json[i];
    if (character === '"') {
      i = endOfString(json, i);
    } else if (character === '{' || character === '[') {
      depth++;
      start = depth === 1 ? i + 1 : start;
    } else if (character === '}' || character === ']') {
      depth--;
      if (depth === 0) {
        endAt(i);
      }
    } else if (depth === 1 && character === ':') {
      colon = i;
    } else if (depth === 1 && character === ',') {
      endAt(i);
    }
  }
  return members;
}

function endOfString(json: string, start: number): number {
  let i = start + 1;
  while (json[i] !== '"') {
    i += json[i] === '\\' ? 2 : 1;
  }
  return i;
}
