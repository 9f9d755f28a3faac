'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { test } = require('node:test');

const { Bury, Fail, NotReady, Postpone } = require('disqo');
const { startBroker, until } = require('./broker');

test('what a handler throws decides the outcome', async (t) => {
  const { client, work } = await startBroker(t);
  const thrown = { bury: new Bury('no\nway'), fail: new Fail('never'), error: new RangeError('bad', { cause: new Error('root') }), text: 'text' };
  work((job) => Promise.reject(thrown[job.body]));
  for (const [body, reason] of [['bury', 'no way'], ['fail', 'never'], ['error', 'RangeError: bad'], ['text', 'text']]) {
    const id = await client.add('q', body, { keep: 60, maxTries: 1 });
    assert.deepEqual(await client.wait(id), { status: 'dead', result: null, reason });
  }
});

test('a job that is postponed or not ready keeps its try, and gets its new body', async (t) => {
  const { client, work } = await startBroker(t);
  const errors = [new Postpone(0, { yield: true }), new Postpone(1, { group: true }), new NotReady('later')];
  work((job) => {
    job.setBody(`${job.body}+`);
    job.setResult(`${job.body} ${job.tries} ${typeof job.token}`);
    return errors.length > 0 && Promise.reject(errors.shift());
  }, { held: true });
  const { result } = await client.wait(await client.add('q', 'x', { keep: 60, maxTries: 1 }));
  assert.equal(String(result), 'x+++ 0 bigint');
});

test('a job can set its own time limit', async (t) => {
  const { client, work } = await startBroker(t);
  work((job) => {
    job.limitTime(0.05);
    return once(job.signal, 'abort');
  }, { timeLimit: 3600 });
  const { reason } = await client.wait(await client.add('q', 'x', { maxTries: 1 }));
  assert.equal(reason, 'the handler exceeded its time limit of 0.05 s');
});

test('a step is added once, and a refused one postpones its job', async (t) => {
  const { client, work } = await startBroker(t);
  await client.execute('PAUSE', 'next', 'in');
  const id = await client.add('q', 'x', { keep: 60, maxTries: 2 });
  work(async (job) => {
    await job.add('next', 'y', { step: 'one' });
    assert.equal(job.tries, 1);
  });
  await until('the job is postponed', async () => (await client.show(id)).state === 'delayed');
  assert.equal((await client.show(id)).tries, 0);
  await client.execute('PAUSE', 'next', 'none');
  await client.execute('ENQUEUE', id);
  assert.equal((await client.wait(id)).status, 'done');
  assert.equal(await client.execute('QLEN', 'next'), 1);
});

test('a follow-up outlasts an outage', async (t) => {
  const { client, kill, start, work } = await startBroker(t);
  await client.add('q', 'x');
  const id = await new Promise((resolve) => work(async (job) => {
    await kill();
    const adding = job.add('next', 'y');
    await assert.rejects(client.add('next', 'plain'));
    await start();
    resolve(await adding);
  }));
  assert.equal((await client.show(id)).queue, 'next');
});

test('a lease is renewed with a progress', async (t) => {
  const { client, work } = await startBroker(t);
  const id = await client.add('q', 'x', { keep: 60, retry: 4, maxTries: 1 });
  work((job) => {
    job.progress('1%');
    const end = Date.now() + 5000;
    return until('the first lease is over', () => Date.now() > end);
  });
  assert.equal((await client.wait(id)).status, 'done');
});
