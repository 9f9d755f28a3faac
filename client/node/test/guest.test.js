// These tests run scripts, because they are about the process as a whole.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { test } = require('node:test');

const { runScript, startBroker, until } = require('./broker');

const prelude = (address) => `const { Client, Worker } = require('disqo'); const client = new Client({ addresses: ['${address}'] });`;

test('a script exits without close, but not before its calls have ended', async (t) => {
  const { address, client } = await startBroker(t);
  const script = `${prelude(address)} client.add('q', 'x').then(() => setImmediate(() => console.log(process.getActiveResourcesInfo())));`;
  assert.doesNotMatch((await runScript('commonjs', script)).stdout, /TCP|Timeout/);
  assert.equal(await client.execute('QLEN', 'q'), 1);
});

test('failing handlers, hooks, logs and brokers do not end the process, and a hung handler does not keep it', async (t) => {
  const { address, client, kill } = await startBroker(t);
  const script = runScript('commonjs', `${prelude(address)}
    const broken = async () => { throw new Error('broken'); };
    const handlers = { hang: () => new Promise(() => {}), nothing: () => Promise.reject(), *generator() {} };
    const options = { concurrency: 2, stopTime: 0, done: broken, log: { warn: broken, error: broken } };
    new Worker(client, ['q'], (job) => handlers[job.body](), options).run().then(() => console.log(process.listenerCount('SIGTERM')));`);
  await client.add('q', 'hang');
  for (const body of ['nothing', 'generator']) {
    assert.equal((await client.wait(await client.add('q', body, { maxTries: 1 }))).status, 'dead');
  }
  await kill();
  script.child.kill('SIGTERM');
  assert.equal((await script).stdout, '0\n');
});

test('a blocked event loop is not taken for a frozen node', async (t) => {
  const { address, client } = await startBroker(t);
  await runScript('commonjs', `${prelude(address)} client.add('q', 'x'); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5500);`);
  assert.equal(await client.execute('QLEN', 'q'), 1);
});

test('the example of the README runs', async (t) => {
  const { address, client } = await startBroker(t);
  const page = fs.readFileSync(require.resolve('disqo/package.json').replace('package.json', 'README.md'), 'utf8');
  const [worker, ...untested] = [...page.matchAll(/```js\n([^]*?)```/g)].map(([, text]) => text.replace('127.0.0.1:7711', address));
  assert.deepEqual(untested, []);
  const working = runScript('module', `setInterval(() => {}, 1000); // as a handler may leave behind\n${worker}`);
  await until('the job is done', async () => /total_jobs_acked:1\b/.test(await client.execute('INFO', 'stats')));
  working.child.kill('SIGINT');
  assert.equal((await working).stdout, 'mail to ann\n');
});

test('the worker keeps nothing of a job that has ended', async (t) => {
  const { address } = await startBroker(t);
  const { stdout } = await runScript('commonjs', `${prelude(address)}
    const { Bury, Postpone, Retry } = require('disqo');
    const { quiet, until } = require('./broker');
    const errors = { fail: () => new Error('bad'), bury: () => new Bury('no'), later: () => new Postpone(60), retry: () => new Retry(60) };
    const references = [];
    let ended = 0;
    async function handle(job) {
      const error = errors[job.body]?.();
      references.push(...[job, job.body, error ?? {}].map((value) => new WeakRef(value)));
      if (String(job.body) === 'slow') {
        job.limitTime(0.001);
        await require('node:events').once(job.signal, 'abort');
      }
      if (error) {
        throw error;
      }
    }
    new Worker(client, ['q'], handle, { log: quiet, held: true, done: () => ended++, onDead() {} }).run();
    (async () => {
      for (const [i, body] of ['slow', 'done', ...Object.keys(errors)].entries()) {
        await client.add('q', body, { maxTries: body === 'retry' ? 2 : 1 });
        await until('the job has ended', () => ended > i);
        await until(body + ' is freed', () => gc() ?? references.every((reference) => !reference.deref()));
      }
      console.log(references.length);
      process.exit();
    })();`);
  assert.equal(stdout, '18\n');
});

test('import and require give the same values', async () => {
  const script = `import * as imported from 'disqo'; import { createRequire } from 'node:module';
    const required = createRequire(process.cwd() + '/')('disqo');
    console.log(Object.keys(required).filter((name) => imported[name] !== required[name]));`;
  assert.equal((await runScript('module', script)).stdout, '[]\n');
});
