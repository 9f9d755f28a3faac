import type { Delivery } from './delivery';
import { RefusedError } from './errors';
import { failover } from './failover';
import type { Node } from './node';
import type { Nodes } from './nodes';
import { hasCode } from './problems';
import type { Reply } from './resp';
import { cut } from './text';
import { ANSWER_MS, FIRST_PAUSE_MS, now } from './time';

const FIRST_RENEWAL_MS = 300; // RETRY is at least a second
const USUAL_LEASE_MS = 300_000; // what the broker gives if the producer says nothing
const RENEWALS = 3; // in the time of one lease
const LONGEST_GAP_MS = 5000; // only a renewal finds out that the job is cancelled
const SECOND_MS = 1000;
const PROGRESS_MAX = 512; // bytes

/** Keeps a job from other workers while its handler runs, and carries the handler's progress. One renewal runs at a time. */
export class Lease {
  /** When another worker may get the job. It is a guess until the first renewal. */
  until: number;

  private lengthMs?: number; // as the broker has said
  private pauseMs = 0; // after the last error
  private timer?: NodeJS.Timeout; // of the next renewal
  private dueAt = 0; // of the next renewal, unless a new text brings it forward
  private renewedAt: number; // when the last renewal began
  private renewal?: Promise<void>;
  private saving?: Promise<unknown>; // the end of the save under way
  private stopped = false;

  private progress?: string;
  private progressChanged = false; // since the last renewal began

  constructor(private readonly nodes: Nodes, private readonly job: Delivery, private readonly onLost: () => void) {
    this.until = job.receivedAt + USUAL_LEASE_MS;
    this.renewedAt = job.receivedAt;
    if (job.retries) {
      this.dueAt = job.receivedAt + FIRST_RENEWAL_MS;
      this.timer = setTimeout(() => this.begin(), FIRST_RENEWAL_MS);
    }
  }

  setProgress(text: string): void {
    const progress = cut(text, PROGRESS_MAX);
    if (progress === this.progress) {
      return;
    }
    const planned = this.progressChanged;
    this.progress = progress;
    this.progressChanged = true;
    if (!planned && this.timer) { // a renewal that is under way plans the next one itself
      this.plan(this.dueAt);
    }
  }

  /** Replaces the job's body, and reports whether the job is still this worker's. Only one call may be under way. */
  save(body: string): Promise<boolean> {
    const save = this.sendBody(body).finally(() => { this.saving = undefined; });
    this.saving = save.catch(() => undefined);
    return save;
  }

  /** Ends the renewals and saves. Await those under way before a report: a WORKING after a NACK would take the job out of its queue. */
  stop(): Promise<unknown> | undefined {
    this.stopped = true;
    clearTimeout(this.timer);
    this.timer = undefined;
    return this.saving ? Promise.all([this.renewal, this.saving]) : this.renewal;
  }

  private plan(dueAt: number): void {
    clearTimeout(this.timer);
    if (this.stopped) {
      return;
    }
    this.dueAt = dueAt;
    const at = this.progressChanged ? Math.min(dueAt, this.renewedAt + SECOND_MS) : dueAt;
    this.timer = setTimeout(() => this.begin(), Math.max(1, Math.round(at - now())));
  }

  private begin(): void {
    this.timer = undefined;
    this.renewedAt = now();
    this.progressChanged = false;
    // If the lease has run out already, the event loop was blocked, and the job may still be this worker's.
    const leftMs = this.until - this.renewedAt;
    const expiry = leftMs > 0 ? setTimeout(() => this.lose(), Math.min(leftMs, USUAL_LEASE_MS)) : undefined;
    this.renewal = this.renew().finally(() => {
      clearTimeout(expiry);
      this.renewal = undefined;
    });
  }

  private async renew(): Promise<void> {
    // A frozen node must leave time to ask another one. Before the first reply, the lease may be short.
    const mayBeShort = this.lengthMs === undefined && this.pauseMs === 0;
    const shareMs = (this.lengthMs ?? USUAL_LEASE_MS) / RENEWALS;
    const limitMs = mayBeShort ? SECOND_MS : Math.min(Math.max(shareMs, SECOND_MS), ANSWER_MS);
    try {
      const policy = { repeat: 'always', first: this.job.node } as const;
      const lengthMs = await failover(this.nodes, policy, (node) => this.renewAt(node, limitMs));
      if (lengthMs === 0) {
        this.lose();
        return;
      }
      this.pauseMs = 0;
      this.plan(now() + Math.min(lengthMs / RENEWALS, LONGEST_GAP_MS));
    } catch (error) {
      if (hasCode(error, 'NOJOB', 'CLOSED') || now() >= this.until) {
        this.lose();
        return;
      }
      this.pauseMs = Math.min(Math.max(FIRST_PAUSE_MS, 2 * this.pauseMs), shareMs, SECOND_MS);
      this.plan(Math.min(now() + this.pauseMs, this.until));
    }
  }

  /** Returns the length of the lease, or 0 if it is lost. Each renewal repeats the progress, because the broker loses it in a failover. */
  private async renewAt(node: Node, limitMs: number): Promise<number> {
    const askedAt = now();
    const option = this.progress === undefined ? [] : ['PROGRESS', this.progress];
    this.lengthMs = SECOND_MS * Number(await node.send('renew', this.job.queue, ['WORKING', this.job.name, ...option], limitMs));
    if (this.lengthMs > 0) {
      this.until = askedAt + this.lengthMs;
      this.job.node = node;
    }
    return this.lengthMs;
  }

  /** It tries another node only if the command was never sent, because a late copy would undo later saves. */
  private async sendBody(body: string): Promise<boolean> {
    const reply = await failover(this.nodes, { repeat: 'never', first: this.job.node }, (node) => this.sendBodyTo(node, body));
    const isLost = reply === 0 || hasCode(reply, 'NOJOB');
    if (isLost) {
      this.lose();
    } else if (reply instanceof RefusedError) {
      throw reply;
    }
    return !isLost;
  }

  /** It returns a refusal, which `failover` might take to the next node if it were thrown. */
  private async sendBodyTo(node: Node, body: string): Promise<Reply> {
    if (this.stopped) {
      return 0;
    }
    const askedAt = now();
    try {
      const seconds = Number(await node.send('save', this.job.queue, ['WORKING', this.job.name, 'BODY', body]));
      if (seconds > 0) {
        this.until = askedAt + SECOND_MS * seconds;
        this.job.node = node;
      }
      return seconds;
    } catch (error) {
      if (error instanceof RefusedError) {
        return error;
      }
      throw error;
    }
  }

  private lose(): void {
    if (!this.stopped) {
      void this.stop();
      this.onLost();
    }
  }
}
