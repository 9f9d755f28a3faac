// Renewals, lost leases and reports.
'use strict';

const assert = require('node:assert/strict');
const { describe, test } = require('node:test');

const { Client } = require('disqo');
const { quiet, startBroker, until } = require('./broker');
const { gate, recorder } = require('./helpers');
const { startProxy } = require('./proxy');

const RENEWAL = /^WORKING /;

/** Starts a broker, and a worker behind two proxies. It returns when a job runs. `end` gets the function with which its handler ends. */
async function startJob(t, options, workerOptions) {
  const broker = await startBroker(t);
  const [proxy, spare] = [await startProxy(t, broker.address), await startProxy(t, broker.address)];
  const through = new Client({ addresses: [proxy.address, spare.address], discover: false, log: quiet });
  const log = recorder();
  const id = await broker.client.add('q', 'x', { keep: 60, ...options });
  const runs = [];
  broker.work((job) => new Promise((resolve) => runs.push({ job, resolve })).then((last) => last?.()), { through, log, ...workerOptions });
  const { job, resolve: end } = await until('the job runs', () => runs[0]);
  t.after(() => runs.forEach(({ resolve }) => resolve()));
  function setRule(rule) {
    proxy.rule = rule;
    spare.rule = rule;
  }
  return { ...broker, end, id, job, log, proxy, runs, setRule, spare, lines: (pattern) => [...proxy.lines(pattern), ...spare.lines(pattern)] };
}

const abortOf = ({ signal }) => until('the signal aborts', () => signal.reason?.code);

describe('leases', { concurrency: 4 }, () => {
  test('renewals and failures have the token, and a success has none', async (t) => {
    const { client, end, id, job, lines, runs } = await startJob(t);
    assert.equal(await until('the lease is renewed', () => lines(RENEWAL)[0]), `WORKING ${id}:${job.token}`);
    end(() => Promise.reject('bad'));
    const second = await until('the job comes again', () => runs[1]);
    assert.ok(second.job.token > job.token);
    second.resolve();
    await client.wait(id);
    assert.deepEqual(lines(/^(NACK|ACKJOB) /), [`NACK ${id}:${job.token} REASON bad`, `ACKJOB ${id}`]);
  });

  test('a job with RETRY 0 is not renewed', async (t) => {
    const { client, end, id, lines, runs } = await startJob(t, { retry: 0, replicate: 1 }, { concurrency: 2 });
    const later = await client.add('q', 'x');
    await until('a later job is renewed', () => lines(RENEWAL).length > 0);
    assert.ok(lines(RENEWAL).every((line) => line.includes(later)));
    end();
    runs[1].resolve();
    assert.equal((await client.wait(id)).status, 'done');
  });

  test('a deleted job is cancelled, without an error in the log', async (t) => {
    const { client, end, id, job, log } = await startJob(t, { retry: 3 });
    await client.execute('DELJOB', id);
    assert.equal(await abortOf(job), 'LEASELOST');
    end(assert.fail);
    await log.gets(/was cancelled, or another worker may have it by now/);
    assert.deepEqual(log.matching(/^error/), []);
  });

  test('a stale worker cannot fail the delivery of another', async (t) => {
    const { client, end, id, job, log } = await startJob(t, { retry: 3 });
    await client.execute('NACK', id, 'FREE');
    await client.execute('GETJOB', 'WITHTOKEN', 'FROM', 'q');
    assert.equal(await abortOf(job), 'LEASELOST');
    end(assert.fail);
    await log.gets(/another worker may have it by now/);
    assert.equal((await client.show(id)).reason, null);
  });

  test('a handler that has not looked at its signal succeeds after its lease is lost', async (t) => {
    const { client, end, id, lines, setRule } = await startJob(t, { retry: 3 });
    const before = lines(RENEWAL).length;
    setRule((line) => RENEWAL.test(line) && 'NOJOB gone');
    await until('a renewal is refused', () => lines(RENEWAL).length > before);
    end();
    assert.equal((await client.wait(id)).status, 'done');
  });

  test('TRYAGAIN does not end a lease', async (t) => {
    const { end, job, lines, setRule } = await startJob(t);
    setRule((line) => RENEWAL.test(line) && 'TRYAGAIN a node is down');
    await until('the renewal is repeated', () => lines(RENEWAL).length > 4);
    assert.equal(job.signal.aborted, false);
    end();
  });

  for (const [fault, answer] of [['refused', () => 'TRYAGAIN later'], ['unanswered', gate]]) {
    test(`a lease ends when its renewals are ${fault} for its whole length`, async (t) => {
      const { end, job, lines, setRule } = await startJob(t, { retry: 2 });
      await until('the length is known', () => lines(RENEWAL).length > 1 || job.signal.aborted);
      setRule((line) => RENEWAL.test(line) && answer());
      assert.equal(await abortOf(job), 'LEASELOST');
      end();
    });
  }

  test('renewals and the report leave a frozen node', async (t) => {
    const { client, end, id, job, proxy, spare } = await startJob(t);
    proxy.rule = gate;
    await until('the other node renews', () => spare.lines(RENEWAL).length > 0);
    assert.equal(job.signal.aborted, false);
    end();
    await client.wait(id);
    assert.deepEqual(spare.lines(/^ACKJOB /), [`ACKJOB ${id}`]);
  });

  test('a report waits for the renewal under way', async (t) => {
    const { client, end, id, lines, log, setRule } = await startJob(t, { retry: 30, maxTries: 1 });
    const renewal = gate();
    const arrived = gate();
    setRule((line) => RENEWAL.test(line) && (arrived.open() ?? renewal));
    await arrived;
    end(assert.fail);
    await log.gets(/failed in try 1/);
    assert.deepEqual(lines(/^NACK /), []);
    renewal.open();
    assert.equal((await client.wait(id)).status, 'dead');
  });

  test('a job that comes again while its success is being reported does not run', async (t) => {
    const { client, end, id, lines, runs, setRule } = await startJob(t, {}, { concurrency: 2 });
    setRule((line) => line.startsWith('ACKJOB') && 'TRYAGAIN later');
    end();
    await until('the report is refused', () => lines(/^ACKJOB /).length > 0);
    await client.execute('ENQUEUE', id);
    await until('the worker has fetched the job', async () => await client.execute('QLEN', 'q') === 0);
    setRule(() => undefined);
    await client.wait(id);
    assert.equal(runs.length, 1);
  });

  test('a failure is repeated only until the lease ends', async (t) => {
    const { end, job, lines, log, setRule } = await startJob(t, { retry: 2, maxTries: 1 });
    await until('the length is known', () => lines(RENEWAL).length > 1 || job.signal.aborted);
    setRule((line) => line.startsWith('NACK') && 'TRYAGAIN later');
    end(assert.fail);
    await log.gets(/did not hear how/);
  });

  test('a report goes without the part that is refused', async (t) => {
    const { client, end, id, job, log, setRule } = await startJob(t);
    setRule((line) => line.includes(' RESULT ') && 'ERR too large');
    job.setResult('result');
    end();
    assert.deepEqual(await client.wait(id), { status: 'done', result: null, reason: null });
    assert.equal(log.matching(/without its result: .*too large/).length, 1);
  });

  test('progress is cut between two characters', async (t) => {
    const { end, job, lines } = await startJob(t);
    job.progress('€'.repeat(200));
    const line = await until('the progress is sent', () => lines(/ PROGRESS /)[0]);
    assert.equal(Buffer.from(line.split(' PROGRESS ')[1], 'latin1').toString(), '€'.repeat(170));
    end();
  });

  test('a job is reported after a restart of the broker', async (t) => {
    const { client, kill, start, work } = await startBroker(t);
    const id = await client.add('q', 'x', { keep: 60 });
    const killed = gate();
    work(async (job) => {
      job.setResult('survived');
      await kill();
      killed.open();
    });
    await killed;
    await start();
    assert.equal(String((await client.wait(id)).result), 'survived');
  });
});
