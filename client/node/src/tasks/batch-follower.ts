// Follows the batches that a worker has received, so that they need no further deliveries.

import type { Client } from '../client';
import type { Delivery } from '../delivery';
import { DisqoError } from '../errors';
import type { Log } from '../log';
import { inPieces, Pipelines } from '../pipeline';
import { classify } from '../problems';
import { summaryOf } from '../text';
import { now, pause, sharedController } from '../time';
import { timing } from '../timing';
import { KeyBudget } from './batch-keys';
import { BatchRun, Round, Surroundings } from './batch-run';
import type { State } from './batch-state';

const ROUNDS_MAX = 4; // at a time
const NACKS_MAX = 500; // in one pipeline
const QUIET_MS = 60_000; // after a warning, in which errors with its code are not logged

/** Above these, a follower is full and forgets its idle batches. At twice these, it takes no more. Only tests change them. */
export const bounds = { batches: 5000, bytes: 128 << 20 };

/** Belongs to one run of a worker. One timer parks all batches, and another one begins the round that is due first. */
export class Follower {
  private readonly around: Surroundings;
  private readonly batches = new Map<string, { readonly batch: BatchRun; weight: number }>();
  private readonly due: { readonly batch: BatchRun; readonly at: number }[] = []; // sorted; a batch is not here during its round
  private readonly rounds = new Set<Promise<void>>();
  private readonly wakes = new Set<Promise<void>>();
  private readonly quietUntil = new Map<string, number>(); // by the code of an error
  private readonly halted = sharedController();
  private weight = 0;
  private roundTimer?: NodeJS.Timeout;
  private parkTimer?: NodeJS.Timeout;
  private parking?: Promise<void>;

  /** @param stopping When it aborts, the batches go back to their queues. */
  constructor(client: Client, private readonly log: Log, stopping: AbortSignal) {
    this.around = {
      pipelines: new Pipelines(client.nodes, this.halted.signal),
      settings: client.producer.settings,
      keys: new KeyBudget(),
      stopping,
      onSetback: (batch, error) => this.warn(`${batch.label} has to wait`, error),
    };
    stopping.addEventListener('abort', () => this.stop(), { once: true });
  }

  get stopped(): boolean {
    return this.around.stopping.aborted;
  }

  /** Takes over a batch whose job is postponed, in place of an earlier delivery of it. Without room, it leaves the job as it is. */
  follow(job: Delivery, state: State): void {
    const batch = new BatchRun(this.around, job, state);
    if (this.stopped) {
      this.track(this.wake([batch]));
      return;
    }
    const earlier = this.batches.get(batch.id);
    if (earlier) {
      this.forget(earlier.batch);
    }
    if (this.batches.size >= 2 * bounds.batches || this.weight >= 2 * bounds.bytes) {
      return;
    }
    this.batches.set(batch.id, { batch, weight: 0 });
    this.parkTimer ??= setInterval(() => this.beginParking(), timing.parkMs).unref();
    this.plan(batch, 0);
    this.beginRounds();
  }

  /** Waits until the batches have gone back after a stop, or the time for that is up. It never rejects. */
  async drain(): Promise<void> {
    await Promise.all(this.wakes);
  }

  /** Ends the commands under way and the last timers. Call it when the worker has stopped. */
  halt(): void {
    this.halted.abort();
  }

  private follows(batch: BatchRun): boolean {
    return this.batches.get(batch.id)?.batch === batch;
  }

  private all(): BatchRun[] {
    return [...this.batches.values()].map(({ batch }) => batch);
  }

  /** It does nothing if a later delivery has replaced the batch. */
  private forget(batch: BatchRun): void {
    const entry = this.batches.get(batch.id);
    if (entry?.batch !== batch) {
      return;
    }
    this.batches.delete(batch.id);
    this.weight -= entry.weight;
    const index = this.due.findIndex((other) => other.batch === batch);
    if (index >= 0) {
      this.due.splice(index, 1);
    }
  }

  /** Notes the weight of a batch and the time of its next round, unless it is forgotten. */
  private plan(batch: BatchRun, pauseMs: number): void {
    const entry = this.batches.get(batch.id);
    if (entry?.batch !== batch) {
      return;
    }
    this.weight += batch.weight - entry.weight;
    entry.weight = batch.weight;
    const at = now() + pauseMs;
    const index = this.due.findIndex((other) => other.at > at);
    this.due.splice(index < 0 ? this.due.length : index, 0, { batch, at });
  }

  private beginRounds(): void {
    clearTimeout(this.roundTimer);
    while (!this.stopped && this.rounds.size < ROUNDS_MAX && this.due.length > 0) {
      const { batch, at } = this.due[0];
      if (at > now()) {
        this.roundTimer = setTimeout(() => this.beginRounds(), Math.ceil(at - now())).unref();
        return;
      }
      this.due.shift();
      const round: Promise<void> = this.runRound(batch).then(() => {
        this.rounds.delete(round);
        this.beginRounds();
      });
      this.rounds.add(round);
    }
  }

  /** It never rejects. */
  private async runRound(batch: BatchRun): Promise<void> {
    let round: Round = 'idle';
    try {
      round = await batch.round(this.batches.size);
      const isFull = this.batches.size > bounds.batches || this.weight > bounds.bytes;
      const makesRoom = isFull && round === 'idle' && !this.stopped;
      if (round === 'over' || makesRoom) {
        this.forget(batch);
      }
    } catch (error) {
      this.onNotParked(batch, error);
    }
    this.plan(batch, batch.pauseMs(round, this.batches.size));
  }

  private beginParking(): void {
    this.parking ??= this.parkAll().then(() => { this.parking = undefined; });
  }

  /** It never rejects. */
  private async parkAll(): Promise<void> {
    const { pipelines, settings } = this.around;
    for (const some of inPieces(this.all(), NACKS_MAX)) {
      const queues = await Promise.all(some.map((batch) => settings.of(batch.queue)));
      if (this.stopped) {
        return;
      }
      const parks = some.map((batch, i) => ({ batch, words: batch.parkWords(queues[i]) })).filter(({ batch }) => this.follows(batch));
      const answers = await pipelines.send(parks.map(({ words }) => words));
      parks.forEach(({ batch }, i) => {
        if (answers[i] instanceof Error) {
          this.onNotParked(batch, answers[i]);
        } else if (answers[i] === 0) {
          this.forget(batch);
        }
      });
    }
  }

  private onNotParked(batch: BatchRun, error: unknown): void {
    if (classify(error) === 'final') {
      this.log.error(`the worker no longer follows ${batch.label}, so it comes again: ${summaryOf(error)}`);
      this.forget(batch);
    } else {
      this.around.onSetback(batch, error);
    }
  }

  /** A park that arrived after the wake would undo it, so the wake waits for those under way. */
  private stop(): void {
    clearTimeout(this.roundTimer);
    clearInterval(this.parkTimer);
    if (this.batches.size + this.rounds.size > 0) {
      this.track(this.atMost(timing.roundsMs, Promise.all([...this.rounds, this.parking])).then(() => this.wake(this.all())));
    }
  }

  /** It never rejects. */
  private wake(batches: readonly BatchRun[]): Promise<void> {
    const warn = (error: unknown): void => this.warn('the worker could not give its batches back, so they come again later', error);
    const sendAll = async (): Promise<void> => {
      for (const some of inPieces(batches, NACKS_MAX)) {
        const answers = await this.around.pipelines.send(some.map((batch) => batch.wakeWords()));
        answers.filter((answer) => answer instanceof Error).forEach(warn);
      }
    };
    return this.atMost(timing.lastReportsMs, sendAll().catch(warn));
  }

  private track(wake: Promise<void>): void {
    this.wakes.add(wake);
    void wake.then(() => this.wakes.delete(wake));
  }

  private async atMost(ms: number, work: Promise<unknown>): Promise<void> {
    await Promise.race([work, pause(ms, this.halted.signal)]);
  }

  /** An outage or a paused queue affects every round of many batches, so one line stands for all errors with its code. */
  private warn(consequence: string, error: unknown): void {
    const code = error instanceof DisqoError ? error.code : '';
    if (now() >= (this.quietUntil.get(code) ?? 0)) {
      this.quietUntil.set(code, now() + QUIET_MS);
      this.log.warn(`${consequence}: ${summaryOf(error)}`);
    }
  }
}
