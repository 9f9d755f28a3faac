import type { Socket } from 'node:net';

import { DisqoError, RefusedError, UnansweredError, UnreachableError } from './errors';
import { announcesStop } from './problems';
import { Reader, Reply, Word, Writer } from './resp';
import { ANSWER_MS, now } from './time';

const CALLS_MAX = 1 << 20; // that wait for their replies
const IDLE_MAX_MS = 30_000; // so a client that is no longer used closes its connections, before a gateway forgets them
const STALE_MS = 100; // after this silence, a close by the other side may be waiting to be read
const BLOCKED_MS = 250; // if a timer is so late, the event loop was blocked

/** How a connection begins. No other command is sent before the greeting has succeeded. */
export interface Greeting {
  commands: Word[][];
  /** Returns for how long a call that comes now waits for the greeting at most. */
  patienceMs(): number;
  /** Gets the replies so far, including errors. It throws a DisqoError if the connection must not be used. */
  check(replies: Reply[]): void;
}

interface Call {
  resolve(reply: Reply): void;
  reject(error: unknown): void;
  limitMs: number;
  addsJob: boolean;
  next?: Call;
}

/**
 * One socket, on which the commands of one turn of the event loop share a write. Any failure closes it for good, and rejects each call
 * with an error that says whether its command was sent. It keeps the process alive only while a call waits.
 *
 * It takes calls before it has connected. If they give up, it still goes on, so that the next calls do not need another handshake.
 */
export class Connection {
  /** Resolves when the greeting has succeeded, or with the error that came first. */
  readonly greeted: Promise<Error | undefined>;
  /** Resolves when the connection has ended, with whether it broke or timed out. */
  readonly closed: Promise<boolean>;

  private state: 'waiting' | 'greeting' | 'ready' | 'closed' = 'waiting';
  private socket?: Socket; // unless it is waiting
  private failure?: unknown; // for the calls that come after its end
  private broke = false;
  private retired = false; // it closes after the last reply
  private stopping?: RefusedError; // with which the node has announced its stop
  private readonly writer = new Writer();
  private readonly reader = new Reader((reply) => this.receive(reply));
  private readonly greetingReplies: Reply[] = [];
  private endGreeting!: (error?: Error) => void;
  private endConnection!: (broke: boolean) => void;

  // The calls form a list, in which those that were sent come first.
  private first?: Call;
  private last?: Call;
  private sent = 0;
  private unsent = 0;
  private patienceMs = 0; // of the calls that wait for the greeting
  private patientSince = 0;

  private since = now(); // the last reply, or the write that ended a silence
  private usedAt = now(); // the last write or reply; unlike `since`, a blocked event loop does not move it
  private usedAtWall = Date.now(); // the same by the clock that goes on while a machine is suspended
  private timer?: NodeJS.Timeout;
  private timerAt = Infinity;
  private extended = false; // the present deadline, because of a blocked event loop

  constructor(private readonly address: string, private readonly greeting: Greeting) {
    this.greeted = new Promise((resolve) => { this.endGreeting = resolve; });
    this.closed = new Promise((resolve) => { this.endConnection = resolve; });
  }

  /** Begins to connect, unless it has ended. */
  start(connect: () => Socket): void {
    if (this.state !== 'waiting') {
      return;
    }
    try {
      this.socket = connect();
    } catch (error) { // for a wrong option of TLS
      this.abort(error);
      return;
    }
    const { socket, greeting } = this;
    this.state = 'greeting';
    this.since = now();
    this.timer?.unref();
    if (!this.first) {
      socket.unref();
    }
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.read(chunk));
    socket.on('error', (error: NodeJS.ErrnoException) => this.fail('CONNECTION', error.message || String(error.code), error));
    socket.on('end', () => this.fail('CONNECTION', 'the connection was closed'));
    socket.once('encrypted' in socket ? 'secureConnect' : 'connect', () => {
      const writer = new Writer();
      greeting.commands.forEach((words) => writer.add(words));
      this.write(writer);
    });
    this.watch();
  }

  /** Reports whether new commands may be sent. */
  get usable(): boolean {
    return this.state !== 'closed' && !this.retired && !this.mayBeForgotten();
  }

  /** Reports whether the greeting has succeeded, and the connection has not ended since. */
  get isReady(): boolean {
    return this.state === 'ready';
  }

  /** Reports whether the client has retired it. Its end then says nothing about the node. */
  get isUnwanted(): boolean {
    return this.retired && !this.broke;
  }

  /** Sends a command. Its time limit begins when the commands before it have been answered. One in the background keeps no process alive. */
  send(words: readonly Word[], limitMs: number, inBackground = false): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.state === 'closed') {
        throw this.failure;
      }
      if (this.sent + this.unsent >= CALLS_MAX) {
        throw new DisqoError('BACKLOG', `${CALLS_MAX} calls are waiting for ${this.address}: await some before you make more`);
      }
      this.writer.add(words);
      const call: Call = { resolve, reject, limitMs, addsJob: words[0] === 'ADDJOB', next: undefined };
      if (this.last) {
        this.last.next = call;
      } else {
        this.first = call;
      }
      this.last = call;
      if (!inBackground) {
        this.socket?.ref();
      }
      if (this.unsent++ > 0) {
        return;
      }
      if (this.state === 'ready') {
        this.planFlush();
      } else {
        this.patienceMs = Math.min(limitMs, this.greeting.patienceMs());
        this.renewPatience();
        this.watch();
      }
    });
  }

  /** Lets the calls begin their wait for the greeting anew. */
  renewPatience(): void {
    this.patientSince = now();
  }

  /** Rejects its calls with this error. The connection stays only if it is in the middle of connecting. */
  cancel(error: unknown): void {
    if (this.state !== 'greeting' || this.retired) {
      this.retired = true;
      this.abort(error);
      return;
    }
    this.rejectCalls(() => error);
    this.socket?.unref();
  }

  /** Closes the connection as soon as no call waits. */
  retire(): void {
    this.retired = true;
    if (!this.first) {
      this.abort(new UnreachableError('CONNECTION', `${this.address}: the connection was closed`));
    }
  }

  /** Closes the connection now, and rejects its calls with this error. */
  abort(error: unknown): void {
    this.close(() => error);
  }

  /** No timer fires while the process is frozen, so the clocks must say whether the connection has been silent for too long. */
  private mayBeForgotten(): boolean {
    if (this.unsent > 0 && this.state === 'ready') { // an earlier command of this turn has asked
      return false;
    }
    const limitMs = Math.max(IDLE_MAX_MS, this.first?.limitMs ?? 0);
    return now() - this.usedAt > limitMs || Date.now() - this.usedAtWall > limitMs;
  }

  private markUsed(): void {
    this.usedAt = now();
    this.usedAtWall = Date.now();
  }

  /** After a silence, the event loop first reads the socket once more. If that was closed, the commands are known not to have run. */
  private planFlush(): void {
    const mayBeClosed = this.sent === 0 && now() - this.since > STALE_MS;
    setImmediate(() => (mayBeClosed ? setImmediate(() => this.flush()) : this.flush()));
  }

  private flush(): void {
    if (this.state !== 'ready' || this.unsent === 0) {
      return;
    }
    if (this.sent === 0) {
      this.since = now();
    }
    this.sent += this.unsent;
    this.unsent = 0;
    this.write(this.writer);
    this.watch();
  }

  private write(writer: Writer): void {
    this.markUsed();
    this.socket?.cork();
    for (const part of writer.take()) {
      this.socket?.write(part);
    }
    this.socket?.uncork();
  }

  private read(chunk: Buffer): void {
    const awaited = this.sent;
    if (!this.mayBeForgotten()) { // otherwise the chunk has waited here through a freeze
      this.markUsed();
    }
    try {
      this.reader.feed(chunk);
    } catch (error) {
      this.fail('CONNECTION', (error as Error).message, error);
    }
    if (this.sent < awaited) {
      this.since = now();
      this.extended = false;
      this.watch();
    }
  }

  private receive(reply: Reply): void {
    if (this.state === 'greeting') {
      this.receiveGreeting(reply);
      return;
    }
    if (announcesStop(reply)) {
      this.retired = true;
      this.stopping = reply as RefusedError;
    }
    const call = this.first;
    if (!call || this.sent === 0) {
      this.fail('CONNECTION', `a reply came without a command: ${reply instanceof Error ? reply.message : typeof reply}`);
      return;
    }
    this.first = call.next;
    this.sent--;
    if (reply instanceof RefusedError) {
      call.reject(reply);
    } else {
      call.resolve(reply);
    }
    if (!this.first) {
      this.last = undefined;
      this.socket?.unref();
      if (this.retired) {
        this.retire();
      }
    }
  }

  private receiveGreeting(reply: Reply): void {
    this.greetingReplies.push(reply);
    try {
      this.greeting.check(this.greetingReplies);
    } catch (error) {
      this.abort(error);
      return;
    }
    if (this.greetingReplies.length === this.greeting.commands.length) {
      this.state = 'ready';
      this.since = now();
      this.endGreeting();
      setImmediate(() => this.flush()); // a LEAVING in the same chunk must find the commands unsent
    }
  }

  private deadline(): number {
    if (this.state !== 'ready') {
      return Math.min(this.first ? this.patientSince + this.patienceMs : Infinity, this.greetingDeadline());
    }
    return this.since + (this.first && this.sent > 0 ? this.first.limitMs : IDLE_MAX_MS);
  }

  private greetingDeadline(): number {
    return this.state === 'greeting' ? this.since + ANSWER_MS : Infinity;
  }

  /** Makes sure that the timer fires by the deadline. A timer that fires early sets itself again, which is cheaper than one for each call. */
  private watch(): void {
    const deadline = this.deadline();
    if (deadline < this.timerAt && this.state !== 'closed') {
      clearTimeout(this.timer);
      this.timerAt = deadline;
      // If the event loop was blocked, timers run before the replies that have arrived meanwhile are read.
      this.timer = setTimeout(() => setImmediate(() => this.expire(deadline)), Math.max(1, deadline - now()));
      if (this.socket) { // otherwise only the timer keeps the process alive for the calls
        this.timer.unref();
      }
    }
  }

  private expire(due: number): void {
    this.timerAt = Infinity;
    if (now() - due > BLOCKED_MS && !this.extended) { // this process may have held up the greeting or a long write
      this.extended = true;
      this.since = now();
      this.renewPatience();
    }
    const flushPlanned = this.state === 'ready' && this.sent === 0 && this.unsent > 0;
    if (this.deadline() <= due && !flushPlanned) {
      if (this.state === 'ready' || this.greetingDeadline() <= due) {
        this.fail('TIMEOUT', 'no reply came in time');
      } else {
        this.cancel(new UnreachableError('TIMEOUT', `${this.address}: no connection was made in time`));
      }
    }
    this.watch();
  }

  private fail(code: string, problem: string, cause?: unknown): void {
    if (this.state === 'closed') {
      return;
    }
    this.broke = true;
    const options = cause === undefined ? undefined : { cause };
    const unsent = new UnreachableError(code, `${this.address}: ${problem}`, options);
    const unanswered = new UnansweredError(code, `${this.address}: ${problem}, so the command may have been executed`, options);
    this.close((call, wasSent) => {
      if (!wasSent) {
        return unsent;
      }
      return call?.addsJob && this.stopping ? this.stopping : unanswered; // a node executes no ADDJOB after it has announced its stop
    });
  }

  private close(errorOf: (call: Call | undefined, wasSent: boolean) => unknown): void {
    if (this.state === 'closed') {
      return;
    }
    this.state = 'closed';
    clearTimeout(this.timer);
    this.socket?.destroy();
    this.failure = errorOf(undefined, false);
    this.endGreeting(this.failure as Error); // before the calls go on, so that they find the pause
    this.endConnection(this.broke);
    this.rejectCalls(errorOf);
  }

  private rejectCalls(errorOf: (call: Call, wasSent: boolean) => unknown): void {
    this.writer.take();
    for (let call = this.first; call; call = call.next) {
      call.reject(errorOf(call, this.sent-- > 0));
    }
    this.first = undefined;
    this.last = undefined;
    this.sent = 0;
    this.unsent = 0;
  }
}
