'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');

const { App, Bury, capture, Client, Postpone, TaskError } = require('disqo');

const { startBroker, until } = require('./broker');

async function startApp(t) {
  const broker = await startBroker(t);
  const app = new App(broker.client);
  return { app, client: broker.client, work: () => broker.work((job) => app.run(job), { concurrency: 4 }) };
}

test('arguments, results and headers arrive as they were sent', async (t) => {
  const { app, client, work } = await startApp(t);
  app.onEnqueue((message, next) => {
    message.headers.from = 'test';
    return next();
  });
  const echo = app.task('echo', (args, { headers }) => ({ ...args, ...headers }), { queue: 'q', keep: 60, delay: 3600, priority: 7 });
  const args = { text: 'é\\" 12345678901234567890', large: [2n ** 63n - 1n, -(2n ** 60n)], small: 2 ** 53 - 1, fraction: 1e21 };
  const handle = await echo.enqueue(args, { at: new Date(0) });
  const shown = await client.show(handle.id);
  assert.equal(shown.priority, 7);
  assert.match(shown.body.toString(), /^\{"task":"echo","args":\{.*\[9223372036854775807,/);
  work();
  assert.deepEqual(await echo.handle(handle.id).result(), { ...args, from: 'test' });
});

test('a task that the worker cannot run uses up no try', async (t) => {
  const { app, client, work } = await startApp(t);
  app.task('strict', () => assert.fail(), { parse: () => assert.fail('no order') });
  work();
  for (const [body, reason] of [
    ['{"task":"new"}', /new is not registered/],
    ['\ufeff{"args":null,"task":"strict"}', /cannot read the arguments of strict.*no order/],
    ['{"task":"strict","args":[]}', /must be an object/],
    ['{"task":"disqo.batch"}', /cannot read the batch/],
    ['to ann', /not JSON/],
  ]) {
    const id = await client.add('q', body, { maxTries: 1 });
    assert.match(await until('the job has a reason', async () => (await client.show(id)).reason), reason);
    assert.equal((await client.show(id)).tries, 0);
  }
  const handle = await app.declare('fresh', { queue: 'q', keep: 60, maxTries: 1 }).enqueue({});
  await until('the job has a reason', async () => (await client.show(handle.id)).reason);
  const deployed = new App(client);
  deployed.task('fresh', () => 'ran', { queue: 'q' });
  app.run = (job) => deployed.run(job);
  assert.equal(await handle.result(), 'ran');
});

test('a result arrives with its large integers, and with its dates as strings', async (t) => {
  const { app, work } = await startApp(t);
  const at = '1970-01-01T00:00:00.000Z';
  const cases = [
    [{ id: 2n ** 60n, at: new Date(0) }, { id: 2n ** 60n, at }],
    [[{ rows: [new Date(0), -(10n ** 30n), NaN], skipped() {} }], [{ rows: [at, -(10n ** 30n), null] }]],
    [{ toJSON: () => ({ id: 2n ** 60n, at: new Date(0) }) }, { id: 2n ** 60n, at }],
    [2n ** 64n, 2n ** 64n],
  ];
  const task = app.task('result', ({ n }) => cases[n][0], { queue: 'q', keep: 60 });
  const check = async () => {
    for (const [n, [, arrived]] of cases.entries()) {
      assert.deepEqual(await (await task.enqueue({ n })).result(), arrived);
    }
  };
  work();
  await check();
  capture(app);
  await check();
});

test('a task without a required argument is neither enqueued nor run', async (t) => {
  const { app, client, work } = await startApp(t);
  const ran = [];
  const task = app.task('refund', (args) => void ran.push(args), { queue: 'q', keep: 60, required: ['order'] });
  const refused = { name: 'TypeError', message: 'the task refund requires the argument order' };
  await assert.rejects(task.enqueue({ order: undefined }), refused);
  await assert.rejects(task.enqueueIn({ postgres: { query: assert.fail } }, {}), refused);
  await assert.rejects(task.schedule('s', '@daily', {}), refused);
  assert.throws(() => task.periodic('s', '@daily', {}), refused);
  assert.throws(() => task.call(Object.create({ order: 7 })), refused);
  await assert.rejects(app.declare('foreign', { required: ['order'] }).enqueue({}), /requires the argument order/);
  assert.throws(() => app.task('wrong', () => undefined, { required: 'order' }), /required must be an array/);
  work();
  const id = await client.add('q', '{"task":"refund","args":{"orderId":7}}', { maxTries: 1 });
  assert.match(await until('the job has a reason', async () => (await client.show(id)).reason), /arguments of refund: order is missing/);
  assert.equal((await client.show(id)).tries, 0);
  await (await task.enqueue({ order: null })).result();
  assert.deepEqual(ran, [{ order: null }]);
});

test('the KEEP of a queue counts for results, and a batch does not shorten it', async (t) => {
  const { app, client, work } = await startApp(t);
  const [day, week] = [86400, 7 * 86400];
  await client.execute('QSET', 'q', 'KEEP', week);
  await client.execute('QSET', 'short', 'KEEP', 60);
  const task = app.task('task', () => 'kept', { queue: 'q' });
  const calls = [{}, { keep: 60 }, { keep: 2 * week }, { queue: 'short' }].map((options) => task.call({}, { ...options, delay: 3600 }));
  const batch = await app.batch(calls, task.call({}));
  work();
  const keepOf = async (id) => (await client.show(id)).keep;
  const added = ['q', 'q', 'q', 'short'].map((queue, n) => until('the task is added', () => client.find(queue, `${batch.id}:${n}`)).then(keepOf));
  assert.deepEqual(await Promise.all([keepOf(batch.id), ...added]), [week, week, day, 2 * week, day]);
  assert.equal(await keepOf((await app.batch([], task.call({}), { queue: 'short' })).id), day);
  assert.equal(await (await task.enqueue({})).result(), 'kept');
  for (const options of [{ keep: 0 }, { queue: 'plain' }]) {
    await assert.rejects((await task.enqueue({}, options)).result(), /option keep/);
  }
});

test('a task has its own time limit', async (t) => {
  const { app, work } = await startApp(t);
  const hang = app.task('hang', (_, { signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve)),
    { queue: 'q', keep: 60, maxTries: 1, timeLimit: 0.01 });
  work();
  await assert.rejects((await hang.enqueue({})).result(), { code: 'DEAD', message: /time limit/ });
});

test('a batch waits for a paused queue, and counts its tasks', async (t) => {
  const { app, client, work } = await startApp(t);
  const reports = [];
  const child = app.task('child', ({ n }) => {
    if (n === 0) {
      throw new Bury('corrupt');
    }
  }, { queue: 'q' });
  const report = app.task('report', (_, { counts }) => void reports.push(counts), { queue: 'q' });
  await client.execute('PAUSE', 'other', 'in');
  const calls = Array.from({ length: 600 }, (_, n) => child.call({ n }, { queue: n === 599 ? 'other' : undefined }));
  const batch = await app.batch(calls, report.call({}));
  work();
  await until('the others are done', async () => (await batch.progress()).done === 598);
  await client.execute('PAUSE', 'other', 'none');
  await client.execute('DELJOB', await until('the last task is added', () => client.find('other', `${batch.id}:599`)));
  const counts = { total: 600, done: 598, dead: 1, unknown: 1 };
  assert.deepEqual(await app.batchHandle(batch.id).result(), counts);
  await until('the final task has run', () => reports.length);
  assert.deepEqual(reports, [counts]);
});

test('mistakes are refused', async () => {
  const app = new App(new Client());
  capture(app);
  const task = app.task('task', () => undefined);
  assert.throws(() => app.declare('task'), /already taken/);
  assert.throws(() => app.task('late', () => undefined, { dealy: 1 }), /no option dealy/);
  await assert.rejects(task.enqueue([1]), /must be an object/);
  await assert.rejects(task.enqueue({ when: new Date() }), /when does not fit into JSON/);
  await assert.rejects(task.enqueue({ n: NaN }), /n does not fit/);
  await assert.rejects(task.enqueue({ n: [2 ** 60] }), /an item of an array .* bigint/);
  const dated = app.task('dated', () => ({ at: new Date(0) }), { keep: 60 });
  assert.deepEqual(await (await dated.enqueue({})).result(), { at: '1970-01-01T00:00:00.000Z' });
  app.worker();
  assert.throws(() => app.task('later', () => undefined, { queue: 'new' }), /before you call app.worker/);
  await assert.rejects(task.enqueue({}, { retry: 0 }), /retry of 0/);
  await assert.rejects((await task.enqueue({})).result(), /option keep/);
  await assert.rejects(app.batch(Array(10001).fill(task.call({})), task.call({})), /at most 10000/);
  await assert.rejects(app.batch([task.call({}, { unique: 'k' })], task.call({})), /cannot have a key/);
  await assert.rejects(app.batch([], task.call({}), { maxTries: 1 }), /no option maxTries/);
  app.onEnqueue(() => undefined);
  await assert.rejects(task.enqueue({}), /has not called next/);
});

test('capture lists each job with its options, also those of a transaction', async () => {
  const app = new App(new Client(), { name: 'shop' });
  const tasks = capture(app);
  const mail = app.task('mail', ({ to }) => to, { queue: 'mail' });
  const other = app.task('other', () => undefined);
  app.onEnqueue((message, next) => {
    message.headers.from = 'test';
    return next();
  });
  const statements = [];
  await mail.enqueueIn({ postgres: { query: async (text) => statements.push(text) } }, { to: 'ann' }, { delay: 60, unique: 'k', group: 'g', priority: 0 });
  await assert.rejects(mail.enqueueIn({ mysql: { query: () => Promise.reject(new Error('no table')) } }, { to: 'nobody' }), /no table/);
  await other.enqueue({}, { at: new Date(Date.now() + 3600000) });
  await app.batch([mail.call({ to: 'bob' }, { queue: 'bulk' })], other.call({}));
  assert.equal(statements.length, 1);
  assert.deepEqual(tasks.jobs(mail), [
    { args: { to: 'ann' }, queue: 'mail', delay: 60, unique: 'k', group: 'g', priority: 0, headers: { from: 'test' } },
    { args: { to: 'bob' }, queue: 'bulk', delay: 0, headers: { from: 'test' } },
  ]);
  assert.equal(Math.round(tasks.jobs(other)[0].delay / 60), 60);
  assert.equal(await (await mail.find('k')).result(), 'ann');
  app.queue('mail', { keep: 60 });
  assert.deepEqual(await app.apply(), []);
  assert.equal(await (await mail.enqueue({ to: 'eve' })).result(), 'eve');
});

test('capture runs tasks in the order in which they are due', async () => {
  const app = new App(new Client());
  const tasks = capture(app);
  const ran = [];
  const note = app.task('note', ({ text }, { counts }) => {
    ran.push(counts ?? text);
    if (text === 'bad') {
      throw new Error('bad');
    }
    if (ran.length === 1) {
      throw new Postpone(10);
    }
    return text;
  }, { keep: 60 });
  app.onRun((_, next) => next().catch(() => undefined)); // it cannot suppress an error
  await note.enqueue({ text: 'old' }, { unique: 'k', delay: 5 });
  const late = await note.enqueue({ text: 'late' }, { unique: 'k', replace: true, delay: 100 });
  await note.enqueue({ text: 'first' });
  const cancelled = await note.enqueue({ text: 'never' }, { unique: 'c' });
  assert.equal(await note.cancel('c'), true);
  assert.deepEqual(tasks.enqueued(note), [{ text: 'late' }, { text: 'first' }]);
  await app.batch([note.call({ text: 'bad' })], note.call({}), { delay: 50 });
  await assert.rejects(tasks.run(), /bad/);
  assert.equal(await late.result(), 'late');
  await assert.rejects(cancelled.result(), TaskError);
  assert.deepEqual(ran, ['first', 'first', 'bad', { total: 1, done: 0, dead: 1, unknown: 0 }, 'late']);
});
