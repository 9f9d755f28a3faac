// Finds the tasks of a batch that have ended, without asking about each one that has not.

import { RefusedError } from '../errors';
import { fieldsOf } from '../fields';
import { Answer, inPieces, Pipelines, replyOf } from '../pipeline';
import { FAILED_MAX, State } from './batch-state';

export const RUNS_MAX = 500;
export const SHOWS_MAX = 50; // in one pipeline, because each reply has a body
const RUN_LENGTH_MAX = 50;
const WAIT_MS = 100; // for a node that has to ask the others
const TIMEOUTS_MAX = 5; // of WAITJOB in one count
const UNFINISHED = ['wait-repl', 'queued', 'active', 'delayed'];

type Ending = 'done' | 'dead' | 'unknown';

/** One count of a batch's tasks. */
export class Count {
  /** The tasks that it has found to have ended. */
  readonly ended = new Map<string, Ending>();
  /** Those that SHOW has shown as done without a result. */
  readonly withoutResult: string[] = [];
  private timeouts = 0;

  /** @param stopping It ends the count before the next pipeline. */
  constructor(private readonly pipelines: Pipelines, private readonly state: State, private readonly stopping?: AbortSignal) {}

  /**
   * Moves the tasks that have ended from `waiting` to the counts. If it rejects, it has moved those that it has found before.
   *
   * @param budget Into how many runs it divides the tasks, unless they would be too long.
   * @param turn Chooses the task of each run that it looks at first.
   */
  async run(budget: number, turn: number): Promise<void> {
    const { waiting } = this.state;
    if (waiting.length === 0) {
      return;
    }
    const runs = inPieces(waiting, Math.min(RUN_LENGTH_MAX, Math.ceil(waiting.length / budget)));
    const probes = new Set([waiting[0], ...runs.map((run) => run[turn % run.length])]);
    try {
      await this.look([...probes]);
      await this.look(runs.filter((run) => run.some((id) => this.ended.has(id))).flat().filter((id) => !probes.has(id)));
    } finally {
      this.record();
    }
  }

  private async look(ids: readonly string[]): Promise<void> {
    for (const some of inPieces(ids, SHOWS_MAX)) {
      const local = await this.show(some, 'LOCAL');
      const anywhere = await this.show(local.absent, 'CLUSTER');
      for (const id of [...local.unclear, ...anywhere.unclear, ...anywhere.absent]) {
        await this.ask(id);
      }
    }
  }

  /** Notes the tasks that have ended. It returns those without a copy, and the others for which SHOW does not say whether they have. */
  private async show(ids: readonly string[], scope: 'LOCAL' | 'CLUSTER'): Promise<{ absent: string[]; unclear: string[] }> {
    const absent: string[] = [];
    const unclear: string[] = [];
    const answers = this.stopping?.aborted ? [] : await this.pipelines.send(ids.map((id) => ['SHOW', id, 'FULL', scope]));
    answers.forEach((answer, i) => {
      if (answer === null) {
        absent.push(ids[i]);
      } else if (!this.note(ids[i], answer)) {
        unclear.push(ids[i]);
      }
    });
    return { absent, unclear };
  }

  /** Reports whether an answer to SHOW says if the task has ended. It throws if no node has replied. */
  private note(id: string, answer: Answer): boolean {
    if (answer instanceof RefusedError) {
      return false;
    }
    const { state, outcome, result } = fieldsOf(replyOf(answer));
    if (state === 'dead' || outcome === 'failed') {
      this.ended.set(id, 'dead');
    } else if (outcome === 'done') {
      this.ended.set(id, 'done');
      if (result === null || result === undefined) {
        this.withoutResult.push(id);
      }
    } else if (outcome) {
      this.ended.set(id, 'unknown');
    }
    return this.ended.has(id) || UNFINISHED.includes(String(state));
  }

  private async ask(id: string): Promise<void> {
    if (this.timeouts >= TIMEOUTS_MAX || this.stopping?.aborted) {
      return;
    }
    const reply = await this.pipelines.call(['WAITJOB', id, WAIT_MS]);
    const status = String(reply);
    if (reply === null) {
      this.timeouts++;
    } else {
      this.ended.set(id, status === 'done' || status === 'dead' ? status : 'unknown');
    }
  }

  private record(): void {
    const { ended, state } = this;
    for (const id of state.waiting) {
      const ending = ended.get(id);
      if (ending) {
        state[ending]++;
      }
      if (ending === 'dead' && state.failed.length < FAILED_MAX) {
        state.failed.push(id);
      }
    }
    state.waiting = state.waiting.filter((id) => !ended.has(id));
  }
}
