import type { ConnectionOptions } from 'node:tls';

import { AddOptions, checkScheduleOptions, extraLifeOf, ScheduleOptions, scheduleWordsOf } from './add-options';
import { abortSignal, bytes, Check, checkOptions, flag, must, seconds, text, word } from './checks';
import { parseAddress } from './dialer';
import { failover, REPEATABLE } from './failover';
import { Fields, fieldsOf } from './fields';
import * as keys from './keys';
import { guardedLog, Log, logger } from './log';
import { Nodes } from './nodes';
import { Producer } from './producer';
import { ttlOf } from './queue-settings';
import type { Reply } from './resp';
import { ANSWER_MS } from './time';
import { withUrl } from './url';
import { sendAlone, Waiting } from './waiting';

/** An empty string counts as not set. */
export interface ClientOptions {
  /** The nodes, login and TLS, as in "disqos://app:s3cret@10.0.0.1,10.0.0.2?ssl_ca_certs=ca.pem". The other options override their part of it. */
  url?: string;
  /** Some nodes of the cluster, as "host:port". The default is 127.0.0.1:7711. */
  addresses?: readonly string[];
  /** Leave it out if the broker has only `requirepass`. */
  username?: string;
  password?: string;
  /** true, or options of `tls.connect`, such as `ca`. */
  tls?: boolean | ConnectionOptions;
  /** false restricts the client to `addresses`. Use it if the nodes' own addresses cannot be reached. */
  discover?: boolean;
  /** true makes the client prefer the nodes in a random order of its own, so that many clients load a cluster evenly. */
  spread?: boolean;
  /** The name of the connections, which the broker shows as a job's worker. The default is host:pid:program. */
  name?: string;
  /** The default is `console`. */
  log?: Log;
}

export interface WaitOptions {
  /** Ends the wait, which then rejects with the signal's reason. */
  signal?: AbortSignal;
  /** After so many seconds, the wait rejects with the code TIMEOUT. The default is no limit. */
  timeout?: number;
}

/** How a job has ended. */
export interface Outcome {
  /** A job is gone if it was deleted, or if no node knows it any more. */
  status: 'done' | 'dead' | 'gone';
  /** What the handler of a job that is done has given to `setResult`. */
  result: Buffer | null;
  /** The first line of the reason why a job is dead. */
  reason: string | null;
}

const CHECKS: Record<keyof ClientOptions, Check> = {
  url: text,
  addresses: must('an array of strings', (value) => Array.isArray(value) && value.every((item) => typeof item === 'string')),
  username: text,
  password: text,
  tls: must('true, false or an object', (value) => typeof value === 'boolean' || (typeof value === 'object' && value !== null)),
  discover: flag,
  spread: flag,
  name: text,
  log: logger,
};
const WAIT_CHECKS: Record<keyof WaitOptions, Check> = { signal: abortSignal, timeout: seconds(0.001) };
const commandWord = must('a string, Buffer, number or bigint', (value) =>
  ['string', 'number', 'bigint'].includes(typeof value) || value instanceof Uint8Array);

const BLOCKING = /^(GETJOB|WAITJOB|B[LRZ](M?POP|MOVE)\w*)$/;
const STATEFUL = /^(AUTH|RESET|QUIT|MULTI|WATCH|MONITOR|[PS]?(UN)?SUBSCRIBE|HELLO .+|CLIENT REPLY)$/; // they would change a shared connection

/**
 * Speaks to the nodes of a cluster. It connects when it is first used, and keeps the process alive only while a call is under way.
 * All times are seconds.
 */
export class Client {
  /** @internal */
  readonly log: Required<Log>;
  /** @internal */
  readonly nodes: Nodes;
  /** @internal */
  readonly producer: Producer;
  private readonly waiting: Waiting;

  constructor(options: ClientOptions = {}) {
    checkOptions(options, CHECKS);
    const settings = withUrl(options);
    const addresses = settings.addresses.map(parseAddress);
    this.log = guardedLog(options.log ?? console);
    this.nodes = new Nodes(addresses, settings, { discovers: settings.discover ?? true, spreads: settings.spread ?? false }, this.log);
    this.producer = new Producer(this.nodes);
    this.waiting = new Waiting(this.nodes);
  }

  /** Returns a client for the URL in the environment variable DISQO_URL. If that is unset or empty, the broker is at 127.0.0.1:7711. */
  static fromEnv(options: Omit<ClientOptions, 'url'> = {}): Client {
    checkOptions(options, { ...CHECKS, url: must('left out, because fromEnv reads DISQO_URL', () => false) });
    return new Client({ ...options, url: process.env.DISQO_URL });
  }

  /**
   * Adds a job and returns its ID. After an UnansweredError, the job may have been added. Calls of one tick for one queue share a write,
   * and keep their order unless one has to be repeated. Do not change a Buffer until the call has ended.
   */
  add(queue: string, body: Buffer | string, options?: AddOptions): Promise<string> {
    return this.producer.add(queue, body, options);
  }

  /** Waits until a job has ended, also through outages. Add the job with `keep`: otherwise it is gone if it ends before the wait begins. */
  async wait(id: string, options: WaitOptions = {}): Promise<Outcome> {
    word(id, 'the ID');
    checkOptions(options, WAIT_CHECKS);
    return this.waiting.wait(id, options.signal, options.timeout);
  }

  /**
   * @internal Returns the status of jobs that have ended. It does not wait for the others, and stops when it has met about 50 of them. So
   * give the IDs in the order in which the jobs are likely to end, and ask again for those that remain.
   */
  outcomes(ids: readonly string[]): Promise<Map<string, Outcome['status']>> {
    return this.waiting.outcomes(ids);
  }

  /** Returns the ID of the unfinished job that has this key of `unique`, or null. A dead job counts as unfinished. */
  async find(queue: string, key: string): Promise<string | null> {
    word(queue, 'the queue');
    word(key, 'the key');
    return keys.find(this.nodes, queue, key);
  }

  /** Deletes an unfinished job, and reports whether there was one. If the job runs, its signal aborts within about five seconds. */
  async cancel(id: string): Promise<boolean> {
    word(id, 'the ID');
    return keys.cancel(this.nodes, [id]);
  }

  /** Works like `cancel` for the unfinished jobs that have this key. */
  async cancelKey(queue: string, key: string): Promise<boolean> {
    word(queue, 'the queue');
    word(key, 'the key');
    return keys.cancelKey(this.nodes, queue, key);
  }

  /** Returns the text that the handler of a running job has given to `job.progress`, or null. */
  async progress(id: string): Promise<string | null> {
    const { progress } = await this.show(id) ?? {};
    return progress ? String(progress) : null;
  }

  /** Returns the fields of SHOW FULL by their names, or null if no node has the job. `body` and `result` are Buffers, other texts strings. */
  async show(id: string): Promise<Record<string, Reply | undefined> | null> {
    word(id, 'the ID');
    const shown = await this.showAny(id);
    return shown?.state === 'acked' ? null : shown; // it has ended, but stays while a holder is down
  }

  /** @internal Works like `show`, but also for a job whose holders are being told of its end. */
  async showAny(id: string): Promise<Fields | null> {
    text(id, 'the ID'); // an empty one, as from a URL without it, gets BADID like other damage
    const reply = await this.execute('SHOW', id, 'FULL', 'CLUSTER');
    return reply === null ? null : fieldsOf(reply);
  }

  /**
   * Lets the cluster add a job at certain times. `when` is a cron expression, "@daily" and the like, or "@every 90s". A schedule with the
   * same name is replaced, so a program can set its schedules each time it starts.
   */
  async schedule(name: string, when: string, queue: string, body: Buffer | string, options: ScheduleOptions = {}): Promise<void> {
    word(name, 'the name');
    word(when, 'when');
    word(queue, 'the queue');
    bytes(body, 'the body');
    checkScheduleOptions(options);
    const settings = extraLifeOf(options) > 0 ? await this.producer.settings.of(queue) : undefined;
    await this.execute('SCHEDULE', name, when, queue, body, ...scheduleWordsOf(options, ttlOf(settings)));
  }

  /** Deletes a schedule, and reports whether there was one. */
  async unschedule(name: string): Promise<boolean> {
    word(name, 'the name');
    return await this.execute('UNSCHEDULE', name) !== 0;
  }

  /**
   * Runs a command at one of the nodes, which has five seconds to reply. If the reply is lost, the next node is asked, so any command but
   * ADDJOB may run twice. Commands that change the state of a connection, such as MULTI and SUBSCRIBE, are refused.
   */
  async execute(...words: (string | Buffer | number | bigint)[]): Promise<Reply> {
    bytes(words[0], 'the command');
    words.forEach((value) => commandWord(value, 'each word of a command'));
    const name = String(words[0]).toUpperCase();
    const hasSubcommand = (name === 'HELLO' || name === 'CLIENT') && words.length > 1;
    if (STATEFUL.test(hasSubcommand ? `${name} ${String(words[1]).toUpperCase()}` : name)) {
      throw new TypeError(`${name} would change a connection that other calls share`);
    }
    const policy = name === 'ADDJOB' ? { ...REPEATABLE, repeat: 'never' as const } : REPEATABLE;
    if (BLOCKING.test(name)) {
      const [reply] = await failover(this.nodes, policy, (node) => sendAlone(node, [words], ANSWER_MS));
      return reply;
    }
    return failover(this.nodes, policy, (node) => node.send('other', '', words));
  }

  /** Waits for the replies to the commands under way, and closes all connections. Waits and later calls reject with the code CLOSED. */
  close(): Promise<void> {
    this.waiting.close();
    return this.nodes.close();
  }
}
