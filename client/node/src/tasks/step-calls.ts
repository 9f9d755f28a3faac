// Stands between the function of a task and its steps, so that a forgotten await neither acknowledges the task nor ends the process.

import { setImmediate as nextTurn } from 'node:timers/promises';

import type { Job } from '../job';
import { labelOf, Log } from '../log';
import type { App } from './app';
import type { Counts } from './message';
import { BatchCalls, BatchStepOptions, Cursor, quoted, StepError, Suspended } from './step-api';
import { BatchStep } from './step-batch';
import type { StepHost } from './step-host';
import { checkName, Steps } from './steps';

/** A promise that knows whether anybody has awaited it. `await` calls the method `then` only of a subclass. */
class Watched<T> extends Promise<T> {
  isAwaited = false;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null, onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true;
    return super.then(onValue, onError);
  }
}

/** Belongs to one delivery. It reads nothing until the task uses its steps. */
export class StepCalls {
  private steps?: Steps;
  private hasEnded = false; // the task's function
  private hasCalls = false;
  private failures?: { promise: Watched<unknown>; error: unknown }[]; // the first one that nobody has awaited, and the last one

  constructor(private readonly app: App, private readonly job: Job, private readonly log: Log, private readonly newHost: () => StepHost) {}

  get suspension(): Suspended | undefined {
    return this.steps?.suspension;
  }

  /** Runs the task's function, and lets it succeed only if its steps have. */
  async during(run: () => unknown): Promise<unknown> {
    this.setEnded(false); // a middleware may call it again
    try {
      const result = await run();
      if (this.hasCalls) {
        await this.checkComplete();
      }
      return result;
    } catch (error) {
      throw this.suspension ?? error;
    } finally {
      this.setEnded(true);
    }
  }

  step<T>(name: string, run: () => T): Promise<Awaited<T>> {
    return this.call(name, (steps) => steps.step(name, run) as Promise<Awaited<T>>);
  }

  sleep(name: string, seconds: number): Promise<void> {
    return this.call(name, (steps) => steps.sleep(name, seconds));
  }

  sleepUntil(name: string, time: Date): Promise<void> {
    return this.call(name, (steps) => steps.sleepUntil(name, time));
  }

  cursor<T>(name: string, start: T): Cursor<T> {
    const cursor = this.open(name).cursor(name, start);
    return {
      get value() {
        return cursor.value as T;
      },
      set: (value) => this.call(name, () => cursor.set(value)),
    };
  }

  batch(name: string, calls: BatchCalls, options: BatchStepOptions | undefined): Promise<Counts> {
    return this.call(name, (steps) => new BatchStep(this.app, this.job, steps, name).run(calls, options));
  }

  private open(name: string): Steps {
    checkName(name);
    this.steps ??= new Steps(this.newHost(), this.job.body, name);
    return this.steps;
  }

  /**
   * Begins the work at once. Its promise never counts as an unhandled rejection. That of an async helper which the task has not awaited
   * would, so an error waits for a turn of the event loop, and is dropped if the task has ended by then.
   */
  private call<T>(name: string, work: (steps: Steps) => T | Promise<T>): Promise<T> {
    if (this.hasEnded) {
      this.log.error(`${labelOf(this.job)} has called ${quoted(String(name))} after its end, so that does not run: await each step`);
      return new Promise(() => undefined);
    }
    const begin = async (): Promise<T> => work(this.open(name));
    this.hasCalls = true;
    const promise: Watched<T> = new Watched((resolve, reject) => {
      begin().then(resolve, async (error) => {
        this.failures = [...this.failures?.filter((failure) => !failure.promise.isAwaited).slice(0, 1) ?? [], { promise, error }];
        await nextTurn();
        if (!this.hasEnded) {
          reject(error);
        }
      });
    });
    Promise.prototype.then.call(promise, undefined, () => undefined);
    return promise;
  }

  private async checkComplete(): Promise<void> {
    this.setEnded(true);
    const running = this.steps?.running;
    if (running !== undefined) {
      throw new StepError(`the task has returned while its step ${quoted(running)} still runs: await each step`);
    }
    await nextTurn(); // an error may still be on its way to `failures`
    if (this.suspension) {
      throw this.suspension;
    }
    const unseen = this.failures?.find(({ promise }) => !promise.isAwaited);
    if (unseen) {
      throw unseen.error;
    }
  }

  private setEnded(hasEnded: boolean): void {
    this.hasEnded = hasEnded;
    if (this.steps) {
      this.steps.closed = hasEnded;
    }
  }
}
