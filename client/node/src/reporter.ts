import type { Delivery } from './delivery';
import { failover } from './failover';
import { labelOf, Log } from './log';
import type { Nodes } from './nodes';
import { classify, hasCode } from './problems';
import type { Reply, Word } from './resp';
import { summaryOf } from './text';
import { ANSWER_MS, FIRST_PAUSE_MS, now, pause, within } from './time';

const HANDLER_WAIT_MS = 2000; // for which a report that must be repeated holds up its handler
const LONGEST_PAUSE_MS = 1000; // after an outage, other workers soon get the job
const BACKLOG_MAX = 1000; // reports that are repeated in the background; more hold up their handlers

/** What the broker is told about a job. */
export interface Report {
  verb: 'success' | 'FAILED' | 'BURY' | 'NACK';
  result?: Buffer | string;
  reason?: string;
  /** Is called when a node has taken the report, unless the job was cancelled or another worker may have it. */
  onAccepted?: () => void;
  /** The rest is for NACK. Times are whole seconds. */
  free?: boolean;
  delay?: number;
  place?: 'GROUP' | 'YIELD';
  ttl?: number;
  body?: Buffer | string;
  /** Returns the report to send if the broker refuses the body. Without it, the same report goes without the body. */
  instead?: (refusal: string) => Promise<Report>;
}

const BLANK: Omit<Report, 'verb'> = {
  onAccepted: undefined, free: undefined, delay: undefined, place: undefined, ttl: undefined, body: undefined, instead: undefined,
};

/** Delivers the reports of a worker. */
export class Reporter {
  private readonly backlog = new Set<Promise<void>>();
  private readonly succeeded = new Set<string>();

  /** @param graceOver After it has aborted, each report is tried only once. */
  constructor(private readonly nodes: Nodes, private readonly log: Log, private readonly graceOver: AbortSignal) {}

  /** Reports whether a job has succeeded here, and the broker may not know that yet. */
  hasSucceeded(job: Delivery): boolean {
    return this.succeeded.has(job.id);
  }

  /**
   * Sends a report, and releases the job. If no node takes the report, it is repeated in the background. It never rejects.
   *
   * @param sent The reply of the job's node, if the report is already on its way there.
   */
  async report(job: Delivery, report: Report, leaseUntil: number, sent?: Promise<Reply>): Promise<void> {
    const isSuccess = report.verb === 'success';
    if (isSuccess) {
      this.succeeded.add(job.id);
    }
    const error = await this.send(job, report, sent);
    if (!error) {
      this.succeeded.delete(job.id);
      job.release();
      return;
    }
    const until = isSuccess || report.body !== undefined ? Infinity : leaseUntil;
    const repeating: Promise<void> = this.repeat(job, report, error, until).then(() => {
      job.release();
      this.backlog.delete(repeating);
      this.forgetLater(job.id);
    });
    this.backlog.add(repeating);
    await (this.backlog.size > BACKLOG_MAX ? repeating : within(HANDLER_WAIT_MS, repeating));
  }

  /** Waits for the reports in the background. */
  async drain(): Promise<void> {
    await Promise.all(this.backlog);
  }

  /** A delivery may still be on its way. The timer is made here, where it keeps neither the job nor its report in memory. */
  private forgetLater(id: string): void {
    setTimeout(() => this.succeeded.delete(id), ANSWER_MS).unref();
  }

  private async repeat(job: Delivery, report: Report, error: unknown, until: number): Promise<void> {
    for (let pauseMs = FIRST_PAUSE_MS; error; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
      await pause(pauseMs, this.graceOver);
      if (this.graceOver.aborted || now() > until) {
        this.logUnheard(job, error);
        return;
      }
      error = await this.send(job, report);
    }
  }

  /** Tries each node once. It returns an error only if a repetition may help. */
  private async send(job: Delivery, report: Report, sent?: Promise<Reply>): Promise<unknown> {
    try {
      const policy = { repeat: 'always', first: job.node } as const;
      const changed = await failover(this.nodes, policy, (node) => {
        const reply = sent ?? node.send('report', job.queue, wordsOf(job, report));
        sent = undefined;
        return reply;
      });
      if (changed !== 0 || !job.retries) { // NACK and BURY always return 0 for a job with RETRY 0
        report.onAccepted?.();
      } else {
        this.log.warn(`${labelOf(job)} was cancelled, or another worker may have it by now`);
      }
    } catch (error) {
      if (await this.simplify(job, report, error)) {
        return this.send(job, report);
      }
      if (classify(error) !== 'final') {
        return error;
      }
      this.logUnheard(job, error);
    }
    return undefined;
  }

  /** Removes the part of a report that a node may have refused, and reports whether there was one. */
  private async simplify(job: Delivery, report: Report, error: unknown): Promise<boolean> {
    const problem = classify(error);
    if ((problem !== 'final' && problem !== 'full') || hasCode(error, 'CLOSED')) {
      return false;
    }
    const refusal = summaryOf(error);
    if (report.result !== undefined) {
      this.log.error(`${labelOf(job)} is acknowledged without its result: ${refusal}`);
      report.result = undefined;
    } else if (report.place === 'GROUP' && refusal.includes('leave out GROUP')) {
      this.log.error(`${labelOf(job)} is postponed without its group: ${refusal}`);
      report.place = undefined;
    } else if (report.instead) {
      Object.assign(report, BLANK, await report.instead(refusal));
    } else if (report.body !== undefined) {
      this.log.error(`${labelOf(job)} is given back without its new body: ${refusal}`);
      report.body = undefined;
    } else if (report.ttl !== undefined) {
      this.log.error(`${labelOf(job)} is given back without a longer TTL: ${refusal}`);
      report.ttl = undefined;
    } else {
      return false;
    }
    return true;
  }

  private logUnheard(job: Delivery, error: unknown): void {
    this.log.error(`the broker did not hear how ${labelOf(job)} ended, so it comes again: ${summaryOf(error)}`);
  }
}

/** Returns the command for a report. Only a success goes without the token, so it counts however late it is. */
export function wordsOf(job: Delivery, report: Report): Word[] {
  if (report.verb === 'success') {
    return report.result === undefined ? ['ACKJOB', job.id] : ['ACKJOB', job.id, 'RESULT', report.result];
  }
  if (report.verb === 'FAILED') {
    return ['ACKJOB', job.name, 'FAILED', report.reason ?? ''];
  }
  const options: [string, Word | undefined][] = [['DELAY', report.delay], ['TTL', report.ttl], ['REASON', report.reason], ['BODY', report.body]];
  const flags = [report.free ? 'FREE' : undefined, report.place].filter((flag) => flag !== undefined);
  return [report.verb, job.name, ...options.filter(([, value]) => value !== undefined).flat(), ...flags] as Word[];
}
