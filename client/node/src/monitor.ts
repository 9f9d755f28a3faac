import { Handlers, nameOf } from './handlers';
import type { Metrics } from './metrics';

/** A request handler for `http.createServer` or Express. Its parameters list only what it uses, so the types of both fit. */
export type Monitor = (
  request: { url?: string; originalUrl?: string },
  response: { statusCode: number; setHeader(name: string, value: string): unknown; end(body: string): unknown },
) => void;

/** @internal Serves a worker's probe and metrics. It never asks the broker: restarting workers does not end an outage. */
export function monitorOf(handlers: Handlers, metrics: Metrics, isRunning: () => boolean): Monitor {
  return (request, response) => {
    function answer(status: number, type: string, body: string): void {
      response.statusCode = status;
      response.setHeader('Content-Type', type);
      response.setHeader('Cache-Control', 'no-store');
      response.end(body);
    }
    const [path] = (request.originalUrl ?? request.url ?? '').split('?', 1); // Express removes the mount path from `url`
    if (path.endsWith('/healthz')) {
      const error = problemOf(handlers, isRunning());
      const health = { healthy: !error, handlers: handlers.count, busy: handlers.busy.size, stuck: [...handlers.stuck].map(nameOf), error };
      answer(error ? 503 : 200, 'application/json', `${JSON.stringify(health)}\n`);
    } else if (path.endsWith('/metrics')) {
      answer(200, 'text/plain; version=0.0.4; charset=utf-8', metrics.text(handlers));
    } else {
      answer(404, 'text/plain; charset=utf-8', 'not found: ask for /healthz or /metrics\n');
    }
  };
}

function problemOf(handlers: Handlers, isRunning: boolean): string | undefined {
  if (!isRunning) {
    return 'the worker is not running';
  }
  return handlers.allStuck ? 'all handlers are stuck' : undefined;
}
