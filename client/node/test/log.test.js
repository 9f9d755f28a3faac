'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { test } = require('node:test');

const { App, Postpone } = require('disqo');
const { startBroker, until } = require('./broker');
const { gate, recorder } = require('./helpers');
const { startProxy } = require('./proxy');

test('logOutcomes logs each run, and no arguments', async (t) => {
  const { client, run } = await startBroker(t);
  const app = new App(client);
  const log = recorder();
  const errors = [new Postpone(0), new Error('bad')];
  const { id } = await app.task('mail', () => errors.length > 0 && Promise.reject(errors.shift())).enqueue({ to: 'secret' });
  run(app.worker({ stopTime: 0, log, logOutcomes: true }));
  await log.gets(/done after/);
  assert.deepEqual(log.matching(/^info/).map((line) => line.replace(/ after \d+\.\d{3} s$/, '')),
    ['1: postponed', '1: failed', '2: done'].map((end) => `info disqo: the job ${id} of default (task mail), try ${end}`));
  await client.add('default', 'secret');
  await log.gets(/not JSON/);
  assert.deepEqual(log.matching(/secret/), []);
});

test('a success is logged only with logOutcomes, and to warn if the log has no info', async (t) => {
  for (const logOutcomes of [false, true]) {
    const { client, work } = await startBroker(t);
    const log = { ...recorder(), info: undefined };
    work(() => undefined, { log, logOutcomes });
    await client.wait(await client.add('q', 'x', { keep: 60 }));
    assert.deepEqual(log.messages.map((line) => line.slice(0, 4)), logOutcomes ? ['warn'] : []);
  }
});

test('names stay text', async (t) => {
  const name = '%s %d %o {0} "ü日本"\r\nforged\x1b[31m\x9b\u2028\u202e';
  const printed = '%s %d %o {0} "ü日本"\\u000d\\nforged\\u001b[31m\\u009b\\u2028\\u202e';
  const { client, run } = await startBroker(t);
  const app = new App(client);
  const log = recorder();
  await app.task(name, () => Promise.reject(new Error(name)), { queue: name, maxTries: 1 }).enqueue({});
  await app.declare(`new ${name}`, { queue: name }).enqueue({});
  await app.declare('x'.repeat(100000), { queue: name }).enqueue({});
  await client.add(name, JSON.stringify({ task: `unreadable ${name}`, args: [] }));
  run(app.worker({ stopTime: 0, log, logOutcomes: true }));
  assert.ok((await log.gets(/failed in try 1/)).includes(` of ${printed} (task ${printed}) failed`));
  assert.ok((await log.gets(/the task new /)).includes(`(task new ${printed})`));
  assert.ok((await log.gets(/must be an object/)).includes(`(task unreadable ${printed})`));
  assert.ok((await log.gets(/the task xxx/)).length < 2000);
  assert.deepEqual(log.matching(/[^\P{Cc}\n]|[\u2028\u202e]|\n(?! {4})| \+ /u), []);
});

test('the lines about results, leases, reports and hooks name the task', async (t) => {
  const { client, run } = await startBroker(t);
  const app = new App(client);
  const log = recorder();
  const large = app.task('large', () => 'x'.repeat(2 ** 20));
  const lost = app.task('lost', (_, { job }) => Promise.all([once(job.signal, 'abort'), client.execute('DELJOB', job.id)]));
  run(app.worker({ stopTime: 0, log, done: () => assert.fail() }));
  await Promise.all([large.enqueue({}), lost.enqueue({})]);
  await log.gets(/\(task large\) is acknowledged without its result/);
  await log.gets(/done failed for .*\(task large\)/);
  await log.gets(/\(task lost\) is given back/);
  await log.gets(/\(task lost\) was cancelled/);
  assert.deepEqual(log.matching(/the job D-\S+ of default(?! \(task )/), []);
});

test('a line about a job that never started names its task too', async (t) => {
  const { address, client, run } = await startBroker(t);
  const proxy = await startProxy(t, address);
  const log = recorder();
  const fetch = gate();
  proxy.rule = (line) => (line.startsWith('NACK') ? 'NOPERM no' : line.startsWith('GETJOB') && fetch);
  await client.add('q', '{"task":"late"}');
  const worker = run(new App(proxy.client).worker({ queues: ['q'], log }));
  await until('the worker fetches', () => proxy.writes.length > 0);
  void worker.stop();
  fetch.open();
  await log.gets(/did not hear how .*\(task late\) ended/);
});

test('what a broken log loses goes to the console', async (t) => {
  const { client, work } = await startBroker(t);
  const printed = t.mock.method(console, 'error', () => undefined);
  work(() => assert.fail('bad'), { log: { warn: assert.fail, error: async () => assert.fail() } });
  await client.add('q', 'x', { maxTries: 1 });
  await until('the failure is printed', () => printed.mock.calls.some((call) => /failed in try 1: .*bad/.test(call.arguments[0])));
});
