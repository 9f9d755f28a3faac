// A worker follows its batches in the background.
'use strict';

const assert = require('node:assert/strict');
const path = require('node:path');
const { describe, test } = require('node:test');

const { App, Bury, capture, Client, Fail } = require('disqo');

const { quiet, runScript, startBroker, startCluster, until } = require('./broker');
const { gate, NEVER_MS, recorder, setTiming } = require('./helpers');
const { startProxy } = require('./proxy');

const { bounds } = require(path.join(path.dirname(require.resolve('disqo')), 'tasks', 'batch-follower.js'));
const LATER = { delay: 3600 };
const allDone = (total) => ({ total, done: total, dead: 0, unknown: 0 });
const times = (count, make) => Array.from({ length: count }, (_, n) => make(n));

/** Returns an app in whose queue q the task `step` does nothing. `deliveries` has a batch's ID for each of its deliveries. */
function appOf(broker, client = broker.client) {
  const app = new App(client);
  const step = app.task('step', () => undefined, { queue: 'q' });
  const deliveries = [];
  const log = recorder();
  const done = (job) => job.task === 'disqo.batch' && deliveries.push(job.id);
  const saved = async ({ id }) => JSON.parse((await broker.client.show(id)).body).args;
  return {
    ...broker,
    app,
    step,
    deliveries,
    log,
    saved,
    work: (options) => broker.run(app.worker({ stopTime: 0, done, log, ...options })),
    /** Waits until a batch has saved a state that fits, and returns it. */
    saves: (batch, fits) => until(`the batch saves ${fits}`, async () => [await saved(batch)].find(fits)),
    length: (queue) => broker.client.execute('QLEN', queue),
  };
}

async function start(t) {
  return appOf(await startBroker(t));
}

/** The app's commands pass a proxy, and those of `client` do not. */
async function startProxied(t) {
  const broker = await startBroker(t);
  const proxy = await startProxy(t, broker.address);
  return { ...appOf(broker, proxy.client), proxy };
}

async function info(client, name) {
  return Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(await client.execute('INFO'))[1]);
}

describe('batches', { concurrency: 4 }, () => {
  test('the process ends after a stop, also if the broker is silent', async (t) => {
    const { address, app, saves, signal, step } = await start(t);
    const batch = await app.batch([step.call({}, LATER)], step.call({}));
    const script = runScript('commonjs', `
      const { App, Client } = require('disqo');
      const { timing } = require(require('node:path').join(require.resolve('disqo'), '..', 'timing.js'));
      Object.assign(timing, { cancelMs: 1, lastReportsMs: 1, roundsMs: ${NEVER_MS}, parkMs: 1 });
      new App(new Client({ addresses: ['${address}'] })).worker({ queues: ['q'], stopTime: 0 }).run().then(() => console.log('stopped'));`);
    await saves(batch, (state) => state.waiting.length === 1);
    signal('SIGSTOP');
    script.child.kill('SIGTERM');
    assert.equal((await script).stdout, 'stopped\n');
  });

  for (const setting of [['RATE', 5, 1], ['ACTIVE', 1], ['ORDERED']]) {
    test(`a waiting batch is delivered once, and its queue with ${setting[0]} works`, async (t) => {
      const { app, client, deliveries, log, saves, step, work } = await start(t);
      await client.execute('QSET', 'q', ...setting);
      const batch = await app.batch([step.call({}), step.call({}), step.call({}, { queue: 'idle' })], step.call({}));
      work();
      await saves(batch, (state) => state.done === 2);
      await (await step.enqueue({}, { keep: 60 })).result();
      await client.execute('ACKJOB', await client.find('idle', `${batch.id}:2`));
      assert.deepEqual(await batch.result(), allDone(3));
      assert.deepEqual([deliveries, log.messages], [[batch.id], []]);
    });
  }

  test('the counts move while the tasks are a backlog in the queue of the batch', async (t) => {
    const { app, length, saves, step, work } = await start(t);
    const released = gate();
    const slow = app.task('slow', ({ n }) => n >= 10 && released, { queue: 'q' });
    const batch = await app.batch(times(100, (n) => slow.call({ n })), step.call({}));
    work({ concurrency: 1 });
    await saves(batch, (state) => state.done === 10);
    await until('the others wait in the queue', async () => await length('q') === 89);
    released.open();
    assert.deepEqual(await batch.result(), allDone(100));
  });

  for (const delayed of [60, 1200]) {
    test(`quick tasks behind ${delayed} delayed ones are counted`, async (t) => {
      const { app, saves, step, work } = await start(t);
      const batch = await app.batch([...times(delayed, () => step.call({}, LATER)), ...times(20, () => step.call({}))], step.call({}));
      work();
      const { waiting } = await saves(batch, (state) => state.done === 20);
      assert.equal(waiting.length, delayed);
    });
  }

  test('cancelling a young batch leaves at most one step', async (t) => {
    const { app, client, deliveries, length, step, work } = await start(t);
    const batch = await app.batch(times(10000, () => step.call({}, { queue: 'idle' })), step.call({}));
    const worker = work();
    await until('tasks are added', () => length('idle'));
    assert.equal(await batch.cancel(), true);
    await (await app.batch([step.call({})], step.call({}))).result(); // meanwhile the first one would add the rest
    await worker.stop();
    assert.ok(await length('idle') <= 500);
    assert.equal(await client.find('q', `${batch.id}:then`), null);
    assert.equal(deliveries.length, 2);
  });

  test('a cancellation that has failed half-way can be repeated', async (t) => {
    const { app, client, length, saves, step, work } = await start(t);
    const batch = await app.batch(times(3, () => step.call({}, { queue: 'idle' })), step.call({}));
    work();
    await saves(batch, (state) => state.waiting.length === 3);
    await client.cancel(batch.id);
    assert.deepEqual([await batch.cancel(), await length('idle')], [false, 0]);
  });

  test('a finished batch leaves only the tasks that have a result or a keep', async (t) => {
    const { app, client, step, work } = await start(t);
    const answer = app.task('answer', () => 42, { queue: 'q' });
    await client.execute('QSET', 'kept', 'KEEP', 60);
    const calls = [answer.call({}), step.call({}, { keep: 60 }), step.call({}, { queue: 'kept' }), ...times(600, () => step.call({}))];
    const batch = await app.batch(calls, step.call({}, { queue: 'idle' }), { cleanUp: true });
    work({ queues: ['idle', 'q', 'kept'] });
    assert.deepEqual(await batch.result(), allDone(603));
    await until('the batch and three tasks are left', async () => await info(client, 'finished_jobs') === 4);
    assert.ok(await info(client, 'used_memory_keys') < 4096);
    assert.deepEqual([await batch.progress(), await batch.cancel()], [allDone(603), false]);
  });

  test('a batch deletes nothing unless it is asked to', async (t) => {
    const { app, client, step, work } = await start(t);
    const worker = work();
    await app.batch(times(5, () => step.call({})), step.call({})).then((batch) => batch.result());
    await worker.stop();
    assert.equal(await info(client, 'finished_jobs'), 6);
  });

  test('tasks that are kept leave only so many keys', async (t) => {
    const { app, client, step, work } = await start(t);
    const finish = async (size) => {
      const batch = await app.batch(times(size, () => step.call({}, { keep: 60 })), step.call({}));
      await batch.result();
      return batch;
    };
    const nextTaskLeavesItsKey = async () => {
      const id = await client.add('q', '', { unique: `${(await finish(1)).id}:0`, delay: 3600 });
      return (await client.show(id)).state !== 'delayed';
    };
    const worker = work();
    await finish(2001);
    await until('the tasks reserve no keys', async () => !await nextTaskLeavesItsKey());
    await worker.stop();
    work();
    assert.ok(await nextTaskLeavesItsKey(), 'another worker reserves keys');
  });

  test('a repeated step adds nothing twice', async (t) => {
    const { app, length, log, proxy, saves, step, work } = await startProxied(t);
    const batch = await app.batch(times(5, () => step.call({}, { queue: 'idle' })), step.call({}));
    proxy.rule = (line) => /^NACK .* BODY /.test(line) && 'ERR no';
    work();
    await log.gets(/^error .*no longer follows the job .*ERR no/);
    proxy.rule = () => undefined;
    await proxy.client.execute('ENQUEUE', batch.id);
    await saves(batch, (state) => state.waiting.length === 5);
    assert.deepEqual([proxy.lines(/^ADDJOB idle .* FOR 60 /).length, await length('idle')], [10, 5]);
  });

  test('a state that could not be saved is saved first, and the log says so once', async (t) => {
    const { app, log, proxy, step, work } = await startProxied(t);
    const batch = await app.batch([step.call({})], step.call({}));
    let refusals = 0;
    proxy.rule = (line) => /^NACK .* BODY /.test(line) && refusals++ < 2 && 'TRYAGAIN later';
    work();
    await until('the state is saved', () => refusals > 2);
    assert.deepEqual(await batch.result(), allDone(1));
    const steps = proxy.lines(/^NACK .* BODY |^SHOW .* LOCAL/).filter((line) => !line.startsWith(`SHOW ${batch.id}`));
    assert.deepEqual(steps.slice(0, 4).map((line) => line.slice(0, 4)), ['NACK', 'NACK', 'NACK', 'SHOW']);
    assert.equal(log.matching(/has to wait.*TRYAGAIN/).length, 1);
  });

  test('only the refused tasks of a part are added again', async (t) => {
    const { app, proxy, saves, step, work } = await startProxied(t);
    const batch = await app.batch(times(6, (n) => step.call({ n })), step.call({}));
    proxy.rule = (line) => /^ADDJOB .*"n":[124]/.test(line) && 'MAXLEN full';
    work();
    const { parts } = await saves(batch, (state) => state.done === 3);
    assert.deepEqual(parts.map(({ first, bodies }) => [first, bodies.length]), [[1, 2], [4, 1]]);
    proxy.rule = () => undefined;
    assert.deepEqual(await batch.result(), allDone(6));
    assert.deepEqual([0, 2, 4].map((n) => proxy.lines(new RegExp(`^ADDJOB q .{30,40} 5000 .*:${n} FOR`)).length), [1, 2, 2]);
  });

  test('a priority is the default of the tasks, and the batch is as urgent as those in its queue', async (t) => {
    const { app, client, saved, step } = await start(t);
    const prioritiesOf = async (options, ...given) => {
      const calls = given.map((own) => step.call({}, own));
      const batch = await app.batch(calls.slice(0, -1), calls.at(-1), options);
      const { parts, then } = await saved(batch);
      return [(await client.show(batch.id)).priority, ...[...parts, then].map((part) => part.options.priority)];
    };
    assert.deepEqual(await prioritiesOf({ priority: 5 }, {}, { priority: 9 }, {}), [5, 5, 9, 5]);
    assert.deepEqual(await prioritiesOf({ priority: 2000 }, {}, {}), [2000, 2000, 2000]);
    assert.deepEqual(await prioritiesOf({}, { priority: 7 }, { priority: 0, queue: 'other' }, {}), [7, 7, 0, undefined]);
    assert.deepEqual(await prioritiesOf({ priority: 5 }, {}, { priority: 0 }), [0, 5, 0]);
    assert.deepEqual(await prioritiesOf({}, { priority: 2000 }, { priority: 2000 }), [1024, 2000, 2000]);
    await assert.rejects(app.batch([], step.call({}), { priority: -1 }), /priority must be/);
  });

  for (const captured of [false, true]) {
    test(`the final task lists the failed tasks${captured ? ' under capture' : ''}`, async (t) => {
      const { app, work } = await start(t);
      const tasks = captured && capture(app);
      const errors = [undefined, new Bury('buried'), new Fail('failed'), new Error('thrown')];
      const lists = [];
      const child = app.task('child', async ({ n }, { failedTasks }) => {
        lists.push(await failedTasks());
        return errors[n] && Promise.reject(errors[n]);
      }, { queue: 'q', maxTries: 1 });
      const report = app.task('report', async (_, { failedTasks }) => void lists.push(await failedTasks()), { queue: 'q' });
      await app.batch(times(4, (n) => child.call({ n })), report.call({}));
      work();
      await until('the final task has run', async () => {
        await (tasks && tasks.run().catch((error) => assert.ok(errors.includes(error))));
        return lists.length === 5;
      });
      assert.deepEqual(lists.slice(0, 4), [[], [], [], []]);
      const failed = lists[4].map(({ number, task, args, reason }) => [number, task, args, reason.split('\n')[0]]).sort();
      assert.deepEqual(failed, [[1, 'child', { n: 1 }, 'buried'], [2, 'child', { n: 2 }, 'failed'], [3, 'child', { n: 3 }, 'Error: thrown']]);
    });
  }

  test('the list has 1,000 tasks, of which a deleted one has only its ID', async (t) => {
    const { app, client, saves, step, work } = await start(t);
    const report = app.task('report', (_, { failedTasks }) => failedTasks(), { queue: 'last', keep: 60 });
    const batch = await app.batch(times(1001, () => step.call({}, { queue: 'idle' })), report.call({}), { queue: 'q' });
    work({ queues: ['q'] });
    const { waiting } = await saves(batch, (state) => state.waiting.length === 1001);
    await client.execute('BURY', ...waiting);
    assert.equal((await batch.result()).dead, 1001);
    await client.cancel(waiting[0]);
    await client.execute('DELJOB', waiting[0]); // KEEP has left a finished job
    const handle = report.handle(await client.find('last', `${batch.id}:then`));
    work({ queues: ['last'] });
    const failed = await handle.result();
    assert.deepEqual([failed.length, failed.filter((task) => !task.task)], [1000, [{ id: waiting[0] }]]);
  });

  test('a paused queue holds up only its own tasks, and uses no try', async (t) => {
    const { app, client, deliveries, log, saves, step, work } = await start(t);
    await client.execute('PAUSE', 'paused', 'in');
    const batch = await app.batch(times(1000, (n) => step.call({}, { queue: n < 600 ? 'paused' : 'q' })), step.call({}));
    work({ queues: ['q', 'paused'] });
    await saves(batch, (state) => state.done === 400);
    await client.execute('PAUSE', 'paused', 'none');
    assert.deepEqual(await batch.result(), allDone(1000));
    assert.deepEqual([deliveries.length, log.messages.length, log.matching(/^warn .*PAUSED/).length], [1, 1, 1]);
  });

  test('a refusal fails the batch with its reason, until the right is given', async (t) => {
    const broker = await startBroker(t, '--user', 'worker', 'on', '>s3cret', '~*', '+@consume', '+show', '+waitjob');
    const { app, client, step } = appOf(broker);
    const batch = await app.batch([step.call({})], step.call({}));
    const { log, work } = appOf(broker, new Client({ addresses: [broker.address], username: 'worker', password: 's3cret', log: quiet }));
    work();
    const shown = await until('the batch has failed', async () => [await client.show(batch.id)].find(({ tries }) => tries > 0));
    assert.match(shown.reason, /^Error: the batch cannot go on: NOPERM/);
    await client.execute('ACL', 'SETUSER', 'worker', '+addjob');
    assert.deepEqual(await batch.result(), allDone(1));
    assert.deepEqual(log.messages, log.matching(/cannot go on: NOPERM/));
  });

  test('impossible options in a state fail the batch', async (t) => {
    const { client, work } = await start(t);
    const part = { queue: 'q', options: { priority: 'high' }, first: 0, bodies: ['{"task":"step"}'] };
    const args = { ...allDone(0), total: 1, then: part, parts: [part] };
    const id = await client.add('q', JSON.stringify({ task: 'disqo.batch', args }), { maxTries: 1 });
    work();
    assert.match((await client.wait(id)).reason, /cannot go on: priority must be/);
  });

  test('a count that hangs in WAITJOB holds up neither adds nor reports', async (t) => {
    const { app, client, proxy, step, work } = await startProxied(t);
    const batch = await app.batch([step.call({})], step.call({}));
    const asked = gate();
    const released = gate();
    proxy.rule = (line) => {
      if (/^WAITJOB \S+ 100$/.test(line)) {
        asked.open();
        return released;
      }
      return line.startsWith('SHOW') && 'NOPERM no';
    };
    work();
    await asked;
    assert.equal((await client.wait((await step.enqueue({}, { keep: 60 })).id)).status, 'done');
    assert.equal((await client.show(batch.id)).state, 'delayed');
    released.open();
    assert.deepEqual(await batch.result(), allDone(1));
  });

  test('many waiting batches are delivered once, and an ordinary task runs beside them', async (t) => {
    const { app, deliveries, length, step, work } = await start(t);
    await Promise.all(times(300, () => app.batch(times(3, () => step.call({}, { queue: 'idle' })), step.call({}))));
    const worker = work({ concurrency: 1 });
    await until('all tasks are added', async () => await length('idle') === 900, 600000); // minutes on a busy machine
    await (await step.enqueue({}, { keep: 60 })).result();
    await worker.stop();
    assert.deepEqual([deliveries.length, await length('q')], [300, 300]);
  });

  test('a batch ends with exact counts although its node is killed', async (t) => {
    const [first, second] = await startCluster(t);
    const { app, saves, step, work } = appOf(second, new Client({ addresses: [first.address, second.address], log: quiet }));
    const batch = await app.batch(times(20, () => step.call({}, { queue: 'idle' })), step.call({}));
    work();
    const { waiting } = await saves(batch, (state) => state.waiting.length === 20);
    await second.client.execute('ACKJOB', ...waiting);
    await first.kill();
    assert.deepEqual(await batch.result(), allDone(20));
  });
});

test('a stop hands a batch to another worker, without waiting for a running task', async (t) => {
  setTiming(t, { roundsMs: NEVER_MS, lastReportsMs: NEVER_MS });
  const { app, client, deliveries, proxy, saves, step, work } = await startProxied(t);
  const begun = gate();
  const released = gate();
  const slow = app.task('slow', () => {
    begun.open();
    return released;
  }, { queue: 'q' });
  const batch = await app.batch([slow.call({})], step.call({}));
  const worker = work({ concurrency: 1, stopTime: 3600 });
  await Promise.all([begun, saves(batch, (state) => state.waiting.length === 1)]);
  const stopped = worker.stop();
  await until('the batch is woken', () => proxy.lines(/^NACK \S+ FREE DELAY 0$/).length);
  work();
  await until('the other worker has it', () => deliveries.length === 2);
  released.open();
  await stopped;
  assert.deepEqual([await batch.result(), (await client.show(batch.id)).tries], [allDone(1), 0]);
});

test('all batches are parked in one write, until they are cancelled', async (t) => {
  setTiming(t, { parkMs: 20 });
  const { app, client, proxy, step, work } = await startProxied(t);
  await client.execute('QSET', 'q', 'ORDERED');
  const batches = await Promise.all(times(3, () => app.batch([step.call({}, { queue: 'idle' })], step.call({}))));
  const parked = () => proxy.seen(/^NACK \S+ FREE DELAY 15 TTL 86400 YIELD$/).at(-1) ?? [];
  work();
  await until('three are parked together', () => parked().length === 3);
  await batches[0].cancel();
  await until('two are parked together', () => parked().length === 2);
  assert.deepEqual(parked().map((line) => line.split(/[ :]/)[1]).sort(), [batches[1].id, batches[2].id].sort());
});

for (const bound of [{ batches: 1 }, { bytes: 150 }]) {
  test(`a worker with too many ${Object.keys(bound)} forgets an idle batch, which goes on at its next delivery`, async (t) => {
    const usual = { ...bounds };
    t.after(() => Object.assign(bounds, usual));
    Object.assign(bounds, bound);
    const { app, client, length, proxy, saves, step, work } = await startProxied(t);
    const worker = work();
    const batches = [];
    for (let n = 0; n < 2; n++) {
      batches.push(await app.batch([step.call({}, { queue: 'idle' })], step.call({})));
      const { waiting } = await saves(batches[n], (state) => state.waiting.length === 1);
      await until('its task is looked at', () => proxy.lines(/^SHOW/).some((line) => line.includes(waiting[0])));
    }
    await step.enqueue({}, { keep: 60 }).then((handle) => handle.result());
    await worker.stop();
    assert.deepEqual([proxy.lines(/^NACK \S+ FREE DELAY 0$/).length, await length('idle')], [1, 2]);
    work({ queues: ['q', 'idle'] });
    await until('both have ended', async () => {
      await client.execute('ENQUEUE', ...batches.map(({ id }) => id));
      return (await Promise.all(batches.map((batch) => batch.state()))).every((state) => state === 'done');
    });
  });
}

test('at twice its bound, a worker only postpones a batch', async (t) => {
  const usual = { ...bounds };
  t.after(() => Object.assign(bounds, usual));
  bounds.batches = 0;
  const { app, client, deliveries, saved, step, work } = await start(t);
  const batch = await app.batch([step.call({})], step.call({}));
  const worker = work();
  await until('the batch is delivered', () => deliveries.length);
  await worker.stop();
  assert.deepEqual([(await client.show(batch.id)).state, (await saved(batch)).changed], ['delayed', 0]);
});
