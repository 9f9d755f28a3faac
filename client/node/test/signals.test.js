// These tests send signals to workers in processes of their own.
'use strict';

const assert = require('node:assert/strict');
const { describe, test } = require('node:test');

const { runScript, startBroker, until } = require('./broker');

/** Runs a worker whose only handler hangs. `main` may use `worker`, and prints "running" when the job has begun. */
async function startScript(t, main) {
  const { address, client } = await startBroker(t);
  const id = await client.add('q', 'x');
  const script = runScript('commonjs', `
    const { Client, Worker } = require('disqo');
    const { setTiming } = require('./helpers');
    setTiming({ after() {} }, { stuckMs: 1, hurriedMs: 1, cancelMs: 3600000 });
    let job;
    let onJob = () => {};
    const worker = new Worker(new Client({ addresses: ['${address}'] }), ['q'], (given) => {
      job = given;
      onJob();
      console.log('running');
      return new Promise(() => {});
    }, { stopTime: 3600 });
    ${main}`);
  script.catch(() => undefined); // the test awaits it later
  t.after(() => script.child.kill('SIGKILL'));
  await script.prints(/running/);
  return { client, id, script };
}

/** Repeats a SIGINT, which counts only after the echoes of the first signal. */
const interrupt = (script) => until('the process has ended', () => !script.child.kill('SIGINT'));

describe('signals', { concurrency: 3 }, () => {
  for (const first of ['SIGINT', 'SIGTERM']) {
    test(`${first} says what the worker waits for, and a SIGINT ends the wait`, async (t) => {
      const { client, id, script } = await startScript(t, "process.on('SIGINT', () => {}); worker.run().then(() => process.exit());");
      script.child.kill(first);
      await script.prints(new RegExp(`stops because of ${first}, and waits up to 3600 s for 1 running job: q .*; press Ctrl-C again to stop now`));
      await interrupt(script);
      await script;
      const { state, tries } = await client.show(id);
      assert.deepEqual([state, tries], ['queued', 0]);
    });
  }

  test('an echo, a second SIGTERM, and a listener that calls stop do not end the wait', async (t) => {
    const { script } = await startScript(t, `
      process.on('SIGINT', () => worker.stop());
      worker.run().then(() => process.exit());
      onJob = () => {
        let now = performance.now();
        performance.now = () => now;
        for (const [ms, signal] of [[0, 'SIGINT'], [49, 'SIGINT'], [2, 'SIGTERM'], [1000, 'SIGTERM'], [0, 'SIGINT']]) {
          now += ms;
          process.emit(signal, signal);
          console.log(job.signal.aborted);
        }
      };`);
    assert.equal((await script).stdout, 'false\nfalse\nfalse\nfalse\ntrue\nrunning\n');
  });

  test('when run has resolved, Ctrl-C ends a process that a stuck handler keeps alive', async (t) => {
    const { script } = await startScript(t, `
      onJob = () => {
        job.limitTime(0.001);
        setInterval(() => {}, 1000);
      };
      worker.run().then(() => console.log('resolved'));`);
    await script.prints(/is stuck/);
    script.child.kill('SIGINT');
    await script.prints(/resolved/);
    script.child.kill('SIGINT');
    await assert.rejects(script, { signal: 'SIGINT' });
  });

  test('a worker whose handlers all wait for nothing does not exit by itself', async (t) => {
    const { script } = await startScript(t, `
      onJob = () => job.limitTime(0.001);
      process.on('beforeExit', () => console.log('nothing is left to do'));
      setTiming({ after() {} }, { reminderMs: 50 });
      worker.run().then(() => console.log('resolved'));`);
    await script.prints(/(cannot work any more[^]*){4}/);
    script.child.kill('SIGTERM');
    const { stdout, stderr } = await script;
    assert.equal(stdout, 'running\nresolved\nnothing is left to do\n');
    assert.match(stderr, /the worker stops because of SIGTERM\n/);
  });
});
