// Steps that wait for a batch. Each test waits for some seconds, so they run together.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');

const { Bury } = require('disqo');

const { until } = require('./broker');
const { noting, setUp } = require('./steps');

const TESTS = {
  async 'one handler runs the task and its batch'(t) {
    const { app, client, log, proxy, saved, start, work } = await setUp(t);
    const note = noting();
    app.onEnqueue((message, next) => note(message.task)() && next());
    const item = app.task('item', ({ n }) => n === 1 ? Promise.reject(new Bury('no')) : undefined, { queue: 'q' });
    let key;
    const handle = await start(async ({ batch, idempotencyKey }) => {
      key = idempotencyKey('b');
      return [await batch('none', []), await batch('b', () => note('calls')() && [0, 1, 2].map((n) => item.call({ n })), { priority: 5 })];
    }, { maxTries: 1 });
    work({ concurrency: 1 });
    const counts = [{ total: 0, done: 0, dead: 0, unknown: 0 }, { total: 3, done: 2, dead: 1, unknown: 0 }];
    await client.wait(handle.id);
    assert.deepEqual(await handle.result(), counts);
    assert.deepEqual(note.ran, ['task0', 'calls', 'item', 'item', 'item']);
    const { none, b } = await saved(handle);
    assert.deepEqual([none, b], [{ value: counts[0] }, { batch: b.batch, total: 3, since: b.since, yield: true, value: counts[1] }]);
    const [add] = proxy.lines(/^ADDJOB q \{"task":"disqo.batch"/);
    assert.ok(add.endsWith(`RETRY 30 KEEP 86400 PRIORITY 5 MAXTRIES 25 UNIQUE ${key} FOR 3600 FOLLOWUP`) && !add.includes('"then"'), add);
    assert.equal(log.matching(/^(warn|error)/).length, 1, 'only the dead task is logged');
  },

  async 'in an ORDERED queue, the task yields only to its own batch'(t) {
    const { app, client, reaches, saved, start, work } = await setUp(t);
    await client.execute('QSET', 'q', 'ORDERED');
    const item = app.task('item', () => undefined, { queue: 'q' });
    const waiting = (group, other, options) => start(({ batch }) => batch('b', [item.call({}, { group: other })], options), { group });
    const handles = [await waiting('a', 'a'), await waiting('b', 'c'), await waiting(undefined, 'd'), await waiting(undefined, 'e', { queue: 'other' })];
    work({ queues: ['q', 'other'] });
    const yields = [];
    for (const handle of handles) {
      assert.equal(JSON.parse((await reaches(handle, 'done')).result).done, 1);
      yields.push((await saved(handle)).b.yield);
    }
    assert.deepEqual(yields, [true, false, true, false]);
  },

  async 'a paused queue uses no try, and a cancelled batch is unknown'(t) {
    const { app, client, log, proxy, reaches, saved, start, work } = await setUp(t);
    await client.execute('PAUSE', 'idle', 'in');
    const item = app.declare('item', { queue: 'idle' });
    const handle = await start(({ batch }) => batch('b', [item.call({}), item.call({})], { queue: 'idle' }), { maxTries: 1, ttl: 3 });
    work();
    await log.gets(/^warn .*the batch "b" cannot be added now: .*PAUSED/);
    await reaches(handle, 'retrying');
    assert.match(proxy.lines(/^NACK/)[0], / DELAY 5 TTL 65 FREE$/);
    await client.execute('PAUSE', 'idle', 'none');
    await client.execute('ENQUEUE', handle.id);
    await reaches(handle, 'delayed');
    const { batch } = (await saved(handle)).b;
    const refusals = ['INCOMPLETE a node does not answer'];
    proxy.rule = (line) => line.startsWith(`SHOW ${batch}`) && refusals.shift();
    await client.cancel(batch);
    await reaches(handle, 'done');
    assert.deepEqual([await handle.result(), proxy.lines(/^SHOW .* CLUSTER/).filter((line) => line.includes(batch)).length >= 2],
      [{ total: 2, done: 0, dead: 0, unknown: 2 }, true]);
  },

  async 'a dead batch fails the task, until both are retried'(t) {
    const { app, client, reaches, saved, start, work } = await setUp(t);
    const item = app.task('item', () => undefined, { queue: 'q' });
    const handle = await start(({ batch }) => batch('b', [item.call({})], { queue: 'later' }), { maxTries: 2, backoff: [3600, 3600] });
    work();
    await reaches(handle, 'delayed');
    const { batch } = (await saved(handle)).b;
    await client.execute('BURY', batch, 'REASON', 'broken');
    assert.match((await reaches(handle, 'retrying')).reason, /of the step "b" is dead: retry it first.*broken/);
    await client.execute('KICKJOB', batch);
    await client.execute('ENQUEUE', handle.id);
    work({ queues: ['later'] });
    assert.equal(JSON.parse((await reaches(handle, 'done')).result).done, 1);
  },

  async 'the waits grow to 30 seconds, and a batch that nobody has is unknown'(t) {
    const { app, client, proxy, work } = await setUp(t);
    app.task('task', (_, { batch }) => batch('b', () => assert.fail('the batch is added again')));
    const idle = await client.add('idle', 'x');
    const add = (batch, seconds) => client.add('q', JSON.stringify({
      task: 'task', steps: { b: { batch, total: 4, since: Date.now() / 1000 - seconds, yield: seconds > 100 } },
    }), { keep: 60 });
    const [, , gone] = [await add(idle, 77), await add(idle, 3600), await add('D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1', 1)];
    work({ concurrency: 1 });
    assert.equal(JSON.parse((await client.wait(gone)).result).unknown, 4);
    await until('both wait', () => proxy.lines(/^NACK/).length === 2);
    assert.match(proxy.lines(/^NACK/).join('\n'), / DELAY 2\d TTL \d+ FREE\n.* DELAY 30 TTL \d+ FREE YIELD$/);
  },
};

test('a step waits for a batch', { concurrency: true }, async (t) => {
  await Promise.all(Object.entries(TESTS).map(([name, run]) => t.test(name, run)));
});
