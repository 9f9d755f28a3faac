import { now, pause } from './time';

const SIGNALS = ['SIGTERM', 'SIGINT'] as const;
const ECHO_MS = 50; // npm forwards the terminal's SIGINT, so one Ctrl-C arrives twice

type Listener = (signal: NodeJS.Signals) => void;

/** All workers share one listener for each signal, because Node.js warns of more than ten. */
const listeners = new Set<Listener>();

function tellAll(signal: NodeJS.Signals): void {
  listeners.forEach((listener) => listener(signal));
}

/**
 * Calls `listener` at SIGTERM and SIGINT, but not for an echo of the first signal. After the result has been called and has resolved,
 * these signals end the process again, unless something else listens.
 */
export function onSignals(listener: Listener): () => Promise<void> {
  let echoesUntil: number | undefined;
  const withoutEchoes: Listener = (signal) => {
    if (echoesUntil === undefined || now() >= echoesUntil) {
      listener(signal);
      echoesUntil ??= now() + ECHO_MS;
    }
  };
  if (listeners.size === 0) {
    // If the application's own listener came first and called `stop`, the first Ctrl-C would look like a second one.
    SIGNALS.forEach((signal) => process.prependListener(signal, tellAll));
  }
  listeners.add(withoutEchoes);
  return async () => {
    if (echoesUntil !== undefined && now() < echoesUntil) {
      await pause(echoesUntil - now()); // an echo would kill the process while it cleans up
    }
    listeners.delete(withoutEchoes);
    if (listeners.size === 0) {
      SIGNALS.forEach((signal) => process.off(signal, tellAll));
    }
  };
}
