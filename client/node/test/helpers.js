// Small tools that need no broker.
'use strict';

const { once } = require('node:events');
const http = require('node:http');
const path = require('node:path');
const { performance } = require('node:perf_hooks');
const { text } = require('node:stream/consumers');

const { until } = require('./broker');

const { timing } = require(path.join(path.dirname(require.resolve('disqo')), 'timing.js'));
const USUAL_TIMING = { ...timing };
const NEVER_MS = 3600000; // a test that waited for so long would fail

/** Returns a promise with the method `open`, which resolves it. */
function gate() {
  let open;
  return Object.assign(new Promise((resolve) => { open = () => resolve(); }), { open });
}

/** Returns a function that lets seconds pass on the package's clock. */
function skipping(t) {
  const real = performance.now.bind(performance);
  let skippedMs = 0;
  t.mock.method(performance, 'now', () => real() + skippedMs);
  return (seconds) => { skippedMs += 1000 * seconds; };
}

/** Changes times of src/timing.ts until the test ends. */
function setTiming(t, changes) {
  Object.assign(timing, changes);
  t.after(() => Object.assign(timing, USUAL_TIMING));
}

/** Returns a log that keeps its messages, each after the name of its level. */
function recorder() {
  const messages = [];
  const writer = (level) => (...values) => void messages.push(`${level} ${values.join(' + ')}`);
  const matching = (pattern) => messages.filter((message) => pattern.test(message));
  return {
    messages,
    matching,
    info: writer('info'),
    warn: writer('warn'),
    error: writer('error'),
    /** Waits for a message, and returns it. */
    gets: (pattern, count = 1) => until(`the log has ${pattern}`, () => matching(pattern)[count - 1]),
  };
}

async function get(port, url) {
  const [response] = await once(http.get({ host: '127.0.0.1', port, path: url, agent: false }), 'response');
  return { status: response.statusCode, type: response.headers['content-type'], body: await text(response) };
}

/** Serves a worker's monitor until the test ends. */
async function serve(t, worker) {
  const server = http.createServer(worker.monitor());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const { port } = server.address();
  return {
    get: (url) => get(port, url),
    async health() {
      const { status, body } = await get(port, '/healthz');
      return { status, ...JSON.parse(body) };
    },
    /** Returns the samples by their names and labels, without the prefix disqo_worker_. */
    async metrics() {
      const { body } = await get(port, '/metrics');
      return Object.fromEntries([...body.matchAll(/^disqo_worker_(.*) (\S+)$/gm)].map(([, name, value]) => [name, Number(value)]));
    },
  };
}

module.exports = { gate, get, NEVER_MS, recorder, serve, setTiming, skipping };
