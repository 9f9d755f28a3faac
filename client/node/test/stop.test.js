// A stop ends, whatever the handlers, hooks and brokers do.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { test } = require('node:test');

const { Bury, Client, Worker } = require('disqo');
const { quiet, startBroker, until } = require('./broker');
const { gate, NEVER_MS, recorder, serve, setTiming } = require('./helpers');
const { startProxy } = require('./proxy');

/** Starts a broker, and a worker behind a proxy. It returns when the handler has begun its only job. */
async function startBusy(t, handler, options, jobOptions) {
  const broker = await startBroker(t);
  const proxy = await startProxy(t, broker.address);
  const log = recorder();
  const id = await broker.client.add('q', 'x', { keep: 60, ...jobOptions });
  const started = gate();
  const worker = broker.work((job) => {
    started.open();
    return handler(job);
  }, { through: proxy.client, log, logOutcomes: true, ...options });
  await started;
  async function stateAndTries() {
    const { state, tries } = await broker.client.show(id);
    return [state, tries];
  }
  return { ...broker, id, log, proxy, stateAndTries, worker };
}

test('a stop says what it waits for, and lets it finish', async (t) => {
  const end = gate();
  const { id, log, stateAndTries, worker } = await startBusy(t, () => end, { stopTime: 3600 });
  const monitor = await serve(t, worker);
  const stopped = worker.stop();
  assert.deepEqual(log.messages, [`warn disqo: the worker stops, and waits up to 3600 s for 1 running job: q (${id}); press Ctrl-C to stop now`]);
  assert.equal((await monitor.health()).status, 200);
  end.open();
  await stopped;
  assert.deepEqual(await stateAndTries(), ['finished', 0]);
  assert.deepEqual(await monitor.health(), { status: 503, healthy: false, handlers: 1, busy: 0, stuck: [], error: 'the worker is not running' });
});

test('after the stop time, a handler is cancelled and its job keeps its try', async (t) => {
  setTiming(t, { cancelMs: NEVER_MS });
  let code;
  const { stateAndTries, worker } = await startBusy(t, async ({ signal }) => {
    await once(signal, 'abort');
    code = signal.reason.code;
  });
  await worker.stop();
  assert.deepEqual([code, await stateAndTries()], ['STOPPED', ['queued', 0]]);
});

for (const succeeds of [false, true]) {
  test(`the job of a handler that ignores the stop goes back, and ${succeeds ? 'a later success counts' : 'a later error does not count'}`, async (t) => {
    setTiming(t, { cancelMs: 1, lastReportsMs: NEVER_MS });
    const end = gate();
    const done = gate();
    const { log, proxy, stateAndTries, worker } = await startBusy(t, () => end.then(() => assert.ok(succeeds)), { held: true, done: done.open });
    await worker.stop();
    assert.deepEqual(await stateAndTries(), ['queued', 0]);
    assert.match(proxy.lines(/^(WORKING|NACK) /).pop(), /^NACK \S+:\d+ FREE$/);
    end.open();
    await done;
    assert.deepEqual(await stateAndTries(), [succeeds ? 'finished' : 'queued', 0]);
    assert.equal(proxy.lines(/^NACK /).length, 1);
    assert.match(log.matching(/^info/).join('\n'), /^.*: interrupted after \S+ s$/);
  });
}

for (const stuckBefore of [true, false]) {
  test(`a stop does not wait for a handler that ${stuckBefore ? 'is' : 'becomes'} stuck`, async (t) => {
    setTiming(t, { stuckMs: 1, cancelMs: NEVER_MS });
    let running;
    const { log, proxy, stateAndTries, worker } = await startBusy(t, (job) => {
      running = job;
      return gate();
    }, { stopTime: 3600 });
    running.limitTime(0.001);
    if (stuckBefore) {
      await log.gets(/is stuck/);
    }
    await worker.stop();
    const [state, tries] = await stateAndTries();
    assert.match(state, /^(delayed|queued)$/); // its back-off may be over
    assert.deepEqual([tries, proxy.lines(/^NACK /).length], [1, 1]);
    assert.equal(log.matching(/waits up to/).length, stuckBefore ? 0 : 1);
  });
}

test('a stop ends although the broker answers nothing', async (t) => {
  setTiming(t, { cancelMs: 1, lastReportsMs: 1 });
  const { log, proxy, worker } = await startBusy(t, gate, { concurrency: 2 });
  proxy.rule = gate;
  await worker.stop();
  assert.equal(log.matching(/without waiting any longer/).length, 1);
  assert.deepEqual(log.matching(/did not hear/), []); // it has not waited for that command's own deadline
});

test('a stop repeats a report until the broker takes it', async (t) => {
  const end = gate();
  const { proxy, stateAndTries, worker } = await startBusy(t, () => end, { stopTime: 3600 });
  proxy.rule = (line) => line.startsWith('ACKJOB') && proxy.lines(/^ACKJOB /).length < 3 && 'TRYAGAIN later';
  const stopped = worker.stop();
  end.open();
  await stopped;
  assert.deepEqual(await stateAndTries(), ['finished', 0]);
});

test('a stop waits for onDead', async (t) => {
  setTiming(t, { hooksMs: NEVER_MS });
  const end = gate();
  let heard;
  const onDead = async (job) => { heard = (await client.show(job.id)).state; };
  const { client, worker } = await startBusy(t, () => end.then(assert.fail), { stopTime: 3600, onDead }, { maxTries: 1 });
  const stopped = worker.stop();
  end.open();
  await stopped;
  assert.equal(heard, 'dead');
});

test('a stop ends although hooks hang', async (t) => {
  setTiming(t, { hooksMs: 1 });
  const { log, worker } = await startBusy(t, () => Promise.reject(new Bury('no')), { stopTime: 3600, done: gate, onDead: gate });
  await worker.stop();
  assert.equal(log.matching(/without waiting for its function onDead/).length, 1);
});

test('a job with RETRY 0 that arrives during a stop still runs', async (t) => {
  const { address, client, work } = await startBroker(t);
  const proxy = await startProxy(t, address);
  const fetch = gate();
  proxy.rule = (line) => line.startsWith('GETJOB') && fetch;
  await client.add('q', 'x', { retry: 0, replicate: 1 });
  let runs = 0;
  const worker = work(() => runs++, { through: proxy.client, stopTime: 3600 });
  await until('the worker fetches', () => proxy.writes.length > 0);
  const stopped = worker.stop();
  fetch.open();
  await stopped;
  assert.equal(runs, 1);
});

test('a signal stops the worker, which runs once at a time', async (t) => {
  const { client } = await startBroker(t);
  const controller = new AbortController();
  const worker = new Worker(client, ['q'], () => controller.abort());
  const running = worker.run({ signal: controller.signal });
  await assert.rejects(worker.run(), /already running/);
  await client.add('q', 'x');
  await running;
  await worker.run({ signal: controller.signal });
});

test('a worker that is refused says why, even if nobody looks at its error', async (t) => {
  const { address } = await startBroker(t, '--requirepass', 'right');
  const log = recorder();
  const worker = new Worker(new Client({ addresses: [address], password: 'wrong', log: quiet }), ['q'], assert.fail, { log });
  await assert.rejects(worker.run(), { code: 'WRONGPASS' });
  assert.match(log.messages.join('\n'), /^error disqo: the worker stops, because it cannot fetch jobs: .*WRONGPASS/);
});
