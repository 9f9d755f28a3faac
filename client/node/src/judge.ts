import { UINT32_MAX } from './checks';
import type { Client } from './client';
import type { Delivery } from './delivery';
import { CancelledError, DisqoError } from './errors';
import { failover } from './failover';
import { Fields, fieldsOf, numberOf } from './fields';
import { labelOf, Log } from './log';
import { hasCode } from './problems';
import { isRefusedFollowUp } from './producer';
import { ttlOf } from './queue-settings';
import type { Report } from './reporter';
import type { Suspended } from './tasks/step-api';
import { waitsOf } from './tasks/step-state';
import { reasonOf, summaryOf } from './text';
import { now, pause, USUAL_TTL } from './time';
import { Bury, Fail, NotReady, Postpone, Retry } from './verdicts';

// These times are seconds.
const LONGEST_BACKOFF = 300; // a job without a back-off of its own waits for 0, 1, 2, 4 and so on
const NO_ROOM_DELAY = 5; // of a job whose follow-up was refused
const DEPLOY_TIME = 3600; // after a job was due, in which NotReady uses up no try
const UNKNOWN_WAIT = 10; // of NotReady, if SHOW does not say when the job was due
const RESULT_MAX = 1 << 20; // bytes

/** Decides what the broker is told about a job, and whether a job is a suspect. It asks the broker where that matters. */
export class Judge {
  private warnedOfShow = false;
  private requeues = 0; // by Postpone(0) and Retry(0), in the second that ends at requeuesUntil
  private requeuesUntil = 0;

  constructor(private readonly client: Client, private readonly log: Log, private readonly concurrency: number) {}

  /** One lost worker is common, as in a deployment. So it counts only if the next loss may be the job's last. */
  async isSuspect(job: Delivery): Promise<boolean> {
    if (job.crashes > 0 || job.expiries > 1) {
      return true;
    }
    const shown = await this.show(job);
    const maxTries = numberOf(shown ?? {}, 'max-tries');
    return !shown || (maxTries > 0 && maxTries <= job.tries + 1);
  }

  /** Throws if the broker cannot say. */
  async isLastTry(job: Delivery): Promise<boolean> {
    if (job.retries && job.maxTries === undefined && !await this.askAbout(job)) {
      throw new DisqoError('NOJOB', `no node knows ${labelOf(job)} any more`);
    }
    return hasNoTryLeft(job);
  }

  success(job: Delivery, result: Buffer | string | undefined): Report {
    if (result !== undefined && Buffer.byteLength(result) > RESULT_MAX) {
      this.log.error(`${labelOf(job)} is acknowledged without its result, which has more than ${RESULT_MAX} bytes`);
      return { verb: 'success' };
    }
    return { verb: 'success', result };
  }

  /** Returns the report for a handler that has thrown an error, or has returned because it was cancelled. */
  async unfinished(job: Delivery, error: unknown, cancellation: CancelledError | undefined): Promise<Report> {
    if (error instanceof Postpone && job.retries) {
      return this.postponement(job, error);
    }
    if (cancellation) {
      this.log.warn(`${labelOf(job)} is given back: ${cancellation.message}`);
      return { verb: 'NACK', free: true };
    }
    if (error instanceof Postpone) {
      return this.failure(job, 'a job with a retry of 0 cannot be postponed');
    }
    if (error instanceof Bury || error instanceof Fail || !job.retries) {
      return this.failure(job, error);
    }
    if (error instanceof Retry) {
      return this.retry(job, error);
    }
    if (isRefusedFollowUp(error)) {
      return this.untilRoom(job, error);
    }
    return error instanceof NotReady ? this.untilDeploy(job, error) : this.failure(job, error);
  }

  /** Returns the report for a task whose steps have ended the delivery. A short TTL is no deadline here. */
  suspension(job: Delivery, { message, ending }: Suspended): Report {
    if (!ending.planned) {
      this.log.warn(`${labelOf(job)} is given back: ${message}`);
    }
    if (ending.wakeAt === undefined) {
      return { verb: 'NACK', free: true };
    }
    const delay = Math.min(Math.max(0, Math.ceil((ending.wakeAt - Date.now()) / 1000)), UINT32_MAX - job.renewedTtl);
    return { verb: 'NACK', free: true, delay, ttl: delay + job.renewedTtl, place: ending.yield ? 'YIELD' : undefined };
  }

  async failure(job: Delivery, error: unknown): Promise<Report> {
    const reason = this.logFailure(job, error);
    if (error instanceof Bury || error instanceof Fail) {
      return { verb: error instanceof Bury ? 'BURY' : 'FAILED', reason };
    }
    if (job.tries === 0) {
      return { verb: 'NACK', reason };
    }
    const shown = await this.show(job);
    if (!shown) {
      await pause(1000); // a DELAY could cut the job's own back-off short
    }
    const needsDelay = shown && numberOf(shown, 'backoff-base') === 0;
    return { verb: 'NACK', reason, delay: needsDelay ? Math.min(2 ** (job.tries - 1), LONGEST_BACKOFF) : undefined };
  }

  /** Returns the reason. That of a Retry is its cause, by whose first line the broker groups the failures. */
  private logFailure(job: Delivery, error: unknown): string {
    const reason = reasonOf(error instanceof Retry ? error.cause ?? error : error);
    this.log.error(`${labelOf(job)} failed in try ${job.tries + 1}: ${reason}`);
    return reason;
  }

  private async retry(job: Delivery, again: Retry): Promise<Report> {
    if (again.seconds === 0 && this.mayRequeue()) {
      return { verb: 'NACK', reason: this.logFailure(job, again), delay: 0 };
    }
    const later = await this.later(job, again.seconds);
    if (hasNoTryLeft(job)) {
      return { verb: 'NACK', reason: this.logFailure(job, again) };
    }
    if (!later) {
      const cause = again.cause ?? again;
      return this.failure(job, new Bury(`the next try would be beyond its TTL: ${summaryOf(cause)}`, { cause } as ErrorOptions));
    }
    return { verb: 'NACK', reason: this.logFailure(job, again), ...later };
  }

  private async postponement(job: Delivery, postpone: Postpone): Promise<Report> {
    const report: Report = { verb: 'NACK', free: true };
    if (postpone.group || postpone.yield) {
      report.place = postpone.group ? 'GROUP' : 'YIELD';
    }
    if (postpone.seconds === 0 && !postpone.group && this.mayRequeue()) {
      return report;
    }
    const later = await this.later(job, postpone.seconds);
    return later ? { ...report, ...later } : this.failure(job, new Bury('postponed beyond its TTL'));
  }

  /** A job that would expire before it comes again gets a longer TTL. If its producer has set a deadline, the result is undefined instead. */
  private async later(job: Delivery, seconds: number): Promise<Pick<Report, 'delay' | 'ttl'> | undefined> {
    const delay = Math.max(1, Math.ceil(seconds));
    const shown = await this.show(job);
    const left = shown ? numberOf(shown, 'ttl') : job.ttl;
    const hasDeadline = job.ttl < USUAL_TTL;
    if (hasDeadline && shown && left <= delay) {
      return undefined;
    }
    if (!hasDeadline && left <= delay + numberOf(shown ?? {}, 'retry')) {
      return { delay, ttl: Math.min(delay + ttlOf(await this.client.producer.settings.of(job.queue)), UINT32_MAX) };
    }
    return { delay };
  }

  /** Each handler may put one job a second straight back. More often, the job would spin. */
  private mayRequeue(): boolean {
    if (now() >= this.requeuesUntil) {
      this.requeues = 0;
      this.requeuesUntil = now() + 1000;
    }
    return this.requeues++ < this.concurrency;
  }

  /** The job goes behind the others, which may free the room, unless its queue may be ORDERED. */
  private async untilRoom(job: Delivery, error: unknown): Promise<Report> {
    this.log.warn(`${labelOf(job)} is postponed, because its follow-up was refused: ${summaryOf(error)}`);
    const settings = await this.client.producer.settings.of(job.queue);
    return this.postponement(job, new Postpone(NO_ROOM_DELAY, { yield: settings !== undefined && !('ordered' in settings) }));
  }

  /** The job waits for as long as it has been due or awake, so its waits double. */
  private async untilDeploy(job: Delivery, error: NotReady): Promise<Report> {
    const ttl = job.ttl >= USUAL_TTL ? USUAL_TTL : undefined;
    const shown = await this.show(job);
    let waited = UNKNOWN_WAIT;
    if (shown) {
      const deliveredAt = numberOf(shown, 'delivered-at') || Date.now(); // by the broker's clock, if it has noted that
      const dueAt = numberOf(shown, 'ctime') / 1e9 + numberOf(shown, 'delay');
      waited = deliveredAt / 1e3 - Math.max(dueAt, waitsOf(job.body).until);
    }
    if (waited > DEPLOY_TIME) {
      return { ...await this.failure(job, error), ttl };
    }
    this.log.warn(`${labelOf(job)} is given back, because this worker cannot run it: ${summaryOf(error)}`);
    return { verb: 'NACK', free: true, reason: reasonOf(error), ttl, delay: Math.ceil(Math.min(Math.max(waited, 1), LONGEST_BACKOFF)) };
  }

  /** Works like `askAbout`, but returns undefined if there is no answer. */
  private show(job: Delivery): Promise<Fields | undefined> {
    return this.askAbout(job).catch(() => undefined);
  }

  /** Returns the fields of SHOW FULL, or undefined if no node has the job. It notes the job's MAXTRIES. LOCAL does not wait for other nodes. */
  private async askAbout(job: Delivery): Promise<Fields | undefined> {
    const policy = { repeat: 'lost', first: job.node } as const;
    try {
      const reply = await failover(this.client.nodes, policy, (node) => node.send('report', job.queue, ['SHOW', job.id, 'FULL', 'LOCAL']));
      // Behind a load balancer, the client cannot choose a node that has the job.
      const shown = reply === null ? await this.client.show(job.id) ?? undefined : fieldsOf(reply);
      if (shown) {
        job.maxTries = numberOf(shown, 'max-tries');
      }
      return shown;
    } catch (error) {
      if (hasCode(error, 'NOPERM') && !this.warnedOfShow) {
        this.warnedOfShow = true;
        this.log.warn('the user needs +show. Without it, a job that fails holds up its handler for a second, a postponed one can expire, ' +
          'and onDead misses failures on the last try');
      }
      throw error;
    }
  }
}

/** Reports whether the job is known to be on its last try. */
function hasNoTryLeft({ retries, maxTries = 0, tries }: Delivery): boolean {
  return !retries || (maxTries > 0 && tries + 1 >= maxTries);
}
