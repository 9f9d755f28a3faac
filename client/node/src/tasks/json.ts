// JSON in which large integers stay exact, and in which nothing changes its type on the way.

import { randomUUID } from 'node:crypto';

const MARK = randomUUID(); // begins the strings that stand for large integers meanwhile
const MARKED = new RegExp(`"${MARK}(-?\\d+)"`, 'g');
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const MAY_BE_LARGE = /(^|[:,[\s])-?\d{16}/;
const EXPONENT_FROM = 1e21; // JSON.stringify writes smaller integers with all their digits
const UTF8 = new TextDecoder('utf-8', { fatal: true }); // it skips a byte order mark

export function isObject(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]';
}

export function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string');
}

function travels(value: unknown): boolean {
  if (typeof value === 'number') {
    const looksExact = Number.isInteger(value) && Math.abs(value) < EXPONENT_FROM; // it would arrive as a bigint
    return Number.isFinite(value) && (Number.isSafeInteger(value) || !looksExact);
  }
  if (isObject(value)) {
    return typeof value.toJSON !== 'function';
  }
  return value === null || Array.isArray(value) || ['string', 'boolean', 'bigint', 'undefined'].includes(typeof value);
}

/** Throws a TypeError for a value such as a Date or Map, which would arrive as something else. */
export function toJson(value: unknown): string {
  return stringify(value, true);
}

/** Converts what `toJson` refuses as JSON.stringify does, because a result cannot be refused any more. */
export function resultToJson(value: unknown): string {
  return stringify(value, false);
}

function stringify(value: unknown, isStrict: boolean): string {
  let marked = false;
  const text = JSON.stringify(value, function replace(this: Record<string, unknown>, name: string, converted: unknown): unknown {
    const item = this[name]; // before its toJSON, which some applications also give to BigInt
    if (isStrict && !travels(item)) {
      const advice = typeof item === 'number' ? 'use a finite number, or a bigint beyond 2^53' : 'convert it, for example a Date with toISOString()';
      throw new TypeError(`${Array.isArray(this) ? 'an item of an array' : name || 'the value'} does not fit into JSON: ${advice}`);
    }
    const written = typeof item === 'bigint' ? item : converted;
    marked ||= typeof written === 'bigint';
    return typeof written === 'bigint' ? `${MARK}${written}` : written;
  });
  return marked ? text.replace(MARKED, '$1') : text;
}

/** An integer that does not fit into a number becomes a bigint. */
export function fromJson(bytes: Buffer): unknown {
  const text = UTF8.decode(bytes);
  const value: unknown = JSON.parse(text); // also for its error
  if (!MAY_BE_LARGE.test(text)) {
    return value;
  }
  const isLarge = (token: string): boolean => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token));
  const marked = text.replace(STRING_OR_NUMBER, (token) => isLarge(token) ? `"${MARK}${token}"` : token);
  return JSON.parse(marked, (_, item: unknown) => typeof item === 'string' && item.startsWith(MARK) ? BigInt(item.slice(MARK.length)) : item);
}
