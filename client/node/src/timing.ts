/** The times, in milliseconds, by which a worker treats its batches, and handlers that do not end. Only tests change them. */
export const timing = {
  /** After its time limit, until a handler is stuck. */
  stuckMs: 5000,
  /** Between two reminders of stuck handlers. */
  reminderMs: 60_000,
  /** For which a stopping worker waits for the handlers that it has cancelled. */
  cancelMs: 5000,
  /** The same after a SIGINT has ended the wait. */
  hurriedMs: 1000,
  /** For which it then waits for the broker to take the last reports. */
  lastReportsMs: 2000,
  /** For which it waits for calls of `onDead` when nothing else is left. */
  hooksMs: 5000,
  /** For which it waits for the rounds of its batches, before it gives those back. */
  roundsMs: 3000,
  /** Between two parks of all batches that a worker follows. */
  parkMs: 5000,
};
