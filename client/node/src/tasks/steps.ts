// The steps, sleeps and cursors of one delivery. Read step-api.ts first.

import { createHash } from 'node:crypto';
import { types } from 'node:util';

import { now } from '../time';
import { fromJson } from './json';
import { Cursor, Ending, quoted, StepError, Suspended } from './step-api';
import type { ReportedSteps, Save, StepHost } from './step-host';
import { Entry, StepState, tooLarge, unreadable } from './step-state';
import { decode, encode } from './step-values';

const NAME_MAX = 200; // bytes
const CURSOR_SAVE_MS = 1000;
const URL_NAMESPACE = Buffer.from('6ba7b8119dad11d180b400c04fd430c8', 'hex');

/** It is made when the task first uses its steps. Each method changes the state before its first await, so a sleep counts even if nobody awaits it. */
export class Steps implements ReportedSteps {
  readonly state: StepState;
  suspension?: Suspended;
  /** The name of the step or batch that has begun and not ended. */
  running?: string;
  /** Whether the task's function has ended. A step that ends later is not saved. */
  closed = false;

  private readonly used = new Set<string>();
  private hasProgressed = false;
  private savedVersion: number;
  private savedAt = -Infinity; // when the last save began or ended
  private saves: Promise<unknown> = Promise.resolve(); // the end of the last one

  /** `name` is that of the first step, for the errors. */
  constructor(readonly host: StepHost, body: Buffer, name: string) {
    if (!host.retries) {
      throw new StepError(`${quoted(name)} needs a job that can be delivered again: add the job without RETRY 0`);
    }
    this.state = new StepState(body, name);
    this.savedVersion = this.state.version;
    host.attach(this);
  }

  step(name: string, run: () => unknown): Promise<unknown> {
    return this.alone(name, async () => {
      if (typeof run !== 'function') {
        throw new StepError(`the step ${quoted(name)} needs a function, as in step(name, () => pay(order))`);
      }
      if (this.state.textOf(name) === undefined) {
        const value = await this.runNew(name, run);
        await this.finish(name, encode(name, 'value', value));
      }
      return decode(name, 'value', this.state.read(name, 'value') as Entry);
    });
  }

  sleep(name: string, seconds: number): void {
    const time = new Date(typeof seconds === 'number' ? Math.round(this.host.now() + 1000 * seconds) : NaN);
    this.sleepUntil(name, time, 'a finite number of seconds');
  }

  sleepUntil(name: string, time: Date, needs = 'a valid Date'): void {
    this.checkAlone(name);
    this.checkUnused(name);
    if (this.state.textOf(name) === undefined) {
      if (!types.isDate(time) || Number.isNaN(time.getTime())) {
        throw new StepError(`the sleep ${quoted(name)} needs ${needs}`);
      }
      this.state.put(name, `{"until":${time.getTime() / 1000}}`);
    }
    const { until } = this.state.read(name, 'until') as Entry;
    if (typeof until !== 'number') {
      throw unreadable(name, 'its end is not a time');
    }
    this.used.add(name);
    const wakeAt = Math.round(1000 * until);
    if (wakeAt > this.host.now()) {
      throw this.suspend(`the task sleeps in ${quoted(name)}`, { outcome: 'postponed', wakeAt, planned: true });
    }
  }

  cursor(name: string, start: unknown): Cursor<unknown> {
    this.checkUnused(name);
    this.state.checkRoom(name);
    const first = Buffer.from(encode(name, 'cursor', start));
    const read = (): unknown => decode(name, 'cursor', this.state.read(name, 'cursor') ?? fromJson(first) as Entry);
    const openedAt = now();
    const cursor = {
      value: read(),
      set: async (value: unknown): Promise<void> => {
        this.checkOpen();
        const takeBack = this.state.put(name, encode(name, 'cursor', value));
        cursor.value = read();
        this.hasProgressed = true;
        this.checkWanted();
        if (now() - Math.max(openedAt, this.savedAt) >= CURSOR_SAVE_MS) {
          await this.save(name, () => {
            takeBack();
            cursor.value = read();
          });
        }
      },
    };
    this.used.add(name);
    return cursor;
  }

  /** Does the work of a step or batch, while no other one may begin. If that fails, the name is free again. */
  async alone<T>(name: string, work: () => Promise<T>): Promise<T> {
    this.checkAlone(name);
    this.checkUnused(name);
    this.used.add(name);
    this.running = name;
    try {
      return await work();
    } catch (error) {
      this.used.delete(name);
      throw this.suspension ?? error;
    } finally {
      this.running = undefined;
    }
  }

  /** Runs the function of a step that has no entry. It returns only if the function's result may be saved. */
  async runNew<T>(name: string, run: () => T): Promise<Awaited<T>> {
    this.state.checkRoom(name);
    this.checkWanted();
    const result = await run();
    this.checkOpen();
    if (this.host.interrupted) {
      this.checkWanted();
    }
    return result;
  }

  /** Saves the entry of a step that has finished. */
  async finish(name: string, entry: string): Promise<void> {
    this.checkOpen();
    const takeBack = this.state.put(name, entry);
    this.hasProgressed = true;
    await this.save(name, takeBack);
  }

  /** Ends the delivery, and returns the error to throw. The first call counts. */
  suspend(message: string, ending: Ending): Suspended {
    this.suspension ??= new Suspended(message, ending);
    return this.suspension;
  }

  bodyFor(next: Buffer | string | undefined): string | undefined {
    if (next !== undefined) {
      return this.state.into(next);
    }
    return this.state.version === this.savedVersion ? undefined : this.state.body();
  }

  flush(): Promise<Save> {
    this.savedAt = now();
    const save = this.saves.then(() => this.send());
    this.saves = save;
    return save;
  }

  private async save(name: string, takeBack: () => void): Promise<void> {
    const save = await this.flush();
    if (save.status === 'too large') {
      takeBack();
      throw tooLarge(name, save.problem);
    }
    if (this.suspension) {
      throw this.suspension;
    }
  }

  /** No save follows an unconfirmed one, which could arrive later and undo it. */
  private async send(): Promise<Save> {
    const { version } = this.state;
    if (this.suspension || version === this.savedVersion) {
      return { status: 'skipped' };
    }
    const save = await this.host.save(this.state.body());
    this.savedAt = now();
    if (save.status === 'saved') {
      this.savedVersion = version;
    } else if (save.status === 'lost') {
      this.suspend(this.host.cancellation ?? 'the job is no longer with this worker', { outcome: 'interrupted' });
    } else if (save.status === 'unconfirmed') {
      this.suspend(`a save of its steps was not confirmed: ${save.problem}`, { outcome: 'postponed' });
    }
    return save;
  }

  private checkOpen(): void {
    if (this.suspension) {
      throw this.suspension;
    }
    if (this.closed) {
      throw new StepError('the task has ended: await each step');
    }
  }

  /** A delivery without progress goes on in a stop, so that a task advances even if its workers are restarted all the time. */
  private checkWanted(): void {
    const { cancellation, stopping } = this.host;
    const stops = stopping && this.hasProgressed;
    if (cancellation !== undefined || stops) {
      throw this.suspend(cancellation ?? 'the worker stops', { outcome: 'interrupted' });
    }
  }

  private checkAlone(name: string): void {
    if (this.running !== undefined && !this.suspension) {
      throw new StepError(`${quoted(name)} begins while ${quoted(this.running)} runs: await each step, and neither nest steps nor use Promise.all`);
    }
  }

  private checkUnused(name: string): void {
    if (this.suspension) {
      throw this.suspension;
    }
    if (this.used.has(name)) {
      throw new StepError(`the name ${quoted(name)} is used twice: give each step, sleep and cursor its own, in a loop with the item's ID`);
    }
  }
}

/** Throws a StepError unless this is a possible name. */
export function checkName(name: unknown): void {
  const size = typeof name === 'string' ? Buffer.byteLength(name) : undefined;
  if (!size || size > NAME_MAX) {
    throw new StepError(`the name of a step must be a string of 1 to ${NAME_MAX} bytes, not ${size === undefined ? typeof name : size}`);
  }
}

/** Returns the UUID of version 5 that all languages derive for a step. */
export function idempotencyKey(id: string, name: string): string {
  checkName(name);
  const bytes = createHash('sha1').update(URL_NAMESPACE).update(`disqo:${id}:${name}`).digest();
  bytes[6] = (bytes[6] & 0x0f) | 0x50; // the version
  bytes[8] = (bytes[8] & 0x3f) | 0x80; // the variant
  return bytes.toString('hex', 0, 16).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
