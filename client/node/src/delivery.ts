import { listOf } from './fields';
import type { Hold } from './hold';
import type { Node } from './node';
import type { Reply } from './resp';
import { now } from './time';

/** A job as GETJOB has delivered it. */
export class Delivery {
  readonly queue: string;
  readonly id: string;
  readonly body: Buffer;
  readonly token: bigint;
  readonly tries: number;
  readonly kicks: number;
  /** Leases that ran out. */
  readonly expiries: number;
  /** Connections that closed while they held the job. */
  readonly crashes: number;
  readonly receivedAt = now();
  /** The task that the body names, once an app has read it. */
  task?: string;
  /** Whether that app knows the task. Other names stay out of the metrics, because anybody can send new ones. */
  registered = false;
  /** The job's MAXTRIES, or 0 without one, once SHOW has said it. */
  maxTries?: number;

  /**
   * @param row The queue, ID and body, then the names and values of nacks, additional-deliveries, token, tries, kicks and perhaps crashes.
   * @param node The node to ask first about the job: the one that delivered it, or that has last renewed its lease.
   */
  constructor(row: Reply, public node: Node, private hold?: Hold) {
    const fields = listOf(row);
    this.queue = String(fields[0]);
    this.id = String(fields[1]);
    this.body = fields[2] as Buffer;
    this.token = BigInt(fields[8] as number | bigint);
    this.tries = Number(fields[10]);
    this.kicks = Number(fields[12]);
    this.expiries = Math.max(0, this.tries - Number(fields[4]));
    this.crashes = Number(fields[14] ?? 0);
  }

  /** How commands name this delivery. */
  get name(): string {
    return `${this.id}:${this.token}`;
  }

  /** Whether the job comes again if it is not acknowledged, which it does unless it has RETRY 0. */
  get retries(): boolean {
    return this.tag % 2 === 1;
  }

  /** The seconds of TTL with which the job was added, to within two minutes. An ID can say at most 45 days. */
  get ttl(): number {
    return (this.tag & ~1) * 60;
  }

  /** The seconds for which the job lives after KICKJOB, and so after a sleep. */
  get renewedTtl(): number {
    return Math.max(1, this.tag) * 60;
  }

  /** Lets go of the connection that holds the job. Only the first call counts. */
  release(): void {
    this.hold?.release();
    this.hold = undefined;
  }

  /** The end of the ID: the TTL in minutes, made odd if the job has a RETRY, and even if not. */
  private get tag(): number {
    return parseInt(this.id.slice(-4), 16);
  }
}
