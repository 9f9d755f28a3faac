// Back-offs, Retry, isLastTry and onDead.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');

const { App, Bury, capture, Client, Fail, NotReady, Postpone, Retry } = require('disqo');
const { startBroker, until } = require('./broker');
const { gate, recorder } = require('./helpers');
const { startProxy } = require('./proxy');

const DAY = 86400;

/** Starts a broker. `work` runs a worker behind a proxy. */
async function start(t) {
  const broker = await startBroker(t);
  const proxy = await startProxy(t, broker.address);
  return {
    client: broker.client,
    proxy,
    work: (handler, options) => broker.work(handler, { through: proxy.client, ...options }),
    /** Waits for the first report of a job, and returns it without the ID and the stack. */
    reportOf: async (id) => (await until('the job is reported', () => proxy.writes.flat().find((line) => /^(NACK|BURY) /.test(line) && line.includes(id))))
      .replace(/ \S+/, '').split('\n')[0],
  };
}

test('the delay of failures grows, unless the job has a back-off from the broker or its own', async (t) => {
  const { client, proxy, work } = await start(t);
  work(() => Promise.reject('bad'));
  for (const [ofBroker, backoff, expected] of [['1 300', undefined, [0, 0, 0, 0]], ['no', undefined, [0, 1, 2, 4]], ['no', [100, 200], [0, 0, 0, 0]]]) {
    await client.execute('CONFIG', 'SET', 'default-backoff', ofBroker);
    const id = await client.add('q', 'x', { backoff, maxTries: 4 });
    await until('the job is dead', async () => {
      const { state } = await client.show(id);
      if (state === 'delayed') {
        await client.execute('ENQUEUE', id);
      }
      return state === 'dead';
    });
    const reports = proxy.lines(/^NACK /).filter((line) => line.includes(id));
    assert.deepEqual(reports.map((line) => Number(/ DELAY (\d+)/.exec(line)?.[1] ?? 0)), expected);
  }
});

test('Retry uses a try, and records its cause', async (t) => {
  const { client, reportOf, work } = await start(t);
  const cause = new RangeError('busy');
  work((job) => Promise.reject(new Retry(Number(job.body), job.body.includes('.') ? {} : { cause })));
  for (const [seconds, options, report, state] of [
    ['600', { backoff: [1, 1] }, 'NACK DELAY 600 REASON RangeError: busy', 'delayed'],
    ['599.5', {}, 'NACK DELAY 600 REASON Retry: the handler asked for another try in 599.5 s', 'delayed'],
    [`${2 * DAY}`, {}, `NACK DELAY ${2 * DAY} TTL ${3 * DAY} REASON RangeError: busy`, 'delayed'],
    ['600', { maxTries: 1, ttl: 300 }, 'NACK REASON RangeError: busy', 'dead'],
    ['600', { ttl: 300 }, 'BURY REASON the next try would be beyond its TTL: RangeError: busy', 'dead'],
  ]) {
    const id = await client.add('q', seconds, options);
    assert.equal(await reportOf(id), report);
    await until(`the job is ${state}`, async () => (await client.show(id)).state === state);
    assert.equal((await client.show(id)).tries, report.startsWith('NACK') ? 1 : 0);
  }
});

test('Retry(0) skips the back-off, and carries the new body', async (t) => {
  const { client, work } = await start(t);
  work((job) => {
    job.setBody('new');
    job.setResult(job.body);
    return job.tries === 0 && Promise.reject(new Retry(0));
  });
  assert.equal(String((await client.wait(await client.add('q', 'old', { keep: 60, backoff: [3600, 3600] }))).result), 'new');
});

test('impossible arguments are refused', () => {
  assert.throws(() => new Retry(-1), RangeError);
  assert.throws(() => new Retry('60'), TypeError);
  assert.throws(() => new Retry(1, { casue: 1 }), /no option casue/);
  const app = new App(new Client());
  assert.throws(() => app.worker({ queues: ['q'], onDead: true }), /onDead must be a function/);
  assert.throws(() => app.worker({ queues: ['q'], logOutcomes: 1 }), /logOutcomes must be true or false/);
});

test('isLastTry knows the limits of the job and its queue, and asks once', async (t) => {
  const { client, proxy, work } = await start(t);
  let answers;
  work(async (job) => {
    answers.push(await job.isLastTry(), await job.isLastTry());
    assert.equal(job.tries, Number(job.body));
  });
  async function ask(lastTry, options) {
    answers = [];
    await client.wait(await client.add('q', lastTry, { keep: 60, ...options }));
    return answers;
  }
  assert.deepEqual(await ask('0'), [false, false]);
  assert.deepEqual(await ask('0', { retry: 0, replicate: 1 }), [true, true]);
  assert.equal(proxy.lines(/^SHOW /).length, 1);
  assert.deepEqual(await ask('1', { maxTries: 2 }), [false, false, true, true]);
  await client.execute('QSET', 'q', 'MAXTRIES', 1);
  assert.deepEqual(await ask('0'), [true, true]);
});

test('isLastTry rejects if the broker cannot say', async (t) => {
  const { client, proxy, work } = await start(t);
  await client.add('q', 'x');
  const end = gate();
  const job = await new Promise((resolve) => work((running) => resolve(running) ?? end));
  proxy.rule = (line) => line.startsWith('SHOW') && 'NOPERM no';
  await assert.rejects(job.isLastTry(), { code: 'NOPERM' });
  proxy.rule = () => undefined;
  await client.execute('DELJOB', job.id);
  await assert.rejects(job.isLastTry(), { code: 'NOJOB' });
  end.open();
});

test('onDead runs once for each way to fail for good, after the report', async (t) => {
  const { client, run } = await startBroker(t);
  const app = new App(client);
  const hang = gate();
  const deaths = [];
  const cases = [
    ['bury', new Bury('no'), {}],
    ['fail', new Fail('no'), {}],
    ['last', new Error('bad'), { maxTries: 2 }],
    ['retry', new Retry(0), { maxTries: 1 }],
    ['late retry', new Retry(600), { ttl: 300 }],
    ['late postponement', new Postpone(600), { ttl: 300 }],
  ];
  for (const [name, error, options] of cases) {
    await app.task(name, () => Promise.reject(error), { keep: 60, ...options }).enqueue({});
  }
  await app.task('hang', () => hang, { maxTries: 1, timeLimit: 0.001 }).enqueue({});
  await client.add('default', '{"task":"last"}', { retry: 0, replicate: 1 });
  const onDead = async (job, error) => deaths.push([job.task, error.name, (await client.show(job.id)).state].join());
  run(app.worker({ stopTime: 0, onDead }));
  await until('all are dead', () => deaths.length >= 8);
  const expected = cases.map(([name, error]) => [name, error.name, name === 'fail' ? 'finished' : 'dead'].join());
  assert.deepEqual(deaths.sort(), [...expected, 'hang,CancelledError,dead', 'last,Error,active'].sort());
  hang.open();
});

test('onDead does not run for a job that goes on or was deleted, and its errors harm nothing', async (t) => {
  const { client, work } = await start(t);
  const log = recorder();
  const dead = [];
  const errors = { failed: new Error('bad'), retried: new Retry(600), postponed: new Postpone(600), unready: new NotReady('later') };
  for (const body of [...Object.keys(errors), 'deleted', 'first', 'second']) {
    await client.add('q', body, { maxTries: ['failed', 'retried'].includes(body) ? 2 : 1, backoff: [600, 600] });
  }
  function onDead(job) {
    if (dead.push(String(job.body)) === 2) {
      void worker.stop();
    }
    throw new Error('broken');
  }
  const worker = work(async (job) => {
    if (String(job.body) === 'deleted') {
      await client.execute('DELJOB', job.id);
    }
    throw errors[job.body] ?? new Bury('no');
  }, { log, stopTime: 60, onDead });
  await log.gets(/onDead failed for the job D-/, 2);
  await worker.stop();
  assert.deepEqual(dead, ['first', 'second']);
});

test('onDead waits for a report that has to be repeated', async (t) => {
  const { client, proxy, work } = await start(t);
  proxy.rule = (line) => /^(NACK|SHOW) /.test(line) && proxy.lines(/^NACK /).length < 3 && 'TRYAGAIN later';
  await client.add('q', 'x', { maxTries: 1 });
  assert.equal(await new Promise((resolve) => work(assert.fail, { onDead: () => resolve(proxy.lines(/^NACK /).length) })), 3);
});

test('the log says when onDead may have missed a job', async (t) => {
  const { client, proxy, work } = await start(t);
  const log = recorder();
  proxy.rule = (line) => line.startsWith('SHOW') && 'TRYAGAIN later';
  await client.add('q', 'x', { maxTries: 1 });
  work(() => assert.fail(), { log, onDead() {} });
  await log.gets(/may be dead, but onDead is not called: .*TRYAGAIN/);
});

test('without onDead, a first failure costs no SHOW', async (t) => {
  const { client, proxy, work } = await start(t);
  work(() => assert.fail());
  await client.wait(await client.add('q', 'x', { maxTries: 1 }));
  await until('the worker is idle', () => proxy.lines(/^GETJOB TIMEOUT/).length > 1);
  assert.deepEqual(proxy.lines(/^SHOW /), []);
});

test('capture imitates Retry and isLastTry', async () => {
  const app = new App(new Client());
  const tasks = capture(app);
  const runs = [];
  const task = app.task('call', async (_, { job }) => {
    runs.push([job.task, job.tries, await job.isLastTry()]);
    throw new Retry(60);
  }, { maxTries: 2, keep: 60 });
  const handle = await task.enqueue({});
  await assert.rejects(tasks.run(), Retry);
  assert.deepEqual(runs, [['call', 0, false], ['call', 1, true]]);
  await assert.rejects(handle.result(), { code: 'DEAD' });
});
