// The value of a step or cursor, which must come back with the type that it had.
//
// JSON tells neither null from undefined, nor a small bigint from a number. So an entry may have further fields, which other languages ignore:
//
//     {"value": null}                                 undefined: a step without a result
//     {"value": null, "null": true}                   null
//     {"cursor": null}                                null
//     {"cursor": null, "undefined": true}             undefined
//     {"value": {"ids": [7]}, "bigint": [["ids", 0]]} the paths of the bigints

import { isObject, toJson } from './json';
import { quoted, StepError } from './step-api';
import { Entry, unreadable } from './step-state';

type Field = 'value' | 'cursor';
type Path = (string | number)[];

const BARE = { value: undefined, cursor: null }; // what null stands for without a mark
const MARKED = { value: null, cursor: undefined };

/** Returns the text of an entry. It throws a StepError for a value that would come back changed. */
export function encode(name: string, field: Field, value: unknown): string {
  if (value === null || value === undefined) {
    return value === BARE[field] ? `{"${field}":null}` : `{"${field}":null,"${value}":true}`;
  }
  try {
    const text = toJson(value); // first, because it refuses cycles
    const bigints: Path[] = [];
    examine(value, [], bigints);
    return `{"${field}":${text}${bigints.length > 0 ? `,"bigint":${toJson(bigints)}` : ''}}`;
  } catch (cause) {
    throw new StepError(`${quoted(name)} cannot be saved: ${cause instanceof Error ? cause.message : String(cause)}`);
  }
}

/** Returns the value of an entry, which it may change. */
export function decode(name: string, field: Field, entry: Entry): unknown {
  if (entry[field] === null) {
    return entry[String(MARKED[field])] === true ? MARKED[field] : BARE[field];
  }
  const paths = entry.bigint ?? [];
  if (!Array.isArray(paths) || !paths.every((path) => Array.isArray(path) && restoreBigint(entry, [field, ...path]))) {
    throw unreadable(name, 'its field "bigint" does not match its value');
  }
  return entry[field];
}

/** Collects the paths of the small bigints, and refuses what `toJson` lets pass although it changes. */
function examine(value: unknown, path: Path, bigints: Path[]): void {
  const place = (): string => path.length > 0 ? path.join('.') : 'the value';
  if (typeof value === 'bigint' && Number.isSafeInteger(Number(value))) {
    bigints.push(path);
  } else if (Array.isArray(value)) {
    if (value.includes(undefined)) {
      throw new TypeError(`${place()} is an array with undefined, which would come back as null: use null`);
    }
    value.forEach((item, i) => examine(item, [...path, i], bigints));
  } else if (isObject(value)) {
    if (!isPlain(value)) {
      throw new TypeError(`${place()} is an instance of ${value.constructor?.name || 'a class'}: copy the fields that you need into a plain object`);
    }
    Object.entries(value).forEach(([key, item]) => examine(item, [...path, key], bigints));
  }
}

/** It does not compare with Object.prototype, of which each context of a test runner has its own. */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Reports whether the path leads to an integer. It follows only own fields, so it cannot reach a prototype. */
function restoreBigint(holder: unknown, [key, ...rest]: Path): boolean {
  if (typeof holder !== 'object' || holder === null || !Object.prototype.propertyIsEnumerable.call(holder, key)) {
    return false;
  }
  const fields = holder as Record<string, unknown>;
  if (rest.length > 0) {
    return restoreBigint(fields[key], rest);
  }
  if (!Number.isInteger(fields[key])) {
    return false;
  }
  fields[key] = BigInt(fields[key] as number);
  return true;
}
