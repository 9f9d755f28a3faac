// The host of steps in a worker.

import type { Attempt } from '../attempt';
import type { Outcome } from '../client';
import { failover } from '../failover';
import { Fields, fieldsOf } from '../fields';
import { labelOf } from '../log';
import { classify, hasCode } from '../problems';
import { summaryOf } from '../text';
import { isOrdered } from './batch-run';
import { hasEnded, stateOf } from './states';
import type { ReportedSteps, Save, StepHost } from './step-host';

export class WorkerHost implements StepHost {
  private warnedOfMemory = false;

  constructor(private readonly attempt: Attempt) {}

  get retries(): boolean {
    return this.attempt.delivery.retries;
  }

  get cancellation(): string | undefined {
    return this.attempt.cancellation?.message;
  }

  get interrupted(): boolean {
    return this.attempt.interrupted;
  }

  get stopping(): boolean {
    return this.attempt.worker.stopping.aborted;
  }

  now(): number {
    return Date.now();
  }

  attach(steps: ReportedSteps): void {
    this.attempt.steps = steps;
  }

  async save(body: string): Promise<Save> {
    const { delivery, worker } = this.attempt;
    try {
      return { status: await this.attempt.save(body) ? 'saved' : 'lost' };
    } catch (error) {
      const problem = summaryOf(error);
      if (!hasCode(error, 'OOM')) {
        return { status: problem.includes('exceeds max-job-size') ? 'too large' : 'unconfirmed', problem };
      }
      if (!this.warnedOfMemory) {
        this.warnedOfMemory = true;
        worker.log.warn(`${labelOf(delivery)} goes on without saving its steps, so a crash would repeat them: ${problem}`);
      }
      return { status: 'skipped' };
    }
  }

  async orderedGroup(): Promise<string | undefined> {
    const { delivery, worker } = this.attempt;
    const settings = await worker.client.producer.settings.of(delivery.queue);
    return settings && !isOrdered(settings) ? undefined : String((await this.show(delivery.id)).group ?? '');
  }

  async outcomeOf(batch: string): Promise<Outcome | undefined> {
    let shown: Fields;
    try {
      shown = await this.show(batch);
    } catch (error) {
      if (classify(error) === 'final') {
        throw error;
      }
      return undefined;
    }
    const state = stateOf(shown);
    const isUnclear = shown.state === 'acked' && !shown.outcome; // another holder may still have the result
    if (!hasEnded(state) || isUnclear) {
      return undefined;
    }
    const reason = shown.reason ? String(shown.reason).split('\n', 1)[0] : null;
    return { status: state as Outcome['status'], result: Buffer.isBuffer(shown.result) ? shown.result : null, reason };
  }

  /** Returns no fields if the cluster does not have the job. Unlike `client.show`, it does not wait for a busy node. */
  private async show(id: string): Promise<Fields> {
    const { delivery, worker } = this.attempt;
    const words = ['SHOW', id, 'FULL', 'CLUSTER'];
    return fieldsOf(await failover(worker.client.nodes, { repeat: 'lost' }, (node) => node.send('other', delivery.queue, words)));
  }
}
