import { AddOptions, checkAddOptions, extraLifeOf, timeoutMsOf, wordsOf } from './add-options';
import { bytes, word } from './checks';
import { failover } from './failover';
import type { Nodes } from './nodes';
import { lacksRoom } from './problems';
import { QueueSettings, ttlOf } from './queue-settings';
import { ANSWER_MS, USUAL_TTL } from './time';

const CAUSES_MAX = 16; // errors can form a cycle
const NO_OPTIONS: AddOptions = {};
const USUAL_WORDS = wordsOf(NO_OPTIONS, USUAL_TTL);

/** The errors of follow-ups that a paused queue, or a full queue or cluster, has refused. That is no fault of the running job. */
const refusedFollowUps = new WeakSet<object>();

/** Reports whether an error, or one of its causes, is that of a follow-up for which there was no room. */
export function isRefusedFollowUp(error: unknown): boolean {
  for (let depth = 0; error instanceof Error && depth < CAUSES_MAX; depth++) {
    if (refusedFollowUps.has(error)) {
      return true;
    }
    error = error.cause;
  }
  return false;
}

/** Reports whether ADDJOB may be sent again after it may have been executed. */
export function isRepeatable(options: AddOptions): boolean {
  return Boolean(options.repeat) || (options.unique !== undefined && !options.replace);
}

/** Adds jobs. Calls for one queue are sent in the order in which they were made. */
export class Producer {
  readonly settings: QueueSettings;

  constructor(private readonly nodes: Nodes) {
    this.settings = new QueueSettings(nodes);
  }

  /** Returns the job's ID. */
  async add(queue: string, body: Buffer | string, options = NO_OPTIONS): Promise<string> {
    if (options !== NO_OPTIONS) {
      checkAddOptions(options);
    }
    word(queue, 'the queue');
    bytes(body, 'the body');
    // A job that needs no settings still waits for a lookup if an earlier job does.
    let settings = this.settings.awaitedByAdds(queue) ?? (extraLifeOf(options) > 0 ? this.settings.forAdd(queue) : undefined);
    if (settings instanceof Promise) {
      options = { ...options }; // the caller may change them meanwhile
      settings = await settings;
    }
    const words = ['ADDJOB', queue, body, ...(options === NO_OPTIONS ? USUAL_WORDS : wordsOf(options, ttlOf(settings)))];
    const limitMs = timeoutMsOf(options) + ANSWER_MS;
    const { followUp } = options;
    const policy = { repeat: isRepeatable(options) ? 'always' : 'never', patienceMs: ANSWER_MS } as const;
    try {
      return String(await failover(this.nodes, policy, (node) => node.send('add', queue, words, limitMs)));
    } catch (error) {
      if (followUp && lacksRoom(error)) {
        refusedFollowUps.add(error as Error);
      }
      throw error;
    }
  }
}
