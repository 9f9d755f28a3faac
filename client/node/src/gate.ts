import type { Socket } from 'node:net';

import type { Connection } from './connection';
import { jitter, now } from './time';

const ATTEMPTS_MAX = 4; // at once, while the address is known to work
const FIRST_PAUSE_MS = 50; // after a failed attempt
const LONGEST_PAUSE_MS = 1000;
const SHORT_PAUSE_MS = 100; // a call without another address waits so long for the end of a pause

/** Decides when the connections to one address may connect, as "Connecting" in the client contract says. An attempt ends with the greeting. */
export class Gate {
  private readonly line = new Set<Connection>();
  private attempts = 0;
  private works = false; // so several attempts may run at once
  private failure?: Error; // of the last attempt
  private pauseMs = 0; // before its jitter
  private pauseEnd = 0;
  private timer?: NodeJS.Timeout; // for the end of the pause

  constructor(private readonly connect: () => Socket) {}

  /** Starts a new connection when it is its turn, or ends it with the error of an attempt. `isLast` says that its call has no other address. */
  admit(connection: Connection, isLast: boolean): void {
    if (this.pauseEnd - now() > (isLast ? SHORT_PAUSE_MS : 0)) {
      connection.abort(this.failure);
      return;
    }
    this.line.add(connection);
    void connection.closed.then((broke) => {
      this.line.delete(connection);
      this.works &&= !broke;
    });
    this.startAttempts();
  }

  private startAttempts(): void {
    const leftMs = this.pauseEnd - now();
    clearTimeout(this.timer);
    if (leftMs > 0) {
      this.timer = setTimeout(() => this.startAttempts(), leftMs).unref();
      return;
    }
    for (const connection of this.line) {
      if (this.attempts >= (this.works ? ATTEMPTS_MAX : 1)) {
        return;
      }
      this.line.delete(connection);
      this.attempts++;
      void connection.greeted.then((error) => this.endAttempt(connection, error));
      connection.start(this.connect);
    }
  }

  private endAttempt(connection: Connection, error?: Error): void {
    this.attempts--;
    if (!error) {
      this.works = true;
      this.pauseMs = 0;
      this.pauseEnd = 0;
      this.line.forEach((waiting) => waiting.renewPatience()); // a line that moves is no sign of a frozen node
    } else if (!connection.isUnwanted) {
      this.backOff(error);
    }
    this.startAttempts();
  }

  private backOff(error: Error): void {
    this.works = false;
    this.failure = error;
    if (this.pauseEnd <= now()) { // attempts that ran at once count as one
      const isDown = (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED';
      this.pauseMs = isDown ? FIRST_PAUSE_MS : Math.min(Math.max(2 * this.pauseMs, FIRST_PAUSE_MS), LONGEST_PAUSE_MS);
      this.pauseEnd = now() + jitter(this.pauseMs);
    }
    this.line.forEach((waiting) => waiting.abort(error));
    this.line.clear();
  }
}
