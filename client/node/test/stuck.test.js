// Handlers that go on after their time limit or their lease.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { test } = require('node:test');

const { App } = require('disqo');
const { startBroker, until } = require('./broker');
const { gate, recorder, serve, setTiming, skipping } = require('./helpers');
const { startProxy } = require('./proxy');

const GIVEN_BACK = /^NACK \S+ DELAY \d+ FREE$/;

/** Makes the first job of q a suspect for a worker with `held`. */
async function crashOn({ address, client }, id) {
  const crashing = net.connect(Number(address.split(':')[1]), '127.0.0.1');
  crashing.write('GETJOB HELD FROM q\r\n');
  await once(crashing, 'data');
  crashing.destroy();
  await until('the suspect is back', async () => (await client.show(id)).state === 'queued');
}

test('a job takes one handler, and goes back for as long as that has been cancelled, from 1 to 10 s', async (t) => {
  const { address, client, work } = await startBroker(t);
  const proxy = await startProxy(t, address);
  const skip = skipping(t);
  const log = recorder();
  const hang = gate();
  const id = await client.add('q', 'hang', { keep: 60, maxTries: 5 });
  const started = [];
  work((job) => {
    started.push(String(job.body));
    job.limitTime(job.id === id ? 0.001 : 0);
    return job.id === id && hang;
  }, { through: proxy.client, concurrency: 3, log });
  const delays = () => proxy.lines(GIVEN_BACK).map((line) => Number(line.split(' ')[3]));
  await until('the job is given back', () => delays().length > 0);
  for (const [seconds, holds] of [[3, (delay) => delay >= 3], [3600, (delay) => delay === 10]]) {
    skip(seconds);
    await until('the delay has grown', async () => await client.execute('ENQUEUE', id) >= 0 && delays().some(holds));
  }
  assert.ok(delays().every((delay) => delay >= 1 && delay <= 10));
  await client.wait(await client.add('q', 'healthy', { keep: 60 }));
  const { tries, reason } = await client.show(id);
  assert.deepEqual([started, tries, reason], [['hang', 'healthy'], 1, 'the handler exceeded its time limit of 0.001 s']);
  assert.equal(log.matching(/has come again/).length, 1);
  hang.open();
  assert.equal((await client.wait(id)).status, 'done');
});

test('a job whose lease was lost is no suspect, and its handler is not stuck', async (t) => {
  setTiming(t, { stuckMs: 1 });
  const { address, client, work } = await startBroker(t);
  const proxy = await startProxy(t, address);
  const log = recorder();
  const hang = gate();
  let runs = 0;
  proxy.rule = (line) => line.startsWith('WORKING') && 'NOJOB gone';
  const id = await client.add('q', 'x', { keep: 60, retry: 1, maxTries: 100 });
  work(() => ++runs && hang, { through: proxy.client, concurrency: 2, log });
  await until('the job is given back', () => proxy.lines(GIVEN_BACK).length > 0);
  assert.deepEqual([runs, proxy.lines(/^SHOW /), log.matching(/stuck/)], [1, [], []]);
  hang.open();
  assert.equal((await client.wait(id)).status, 'done');
});

test('a quick retry runs at once', async (t) => {
  const { address, client, work } = await startBroker(t);
  const proxy = await startProxy(t, address);
  work((job) => assert.equal(job.tries, 1), { through: proxy.client, concurrency: 8 });
  await Promise.all(Array.from({ length: 50 }, async () => client.wait(await client.add('q', 'x', { keep: 60 }))));
  assert.deepEqual(proxy.lines(/ FREE$/), []);
});

test('the next run of a worker has all handlers, but does not take a job that an old one still runs', async (t) => {
  setTiming(t, { cancelMs: 1 });
  const { client, run, work } = await startBroker(t);
  const log = recorder();
  const started = [];
  await client.add('q', 'hang');
  const worker = work((job) => started.push(String(job.body)) === 1 && gate(), { log });
  await until('the job runs', () => started.length > 0);
  await worker.stop();
  run(worker);
  await log.gets(/has come again/);
  await client.wait(await client.add('q', 'healthy', { keep: 60 }));
  assert.deepEqual(started, ['hang', 'healthy']);
});

test('the log and the probe name the stuck handlers, until they end', async (t) => {
  setTiming(t, { stuckMs: 1, reminderMs: 20 });
  const { client, run } = await startBroker(t);
  const app = new App(client);
  const log = recorder();
  const hang = gate();
  const fetch = app.task('fetch', () => hang, { timeLimit: 0.001, maxTries: 1 });
  const monitor = await serve(t, run(app.worker({ concurrency: 12, stopTime: 0, log })));

  const { id } = await fetch.enqueue({});
  assert.ok((await log.gets(/^error .* is stuck/)).includes(`${id} of default (task fetch)`));
  assert.equal(await log.gets(/^error disqo: 1 of 12/, 2), `error disqo: 1 of 12 handlers are stuck: fetch (${id})`);
  assert.deepEqual(await monitor.health(), { status: 200, healthy: true, handlers: 12, busy: 1, stuck: ['fetch'] });

  await Promise.all(Array.from({ length: 11 }, () => fetch.enqueue({})));
  await log.gets(/^error disqo: 12 of 12 handlers are stuck: (fetch \S+ ){10}and 2 more. The worker cannot work any more/);
  const stuck = Array(12).fill('fetch');
  assert.deepEqual(await monitor.health(), { status: 503, healthy: false, handlers: 12, busy: 12, stuck, error: 'all handlers are stuck' });
  const during = await monitor.metrics();
  assert.deepEqual([during.handlers_busy, during.handlers_stuck, during['tasks_total{queue="default",task="fetch",outcome="failed"}']], [12, 12, 12]);
  assert.ok(during.longest_run_seconds > 0);

  hang.open();
  await log.gets(/^warn .*the stuck handler of .*\(task fetch\) has ended/, 12);
  assert.deepEqual(await monitor.metrics(), { ...during, handlers_busy: 0, handlers_stuck: 0, longest_run_seconds: 0 });
  assert.equal((await monitor.health()).status, 200);
});

test('a handler that has lost its lease is stuck after its time limit, without a failure', async (t) => {
  setTiming(t, { stuckMs: 1 });
  const { client, work } = await startBroker(t);
  const log = recorder();
  await client.add('q', 'x');
  const monitor = await serve(t, work(async (job) => {
    await Promise.all([once(job.signal, 'abort'), client.execute('DELJOB', job.id)]);
    job.limitTime(0.001);
    await gate();
  }, { log, logOutcomes: true }));
  await log.gets(/is stuck/);
  assert.deepEqual((await monitor.health()).stuck, ['q']);
  assert.deepEqual([log.matching(/: interrupted after/).length, log.matching(/failed/)], [1, []]);
});

for (const suspectHangs of [false, true]) {
  test(`${suspectHangs ? 'no job waits for a suspect' : 'a suspect waits for no handler'} that is past its time limit`, async (t) => {
    const broker = await startBroker(t);
    const { client, work } = broker;
    const suspect = await client.add('q', 'suspect', { maxTries: 1 });
    await crashOn(broker, suspect);
    if (!suspectHangs) {
      await client.add('q', 'neighbour', { maxTries: 1, priority: 0 });
    }
    const hang = gate();
    const started = [];
    work((job) => {
      job.limitTime(0.05);
      return started.push(String(job.body)) === 1 && hang;
    }, { concurrency: 2, held: true });
    await until('the first job runs', () => started.length > 0);
    await client.add('q', 'last');
    await until('the last job runs', () => started.includes('last')); // a call of wait would end the isolation
    assert.deepEqual(started, suspectHangs ? ['suspect', 'last'] : ['neighbour', 'suspect', 'last']);
    hang.open();
  });
}
