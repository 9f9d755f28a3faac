// The rules of steps that need no broker, and how `capture` imitates them.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { setImmediate: nextTurn } = require('node:timers/promises');

const { App, Bury, capture, Client, Postpone, StepError } = require('disqo');

const { gate, recorder, skipping } = require('./helpers');
const { noting } = require('./steps');

const DAY = 86400;
const ignore = () => undefined;

function captured() {
  const log = recorder();
  const app = new App(new Client({ log }));
  let count = 0;
  const define = (run) => app.task(`task${count++}`, (args, members) => run(members, args), { keep: 60 });
  return { app, log, define, tasks: capture(app), start: (run, options) => define(run).enqueue({}, options) };
}

test('values come back as they were, also in the first delivery', async () => {
  const { start, tasks } = captured();
  const values = [undefined, null, 0, '', false, 1.5, 7n, 2n ** 70n, [1, 2n, null], { a: { b: [3n, 3] }, c: 'é\ud800' }, JSON.parse('{"__proto__":1}')];
  const seen = [];
  await start(async ({ step, cursor, sleep }) => {
    for (const [i, value] of values.entries()) {
      const result = await step(`step ${i}`, () => value);
      const opened = cursor(`cursor ${i}`, 'start');
      if (opened.value === 'start') {
        await opened.set(value);
      }
      assert.ok(typeof value !== 'object' || value === null || result !== value, 'the result is a copy');
      seen.push(result, opened.value);
    }
    await sleep('sleep', 1);
  });
  await tasks.run();
  assert.deepEqual(seen, [...values, ...values].flatMap((value) => [value, value]));
});

test('mistakes are step errors that say what to do', async () => {
  const { start, tasks } = captured();
  const note = noting();
  const cycle = {};
  cycle.self = cycle;
  const refused = [new Date(), new Map(), Buffer.from('x'), NaN, ignore, [undefined], { a: new (class Order {})() }, cycle];
  const mistakes = [
    ...refused.map((value) => [/"a" cannot be saved/, ({ step }) => step('a', () => value)]),
    ...['', 'é'.repeat(101), 7].map((name) => [/1 to 200 bytes/, ({ step }) => step(name, note('bad name'))]),
    ...[NaN, Infinity, 1e300, '5'].map((seconds) => [/finite number/, ({ sleep }) => sleep('a', seconds)]),
    ...[new Date(NaN), 5].map((time) => [/valid Date/, ({ sleepUntil }) => sleepUntil('a', time)]),
    [/1 to 200 bytes/, ({ idempotencyKey }) => idempotencyKey('')],
    [/needs a function/, ({ step }) => step('a', Promise.resolve())],
    [/"a" cannot be saved/, ({ cursor }) => cursor('a', new Date())],
    [/"a" cannot be saved/, ({ cursor }) => cursor('a', 0).set(new Set())],
    [/used twice/, ({ step }) => step('a', ignore).then(() => step('a', note('twice')))],
    [/used twice/, ({ cursor, sleep }) => cursor('a', 0) && sleep('a', 1)],
    [/"b" begins while "a" runs/, ({ step }) => Promise.all([step('a', ignore), step('b', note('parallel'))])],
    [/"b" begins while "a" runs/, ({ step, sleep }) => step('a', () => sleep('b', 1))],
    [/"b" begins while "a" runs/, ({ step, batch }) => step('a', () => batch('b', []))],
    [/the limit is 262144/, ({ step }) => step('a', () => 'é'.repeat(70000)).then(() => step('b', () => 'é'.repeat(70000)))],
    [/"1000" exceeds the limit/, async ({ step }) => {
      for (let i = 0; i <= 1000; i++) {
        await step(String(i), i < 1000 ? ignore : note('too many'));
      }
    }],
  ];
  for (const [message, run] of mistakes) {
    const handle = await start(run);
    await assert.rejects(tasks.run(), (error) => error instanceof StepError && error instanceof Bury && message.test(error.message), String(message));
    assert.equal(tasks.retry(handle.id), true);
    await assert.rejects(tasks.run(), message, 'a retry meets the same mistake');
  }
  assert.deepEqual(note.ran, []);
});

test('the name of a failed step is free again', async () => {
  const { start } = captured();
  const handle = await start(({ step }) => step('a', () => Promise.reject(new Error('no'))).catch(() => step('a', () => 2)));
  assert.equal(await handle.result(), 2);
});

test('a forgotten await neither finishes the task nor is an unhandled rejection', async () => {
  const { log, start, tasks } = captured();
  const note = noting();
  const released = gate();
  const fail = () => assert.fail('failed');
  const cases = [
    [/"a" still runs/, ({ step }) => void step('a', () => released)],
    [/"a" still runs/, ({ step }) => ['a', 'b'].forEach(async (name) => { await step(name, () => released); })],
    [/failed/, ({ step }) => void step('a', fail) ?? nextTurn().then(nextTurn)],
    [/finite number/, ({ sleep }) => void sleep('a', NaN)],
    [/cannot be saved/, ({ cursor }) => void cursor('a', 0).set(new Date())],
    ...Array.from({ length: 10 }, (_, ticks) => [/failed|still runs/, async ({ step }) => {
      void step('a', fail);
      for (let i = 0; i < ticks; i++) {
        await undefined;
      }
    }]),
  ];
  for (const [message, run] of cases) {
    await start(run);
    await assert.rejects(tasks.run(), message);
  }
  const sleeper = await start(({ sleep, step }) => {
    void (async () => sleep('a', DAY))();
    void step('b', note('early'));
  });
  await start(({ step }) => void released.then(() => step('late', note('late'))));
  await tasks.runFor(0);
  released.open();
  await log.gets(/has called "late" after its end/);
  assert.deepEqual([await sleeper.state(), note.ran], ['delayed', []]);
});

test('a task may return while its cursor is being saved', async (t) => {
  const { start } = captured();
  const skip = skipping(t);
  const handle = await start(({ cursor }) => {
    const next = cursor('c', 0);
    skip(1);
    void next.set(1);
    return next.value;
  });
  assert.equal(await handle.result(), 1);
});

test('the key is the UUID that other languages derive', async () => {
  const { app, define } = captured();
  const keys = [];
  const task = define(({ idempotencyKey }) => void keys.push(idempotencyKey('charge'), idempotencyKey('é')));
  await app.run({ id: 'D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1', body: Buffer.from(JSON.stringify({ task: task.name })) });
  assert.deepEqual(keys, ['9448c81a-8a9a-5fb7-8c16-a9707476ec7c', '9d979ec9-5eef-5cfe-92df-c6927e78e558']); // from Python's uuid.uuid5
});

test('steps are matched by name after a deploy', async () => {
  const { start, tasks } = captured();
  const note = noting();
  let code = { names: ['kept', 'removed', 'old name', 'moved'], days: 1 };
  const handle = await start(async ({ step, sleep }) => {
    for (const name of code.names) {
      await step(name, note(name));
    }
    await sleep('sleep', code.days * DAY);
  });
  await tasks.runFor(0);
  code = { names: ['moved', 'added', 'kept', 'new name'], days: 9 };
  await tasks.runFor(DAY);
  assert.deepEqual([note.ran.slice(4), await handle.state()], [['added', 'new name'], 'done']);
});

test('capture runs other tasks during a sleep, and can stop there', async () => {
  const { start, tasks } = captured();
  const note = noting();
  const sleeper = async ({ step, sleep }) => {
    await step('before', note('before'));
    await sleep('sleep', 3 * DAY);
    await step('after', note('after'));
  };
  const [first, cancelled] = [await start(sleeper), await start(sleeper)];
  await start(note('sooner'), { delay: DAY });
  await start(note('later'), { delay: 4 * DAY });
  await tasks.runFor(2 * DAY);
  assert.deepEqual([note.ran, await first.state(), await cancelled.cancel(), tasks.retry(first.id)], [['before', 'before', 'sooner'], 'delayed', true, false]);
  await tasks.run();
  assert.deepEqual([note.ran.slice(3), await first.state(), await cancelled.state()], [['after', 'later'], 'done', 'gone']);
  await assert.rejects(tasks.runFor(-1), RangeError);
});

test('capture keeps a cursor through a postponement and a death', async () => {
  const { start, tasks } = captured();
  const errors = { 2: new Postpone(60), 4: new Error('no') };
  const items = [];
  const handle = await start(async ({ cursor }) => {
    for (const next = cursor('c', 0); next.value < 6; await next.set(next.value + 1)) {
      const error = errors[next.value];
      delete errors[next.value];
      if (error) {
        throw error;
      }
      items.push(next.value);
    }
  });
  await assert.rejects(tasks.run(), /no/);
  tasks.retry(handle.id);
  await tasks.run();
  assert.deepEqual(items, [0, 1, 2, 3, 4, 5]);
});

test('capture waits for the batch of a step, however long that takes', async () => {
  const { define, start, tasks } = captured();
  const item = define((_, { fails }) => fails && Promise.reject(new Bury('no')));
  const handle = await start(({ batch }) => batch('b', async () => [item.call({ fails: true }), item.call({}, { delay: 300 * DAY })]));
  await assert.rejects(tasks.run(), Bury);
  assert.equal(await handle.state(), 'delayed');
  assert.deepEqual(await handle.result(), { total: 2, done: 1, dead: 1, unknown: 0 });
  await start(({ batch }) => batch('b', [item.call({})], { unique: 'key' }));
  await assert.rejects(tasks.run(), /there is no option unique/);
});
