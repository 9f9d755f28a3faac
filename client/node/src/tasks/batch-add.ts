// Adds the tasks of a batch in steps, and its final task.

import { AddOptions, checkAddOptions, timeoutMsOf, wordsOf } from '../add-options';
import { Fields, numberOf } from '../fields';
import type { Answer, Pipelines } from '../pipeline';
import { QueueSettings, ttlOf } from '../queue-settings';
import type { Word } from '../resp';
import { ANSWER_MS } from '../time';
import type { KeyBudget } from './batch-keys';
import { KEEP_TIME, optionsOf, Part, PART_MAX, State } from './batch-state';
import { withCounts } from './message';

const FINAL_KEY_TIME = 3600; // seconds in which the final task is not added twice
const TASK_TRIES = 10; // so that a failing task ends
const LIMIT_MS = timeoutMsOf({}) + ANSWER_MS;

/** The first tasks of a part. */
interface Share {
  readonly part: Part;
  readonly count: number;
}

/** A step may be repeated with an earlier state, because the keys return the same IDs. A pass is a series of steps. */
export class Adder {
  /** The IDs of the tasks that it has added for a batch with `cleanUp`, if neither they nor their queues have a KEEP of their own. */
  readonly unkept = new Set<string>();
  private readonly skipped = new Set<string>(); // queues that have refused a task in this pass
  private readonly doubtful = new Set<string>(); // queues that have refused a task in their last step

  constructor(
    private readonly pipelines: Pipelines,
    private readonly settings: QueueSettings,
    private readonly keys: KeyBudget,
    private readonly id: string,
    private readonly state: State,
  ) {}

  /** Whether this pass has tasks left to add. */
  get hasStep(): boolean {
    return this.state.parts.some((part) => !this.skipped.has(part.queue));
  }

  /** Lets the queues that have refused a task get one again. */
  endPass(): void {
    this.skipped.clear();
  }

  /** Adds the next tasks, and moves their IDs to `waiting`. It returns the errors of those that stay in `parts`. */
  async step(): Promise<Error[]> {
    const shares = this.nextShares();
    const settings = await Promise.all(shares.map(({ part }) => this.settings.of(part.queue)));
    const answers = await this.send(shares, settings);
    const errors = answers.filter((answer): answer is Error => answer instanceof Error);
    shares.forEach(({ part }) => this.doubtful.delete(part.queue));
    const rests = new Map(shares.map(({ part, count }, i) => [part, this.record(part, answers.splice(0, count), settings[i])]));
    this.state.parts = this.state.parts.flatMap((part) => rests.get(part) ?? part);
    return errors;
  }

  /** It does nothing for a batch without one. */
  async addFinalTask(): Promise<void> {
    const { then, failed } = this.state;
    if (!then) {
      return;
    }
    const options = { ...optionsOf(then), uniqueFor: FINAL_KEY_TIME };
    const body = withCounts(then.bodies[0], this.state, failed);
    await this.pipelines.call(this.command(then.queue, body, 'then', options, await this.settings.of(then.queue)), LIMIT_MS);
  }

  /** A doubtful queue gets one task, so that a long pause costs little. */
  private nextShares(): Share[] {
    const shares: Share[] = [];
    const served = new Set(this.skipped);
    let room = PART_MAX;
    for (const part of this.state.parts) {
      if (room > 0 && !served.has(part.queue)) {
        const isDoubtful = this.doubtful.has(part.queue);
        const count = Math.min(part.bodies.length, isDoubtful ? 1 : room);
        shares.push({ part, count });
        room -= count;
        if (isDoubtful) {
          served.add(part.queue);
        }
      }
    }
    return shares;
  }

  /** Returns an answer for each task. Impossible options, which another program may have written, fail the whole step. */
  private async send(shares: readonly Share[], settings: readonly (Fields | undefined)[]): Promise<Answer[]> {
    try {
      const commands = shares.flatMap(({ part, count }, i) => {
        const options = { ...taskOptions(part, settings[i]), uniqueFor: this.keys.reservation };
        return part.bodies.slice(0, count).map((body, n) => this.command(part.queue, body, part.first + n, options, settings[i]));
      });
      return await this.pipelines.send(commands, LIMIT_MS);
    } catch (error) {
      return shares.flatMap(({ count }) => Array<Error>(count).fill(error as Error));
    }
  }

  /** Throws for options that are impossible. */
  private command(queue: string, body: string, name: number | 'then', given: AddOptions, settings: Fields | undefined): Word[] {
    const options = { ...given, unique: `${this.id}:${name}`, followUp: true };
    checkAddOptions(options);
    return ['ADDJOB', queue, body, ...wordsOf(options, ttlOf(settings))];
  }

  /** Takes the answers for the first tasks of a part. It returns the tasks that remain, as parts of consecutive ones. */
  private record(part: Part, answers: readonly Answer[], settings: Fields | undefined): Part[] {
    const isUnkept = this.state.cleanUp && !part.options?.keep && settings !== undefined && numberOf(settings, 'keep') === 0;
    const rest: Part[] = [];
    part.bodies.forEach((body, n) => {
      if (answers[n] instanceof Error) {
        this.skipped.add(part.queue);
        this.doubtful.add(part.queue);
      } else if (n < answers.length) {
        const id = String(answers[n]);
        this.state.waiting.push(id);
        if (isUnkept) {
          this.unkept.add(id);
        }
        return;
      }
      const last = rest.at(-1);
      if (last && last.first + last.bodies.length === part.first + n) {
        last.bodies.push(body);
      } else {
        rest.push({ ...part, first: part.first + n, bodies: [body] });
      }
    });
    return rest;
  }
}

function taskOptions(part: Part, settings: Fields = {}): AddOptions {
  const options = optionsOf(part);
  return {
    ...options,
    keep: Math.max(options.keep ?? numberOf(settings, 'keep'), KEEP_TIME),
    maxTries: options.maxTries ?? (numberOf(settings, 'maxtries') ? undefined : TASK_TRIES),
  };
}
