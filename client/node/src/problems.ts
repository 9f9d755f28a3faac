// The contract's table of errors.

import { DisqoError, RefusedError, UnansweredError, UnreachableError } from './errors';

/** What an error means for its command. */
export type Problem =
  | 'final' // a repetition changes nothing
  | 'unsent' // it was not executed, and another node may take it
  | 'unanswered' // no reply came, so it may have been executed
  | 'busy' // the node is healthy, but cannot execute it now
  | 'uncertain' // the node is healthy, but does not know whether it was executed
  | 'full'; // the node lacks memory or disk space

const REPLIES: [RegExp, Problem][] = [
  [/^(LEAVING|LOADING|ERR max number of clients)\b/, 'unsent'],
  [/^(TRYAGAIN|UNBLOCKED)\b/, 'busy'],
  [/^(OOM|MISCONF|NOREPL .*out of memory)\b/, 'full'],
  [/^(NOREPL|INCOMPLETE|ERR the leader has failed)\b/, 'uncertain'],
];

export function classify(error: unknown): Problem {
  if (error instanceof RefusedError) {
    return REPLIES.find(([pattern]) => pattern.test(error.message))?.[1] ?? 'final';
  }
  if (error instanceof UnreachableError) {
    return 'unsent';
  }
  return error instanceof UnansweredError ? 'unanswered' : 'final';
}

/** Reports whether a node closes the connection after this reply. After any other LEAVING, it keeps it. */
export function announcesStop(reply: unknown): boolean {
  return reply instanceof RefusedError && reply.code === 'LEAVING' && reply.message.includes('This node is stopping');
}

export function hasCode(error: unknown, ...codes: string[]): boolean {
  return error instanceof DisqoError && codes.includes(error.code);
}

/** Reports whether a queue or the cluster takes no jobs now. That includes a job whose copies the other nodes have refused. */
export function lacksRoom(error: unknown): boolean {
  const lacksCopies = hasCode(error, 'NOREPL') && (error as Error).message.includes('memory');
  return lacksCopies || hasCode(error, 'PAUSED', 'MAXLEN', 'OOM', 'MISCONF');
}

/** Returns the error for a command that may have been executed before it failed with `error`. */
export function inDoubt(error: DisqoError): UnansweredError {
  if (error instanceof UnansweredError) {
    return error;
  }
  return new UnansweredError(error.code, `the command may have been executed: ${error.message}`, { cause: error });
}

export function closedError(): DisqoError {
  return new DisqoError('CLOSED', 'the client is closed');
}
