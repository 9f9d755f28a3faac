'use strict';

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const net = require('node:net');
const os = require('node:os');
const path = require('node:path');
const { test } = require('node:test');

const { Client, RefusedError, UnreachableError, Worker } = require('disqo');
const { freePort, quiet, startBroker } = require('./broker');

test('adds of one tick share a write, and keep their order behind a lookup of the TTL', async (t) => {
  const { client } = await startBroker(t);
  const bodies = Array.from({ length: 200 }, (_, i) => String(i));
  const write = t.mock.method(net.Socket.prototype, 'write');
  await Promise.all(bodies.map((body, i) => client.add('q', body, i % 2 ? {} : { backoff: [1, 2] })));
  assert.equal(write.mock.calls.filter((call) => String(call.arguments[0]).includes('ADDJOB')).length, 1);
  const jobs = await client.execute('GETJOB', 'COUNT', 200, 'FROM', 'q');
  assert.deepEqual(jobs.map((job) => String(job[2])), bodies);
});

test('options reach the broker', async (t) => {
  const { client } = await startBroker(t);
  await client.execute('QSET', 'q', 'RATE', 50, 1, 'BACKOFF', 1, 2, 'TTL', 1000);
  const body = Buffer.from([255, 0]);
  const job = await client.show(await client.add('q', body, { delay: 4999.5, priority: 0, maxTries: 3, group: 'g', unique: 'k' }));
  assert.deepEqual([job.body, job.delay, job.priority, job['max-tries'], job.group, typeof job.ctime], [body, 5000, 0, 3, 'g', 'bigint']);
  assert.ok(job.ttl > 5900 && job.ttl <= 6000, `a TTL of ${job.ttl}`);
  await client.schedule('nightly', '@daily', 'q', 'x', { catchUp: true });
  assert.deepEqual([await client.unschedule('nightly'), await client.unschedule('nightly')], [true, false]);
});

test('impossible arguments are refused', async () => {
  const client = new Client({ addresses: [`127.0.0.1:${await freePort()}`], log: quiet });
  const impossible = [
    { attempts: 3 }, { delay: -1 }, { delay: NaN }, { delay: '5' }, { at: new Date(NaN) }, { at: new Date(), delay: 1 }, { replace: true },
    { uniqueFor: 1 }, { maxDelay: 1 }, { backoff: [5, 1] }, { maxTries: 1.5 }, { delay: 9, ttl: 5 }, { retry: 0, maxTries: 2 }, null,
  ];
  for (const options of impossible) {
    await assert.rejects(client.add('q', 'x', options), /^(Type|Range)Error/, JSON.stringify(options));
  }
  await assert.rejects(client.add('q', {}), TypeError);
  await assert.rejects(client.execute('multi'), TypeError);
  await assert.rejects(client.add('q', 'x'), UnreachableError);
  assert.throws(() => new Client({ addresses: ['redis://host:1'] }), TypeError);
  assert.throws(() => new Worker(client, 'q', () => {}), TypeError);
  assert.throws(() => new Worker(client, ['q'], () => {}, { ackOnReturn: true }), /no option ackOnReturn/);
  assert.throws(() => new Client({ host: '127.0.0.1' }), /no option host/);
});

test('a wait ends with its job, timeout, signal or client, and holds up no call', async (t) => {
  const { client } = await startBroker(t);
  const id = await client.add('q', 'x', { keep: 60 });
  const waits = Array.from({ length: 300 }, () => client.wait(id));
  const other = await client.add('q', 'y');
  await assert.rejects(client.wait(id, { timeout: 0.05 }), { code: 'TIMEOUT' });
  await assert.rejects(client.wait(id, { signal: AbortSignal.timeout(10) }), { name: 'TimeoutError' });
  await client.execute('ACKJOB', id, 'RESULT', '');
  for (const outcome of await Promise.all(waits)) {
    assert.deepEqual(outcome, { status: 'done', result: Buffer.alloc(0), reason: null });
  }
  assert.deepEqual(await client.outcomes([id, other]), new Map([[id, 'done']]));
  await Promise.all([assert.rejects(client.wait(other), { code: 'CLOSED' }), client.add('q', 'z'), client.close()]);
  await assert.rejects(client.add('q', 'z'), { code: 'CLOSED' });
});

test('a user has only its own rights', async (t) => {
  const { address, client } = await startBroker(t, '--user', 'mailer', 'on', '>s3cret', '~q', '+@consume', '+show');
  const login = (password) => new Client({ addresses: [address], username: 'mailer', password, log: quiet });
  await assert.rejects(login('s3cret').add('q', 'x'), { constructor: RefusedError, code: 'NOPERM' });
  await assert.rejects(new Worker(login('wrong'), ['q'], () => {}).run(), { code: 'WRONGPASS' });
  const id = await client.add('q', 'x', { keep: 60 });
  const worker = new Worker(login('s3cret'), ['q'], () => void worker.stop());
  await worker.run();
  assert.equal((await client.wait(id)).status, 'done');
});

test('TLS verifies the authority and the name', async (t) => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'disqo-tls'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  const [cert, key] = ['cert.pem', 'key.pem'].map((name) => path.join(dir, name));
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=broker -addext subjectAltName=DNS:broker.invalid'.split(' ');
  execFileSync('openssl', [...request, '-keyout', key, '-out', cert], { stdio: 'ignore' });
  const { client } = await startBroker(t, '--tls-port', 'any', '--tls-cert-file', cert, '--tls-key-file', key);
  const [, port] = /tls_port:(\d+)/.exec(await client.execute('INFO', 'server'));
  const add = (tls) => new Client({ addresses: [`127.0.0.1:${port}`], tls, log: quiet }).add('q', 'x');
  const ca = fs.readFileSync(cert);
  await add({ ca, servername: 'broker.invalid' });
  for (const tls of [true, { ca }, { servername: 'broker.invalid' }]) {
    await assert.rejects(add(tls), UnreachableError);
  }
});
