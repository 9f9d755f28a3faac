'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { test } = require('node:test');

const { App, Bury, Client, Fail, Postpone, Retry, Worker } = require('disqo');
const { startBroker, until } = require('./broker');
const { recorder, serve, skipping } = require('./helpers');

const outcomesOf = (metrics, labels) => ['done', 'failed', 'postponed', 'interrupted'].map((word) => metrics[`tasks_total{${labels},outcome="${word}"}`]);

test('the monitor answers by the end of the path', async (t) => {
  const worker = new Worker(new Client(), ['q'], assert.fail);
  const { get } = await serve(t, worker);
  for (const [url, status] of [['/healthz', 503], ['/a/b/healthz?x=/metrics', 503], ['/a/metrics', 200], ['/', 404], ['/xmetrics', 404], ['//', 404]]) {
    assert.equal((await get(url)).status, status, url);
  }
  assert.equal((await get('/healthz')).type, 'application/json');
  const { type, body } = await get('/metrics');
  assert.equal(type, 'text/plain; version=0.0.4; charset=utf-8');
  assert.deepEqual([body.match(/^# HELP /gm).length, body.match(/^# TYPE /gm).length], [6, 6]);

  const response = { setHeader() {}, end() {} };
  worker.monitor()({ url: '/', originalUrl: '/metrics' }, response); // as after Express' app.use('/metrics', ...)
  assert.equal(response.statusCode, 200);
});

test('a worker is healthy while the broker is away', async (t) => {
  const { address, kill, work } = await startBroker(t);
  const log = recorder();
  const monitor = await serve(t, work(assert.fail, { through: new Client({ addresses: [address], log }) }));
  await kill();
  await log.gets(/does not answer/);
  assert.deepEqual(await monitor.health(), { status: 200, healthy: true, handlers: 1, busy: 0, stuck: [] });
});

test('each run counts once, under the name of its task if that is registered', async (t) => {
  const { client, run } = await startBroker(t);
  const app = new App(client);
  const errors = [new Error('bad'), new Bury('no'), new Fail('no'), new Retry(3600), new Postpone(3600)];
  const task = app.task('task', async ({ n }, { job }) => {
    if (n === 'cancel') {
      await Promise.all([once(job.signal, 'abort'), client.execute('DELJOB', job.id)]);
    } else if (errors[n]) {
      throw errors[n];
    }
  }, { maxTries: 1 });
  const odd = app.task('a"b\\c\nü\ud800', () => undefined);
  await Promise.all([...errors.keys(), 'done', 'cancel'].map((n) => task.enqueue({ n })));
  await odd.enqueue({});
  await app.declare('unknown').enqueue({});
  await app.batch([], odd.call({}, { queue: 'other' }), { queue: 'default' });
  const ended = new Set();
  const monitor = await serve(t, run(app.worker({ stopTime: 0, done: (job) => ended.add(job.id) })));
  await until('all jobs have run', () => ended.size === 10);

  const metrics = await monitor.metrics();
  assert.deepEqual(outcomesOf(metrics, 'queue="default",task="task"'), [1, 4, 1, 1]);
  assert.equal(metrics['task_duration_seconds_count{queue="default",task="task"}'], 7);
  assert.deepEqual(outcomesOf(metrics, 'queue="default",task="a\\"b\\\\c\\nü\ufffd"'), [1, 0, 0, 0]);
  assert.ok(metrics['tasks_total{queue="default",task="",outcome="postponed"}'] > 0);
  assert.ok('tasks_total{queue="default",task="disqo.batch",outcome="done"}' in metrics);
  assert.doesNotMatch(Object.keys(metrics).join(), /unknown/);
});

test('the buckets of a plain job add up', async (t) => {
  const { client, work } = await startBroker(t);
  const skip = skipping(t);
  const monitor = await serve(t, work((job) => skip(Number(job.body))));
  for (const seconds of ['200', '4000']) {
    await client.wait(await client.add('q', seconds, { keep: 60 }));
  }
  const metrics = await monitor.metrics();
  const buckets = ['0.005', '0.025', '0.1', '0.5', '1', '5', '30', '120', '600', '3600', '+Inf']
    .map((bound) => metrics[`task_duration_seconds_bucket{queue="q",task="",le="${bound}"}`]);
  assert.deepEqual(buckets, [0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 2]);
  assert.ok(metrics['task_duration_seconds_sum{queue="q",task=""}'] >= 4200);
});
