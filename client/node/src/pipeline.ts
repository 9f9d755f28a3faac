import { RefusedError, UnansweredError } from './errors';
import { failover, Policy } from './failover';
import type { Nodes } from './nodes';
import { classify } from './problems';
import type { Reply, Word } from './resp';
import { ANSWER_MS } from './time';
import { settleAlone } from './waiting';

const POLICY: Policy = { repeat: 'always' };
const WHOLE_MS = 15_000; // for a pipeline at all nodes together, because the time limits of its commands add up

/** A reply, or the reason why there is none. */
export type Answer = Reply | Error;

/** Sends commands that may be repeated, on connections that hold up no other call. */
export class Pipelines {
  /** @param halted It ends the pipelines under way, and lets no other one begin. */
  constructor(private readonly nodes: Nodes, private readonly halted?: AbortSignal) {}

  /** Returns an answer for each command, and never rejects. After a temporary error, a command goes to the next node, but to each only once. */
  async send(commands: readonly Word[][], limitMs = ANSWER_MS): Promise<Answer[]> {
    if (commands.length === 0) {
      return [];
    }
    const answers: Answer[] = [];
    let open = [...commands.keys()];
    const ending = new AbortController();
    const end = (): void => ending.abort();
    const timer = setTimeout(end, WHOLE_MS).unref();
    this.halted?.addEventListener('abort', end);
    if (this.halted?.aborted) {
      end();
    }
    try {
      await failover(this.nodes, POLICY, async (node) => {
        const results = await settleAlone(node, open.map((i) => commands[i]), limitMs, ending.signal);
        results.forEach((result, n) => {
          answers[open[n]] = result.status === 'fulfilled' ? result.value : result.reason;
        });
        open = open.filter((i) => isOpen(answers[i]));
        if (open.length > 0) {
          throw answers[open[0]];
        }
      });
    } catch (error) {
      const failure = ending.signal.aborted ? new UnansweredError('TIMEOUT', 'no reply came in time') : error as Error;
      open.filter((i) => !(answers[i] instanceof RefusedError)).forEach((i) => { answers[i] = failure; });
    }
    clearTimeout(timer);
    this.halted?.removeEventListener('abort', end);
    return answers;
  }

  /** Sends one command, and rejects unless it gets a reply that is no error. */
  async call(words: Word[], limitMs = ANSWER_MS): Promise<Reply> {
    const [answer] = await this.send([words], limitMs);
    return replyOf(answer);
  }
}

/** Throws if the answer is an error. */
export function replyOf(answer: Answer): Reply {
  if (answer instanceof Error) {
    throw answer;
  }
  return answer;
}

/** Divides a list into consecutive pieces. Only the last one may be shorter. */
export function inPieces<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, n) => items.slice(n * size, (n + 1) * size));
}

function isOpen(answer: Answer): boolean {
  const isFinal = answer instanceof RefusedError && classify(answer) === 'final';
  return answer instanceof Error && !isFinal;
}
