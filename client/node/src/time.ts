import { setMaxListeners } from 'node:events';
import { performance } from 'node:perf_hooks';

/** How long a node has for a reply, after what the command itself may wait. */
export const ANSWER_MS = 5000;
/** The first and the longest pause between repetitions. The latter adds to the time that a cluster needs to recover from a fault. */
export const FIRST_PAUSE_MS = 100;
export const LONGEST_PAUSE_MS = 2000;
/** The broker's default TTL, in seconds. */
export const USUAL_TTL = 86_400;

/** Returns milliseconds of a clock that is never set. */
export function now(): number {
  return performance.now();
}

/** Waits for a time, but only until the signal aborts. It never rejects. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) {
      resolve();
      return;
    }
    const timer = setTimeout(end, ms);
    signal?.addEventListener('abort', end);
    function end(): void {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    }
  });
}

/** Waits until a promise settles, but at most for a time. It never rejects. */
export function within(ms: number, promise: Promise<unknown>): Promise<void> {
  const settled = new AbortController();
  promise.then(() => settled.abort(), () => settled.abort());
  return pause(ms, settled.signal);
}

/** Returns a controller for whose signal many pauses may wait at once. */
export function sharedController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(Infinity, controller.signal);
  return controller;
}

/** Returns between half of a time and all of it, so that clients do not act in step. */
export function jitter(ms: number): number {
  return ms * (1 + Math.random()) / 2;
}
