'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');

const { App, Client, RefusedError } = require('disqo');

const { startBroker } = require('./broker');

/** Returns the fields of each schedule by its name. */
async function schedules(client) {
  const fields = (row) => Object.fromEntries(row.flatMap((name, i) => i % 2 === 0 ? [[name, String(row[i + 1])]] : []));
  return Object.fromEntries((await client.execute('SCHEDULES')).map(fields).map((schedule) => [schedule.name, schedule]));
}

/** Returns an app that declares these schedules of the task report. */
function declaring(client, name, ...names) {
  const app = new App(client, { name });
  const report = app.declare('report');
  names.forEach((schedule) => report.periodic(schedule, '@every 1h', { id: 2n ** 60n }));
  return app;
}

test('apply removes only the schedules that its application has declared', async (t) => {
  const { client } = await startBroker(t);
  await client.schedule('plain', '@daily', 'q', Buffer.from([0xff]));
  await declaring(client, 'blog', 'feed').apply();
  const many = Array.from({ length: 250 }, (_, n) => `old-${n}`);
  const old = declaring(client, 'shop', 'kept', ...many);
  assert.deepEqual(Object.keys(await schedules(client)), ['feed', 'plain']);
  assert.deepEqual(await old.apply(), []);
  const { kept } = await schedules(client);
  assert.match(kept.job, /^default,\{"task":"report","args":\{"id":1152921504606846976\},"declared_by":"shop"\},/);
  assert.deepEqual(await declaring(client, 'shop', 'kept', 'new').apply(), many.sort());
  const after = await schedules(client);
  assert.deepEqual(Object.keys(after), ['feed', 'kept', 'new', 'plain']);
  assert.deepEqual(after.kept, kept);
});

test('catchUp is true, false or left to the broker', async (t) => {
  const { client } = await startBroker(t);
  const app = new App(client, { name: 'shop' });
  const report = app.declare('report');
  for (const [catchUp, want] of [[undefined, ['0', undefined]], [true, ['1', undefined]], [false, ['0', '1']]]) {
    report.periodic(`declared-${catchUp}`, '@daily', {}, { catchUp });
    await app.apply();
    await report.schedule('manual', '@daily', {}, { catchUp });
    await client.schedule('plain', '@daily', 'q', 'x', { catchUp });
    const shown = await schedules(client);
    for (const name of [`declared-${catchUp}`, 'manual', 'plain']) {
      assert.deepEqual([shown[name]['catch-up'], shown[name]['no-catch-up']], want, name);
    }
  }
});

test('apply changes nothing if a name is taken, but adopts a schedule of the same task', async (t) => {
  const { client } = await startBroker(t);
  await declaring(client, 'blog', 'feed').apply();
  await client.schedule('plain', '@daily', 'q', '{"task":"other"}');
  await new App(client).declare('report').schedule('earlier', '@daily', {}, { catchUp: true });
  const before = await schedules(client);
  assert.equal(before.earlier['catch-up'], '1');
  for (const [name, message] of [['feed', /feed exists and belongs to the application blog/], ['plain', /plain exists and runs something else/]]) {
    const app = declaring(client, 'shop', 'a', name);
    app.queue('q', { fair: true });
    await assert.rejects(app.apply(), { code: 'CONFLICT', message });
  }
  assert.deepEqual([await schedules(client), await client.execute('QGET', 'q')], [before, null]);
  await declaring(client, 'shop', 'earlier').apply();
  assert.deepEqual(await declaring(client, 'shop').apply(), ['earlier']);
});

test('a refused declaration is named, and nothing is removed after it', async (t) => {
  const { client } = await startBroker(t);
  await declaring(client, 'shop', 'old').apply();
  const wrongTime = new App(client, { name: 'shop' });
  wrongTime.declare('report').periodic('nightly', 'at night', {});
  await assert.rejects(wrongTime.apply(), { constructor: RefusedError, code: 'ERR', message: /in the schedule nightly/ });
  const wrongLimit = declaring(client, 'shop', 'new');
  wrongLimit.queue('mail:*', { burst: 5 });
  await assert.rejects(wrongLimit.apply(), /RATE.*in the settings of mail:\*/);
  assert.deepEqual(Object.keys(await schedules(client)), ['old']);
});

test('apply replaces the settings of the declared queues, before it sets the schedules', async (t) => {
  const { client } = await startBroker(t);
  for (const queue of ['mail:*', 'cleared', 'undeclared']) {
    await client.execute('QSET', queue, 'ACTIVE', 9);
  }
  const app = new App(client, { name: 'shop' });
  app.queue('all', {
    ttl: 999.5, retry: 2, maxTries: 3, maxCrashes: 4, backoff: [5, 6], keep: 7, maxJobs: 80, maxBytes: 2 ** 40, groupMaxJobs: 10, onExpire: 'dead',
    rate: [11, 12], burst: 13, active: 14, groupRate: [15, 16], groupActive: 17, fair: true, breaker: [18, 19],
  });
  app.queue('mail:*', { ordered: true, active: undefined });
  app.queue('cleared', { fair: false });
  const report = app.declare('report', { queue: 'all', delay: 10 });
  await report.enqueue({}); // now the client remembers the old TTL
  report.periodic('nightly', '@daily', {}, { catchUp: true, unique: 'k' });
  await app.apply();
  const settings = await Promise.all(['all', 'mail:a', 'cleared', 'undeclared'].map((queue) => client.execute('QGET', queue)));
  assert.deepEqual(settings.map((reply) => reply?.flat().join(' ')), [
    'pattern all ttl 1000 retry 2 maxtries 3 maxcrashes 4 backoff 5 6 keep 7 maxjobs 80 maxbytes 1099511627776 groupmaxjobs 10 onexpire dead ' +
      'rate 11 12 burst 13 active 14 grouprate 15 16 groupactive 17 fair 1 breaker 18 19',
    'pattern mail:* ordered 1',
    undefined,
    'pattern undeclared active 9',
  ]);
  const { nightly } = await schedules(client);
  assert.equal(nightly['catch-up'], '1');
  assert.match(nightly.job, /TTL,1010,UNIQUE,k/);
});

test('wrong declarations are refused at once', async () => {
  const app = new App(new Client());
  const task = app.declare('task');
  task.periodic('nightly', '@daily', {});
  app.queue('q', {});
  for (const [declare, problem] of [
    [() => task.periodic('nightly', '@hourly', {}), /already declared/],
    [() => task.periodic('', '@daily', {}), /the name must be/],
    [() => task.periodic('a', '@daily', { at: new Date() }), /does not fit into JSON/],
    [() => task.periodic('a', '@daily', {}, { at: new Date() }), /no option at/],
    [() => task.periodic('a', '@daily', {}, { catchUp: 1 }), /true or false/],
    [() => task.call({}, { catchUp: true }), /no option catchUp/],
    [() => app.queue('q', { fair: true }), /already declared/],
    [() => app.queue('a'), /must be an object/],
    [() => app.queue('a', { groupactive: 2 }), /no option groupactive.*groupActive/],
    [() => app.queue('a', { rate: 50 }), /\[count, seconds\]/],
    [() => app.queue('a', { rate: [50, 0.5] }), /the seconds of rate must be an integer/],
    [() => app.queue('a', { active: 0 }), /active must be an integer from 1/],
    [() => app.queue('a', { onExpire: 'keep' }), /'drop' or 'dead'/],
  ]) {
    assert.throws(declare, problem);
  }
  await assert.rejects(app.apply(), /apply needs a name/);
});
