'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');

const { App, Bury, capture, Client, Fail, Postpone, Retry, UnansweredError, UnreachableError } = require('disqo');

const { startBroker, startCluster, until } = require('./broker');
const { gate } = require('./helpers');

const ERRORS = { bury: new Bury('no'), fail: new Fail('no'), retry: new Retry(3600), postpone: new Postpone(3600) };
const reaches = (handle, state) => until(`the state is ${state}`, async () => await handle.state() === state);

test('a handle tells each state of its task', async (t) => {
  const broker = await startBroker(t);
  const app = new App(broker.client);
  const released = gate();
  const task = app.task('task', ({ error }) => error ? Promise.reject(ERRORS[error]) : released, { queue: 'q', keep: 60 });
  const handle = await task.enqueue({});
  const later = await task.enqueue({}, { delay: 3600 });
  assert.deepEqual([await handle.state(), await later.state()], ['queued', 'delayed']);
  await later.cancel();
  assert.equal(await later.state(), 'gone');
  broker.work((job) => app.run(job));
  await reaches(handle, 'running');
  released.open();
  await reaches(handle, 'done');
  for (const [error, state] of Object.entries({ bury: 'dead', fail: 'dead', retry: 'retrying', postpone: 'retrying' })) {
    await reaches(await task.enqueue({ error }), state);
  }
  await reaches(await task.enqueue({}, { keep: 0 }), 'gone');
  await broker.kill();
  await assert.rejects(handle.state(), (error) => error instanceof UnreachableError || error instanceof UnansweredError);
});

test('a batch is running while it is parked', async (t) => {
  const broker = await startBroker(t);
  const app = new App(broker.client);
  const task = app.task('task', () => undefined, { queue: 'q' });
  const batch = await app.batch([task.call({}, { queue: 'idle' })], task.call({}));
  const later = await app.batch([], task.call({}), { delay: 3600 });
  assert.deepEqual([await batch.state(), await later.state()], ['queued', 'delayed']);
  await assert.rejects(app.batchHandle((await task.enqueue({})).id).state(), { code: 'NOTBATCH' });
  broker.work((job) => app.run(job));
  await until('the batch is postponed', async () => (await broker.client.show(batch.id)).state === 'delayed');
  assert.equal(await batch.state(), 'running');
  await until('its task is cancelled', () => broker.client.cancelKey('idle', `${batch.id}:0`));
  await reaches(batch, 'done');
  await later.cancel();
  assert.equal(await later.state(), 'gone');
});

test('an ID that a URL has damaged is found or refused', async (t) => {
  const { client } = await startBroker(t);
  const app = new App(client);
  const task = app.declare('task');
  const withPlus = (add) => until('an ID has a plus', async () => (await Promise.all(Array.from({ length: 10 }, add))).find(({ id }) => id.includes('+')));
  const { id } = await withPlus(() => task.enqueue({}));
  const batch = await withPlus(() => app.batch([], task.call({})));
  const damaged = (text) => new URLSearchParams(`id=${text}`).get('id');
  for (const [handle, original] of [[task.handle(damaged(id)), id], [app.batchHandle(damaged(batch.id)), batch.id]]) {
    assert.deepEqual([handle.id, await handle.state()], [original, 'queued']);
  }
  for (const wrong of [encodeURIComponent(id), id.slice(0, -1), `${id} `, 'undefined', '7', '']) {
    await assert.rejects(task.handle(wrong).state(), { code: 'BADID' });
  }
  await assert.rejects(task.handle(undefined).state(), /the ID must be a string/);
});

test('a task is not gone because its node is down', async (t) => {
  const [failing, { client }] = await startCluster(t);
  const task = new App(client).declare('task');
  const [lone, copied] = await Promise.all([1, 3].map((replicate) => failing.client.add('q', 'x', { replicate, keep: 60 })));
  await failing.kill();
  await client.execute('ACKJOB', copied);
  const [unknown, known] = await Promise.allSettled([lone, copied].map((id) => task.handle(id).state()));
  assert.deepEqual([unknown.reason?.code, known.value], ['INCOMPLETE', 'done']);
});

test('capture imitates the states', async () => {
  const app = new App(new Client());
  const tasks = capture(app);
  const seen = [];
  const handles = [];
  const look = async () => seen.push((await Promise.all(handles.map((handle) => handle.state()))).join(' '));
  const task = app.task('task', async ({ error }, { job }) => {
    await look();
    if (error && job.tries === 0) {
      throw ERRORS[error];
    }
  });
  handles.push(await task.enqueue({ error: 'retry' }), await app.batch([task.call({}), task.call({ error: 'bury' })], task.call({}), { delay: 5 }));
  handles.push(await task.enqueue({}, { delay: 7200 }), task.handle('unknown'));
  await look();
  await assert.rejects(tasks.run(), Bury);
  await handles[2].cancel();
  await tasks.run();
  await look();
  assert.deepEqual([...new Set(seen)], [
    'queued delayed delayed gone',
    'running delayed delayed gone',
    'retrying running delayed gone',
    'retrying done gone gone',
    'running done gone gone',
    'done done gone gone',
  ]);
});
