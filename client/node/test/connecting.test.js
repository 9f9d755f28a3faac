// The contract's rules for connecting: shared attempts, their pauses, and refusals that cost no connection.
'use strict';

const assert = require('node:assert/strict');
const { performance } = require('node:perf_hooks');
const { test } = require('node:test');

const { Client, RefusedError, UnreachableError } = require('disqo');
const { quiet, runScript, startBroker, until } = require('./broker');
const { gate, skipping } = require('./helpers');
const { startProxy } = require('./proxy');

const ADD = /^ADDJOB /;
const SICK = 'LEAVING This node cannot work';
const QUEUES = [...'abcdefgh']; // each has a connection of its own

async function start(t) {
  const broker = await startBroker(t);
  const [first, second] = [await startProxy(t, broker.address), await startProxy(t, broker.address)];
  const connect = (options) => new Client({ addresses: [first.address, second.address], discover: false, log: quiet, ...options });
  return { ...broker, first, second, connect };
}

/** Stops the package's clock, and returns a function that moves it. */
function stopClock(t) {
  let ms = performance.now();
  t.mock.method(performance, 'now', () => ms);
  return (moreMs) => { ms += moreMs; };
}

const addToEach = (client) => Promise.allSettled(QUEUES.map((queue) => client.add(queue, 'x')));

test('calls share an attempt and its error', async (t) => {
  const { first } = await start(t);
  first.rule = () => 'LOADING wait';
  const results = await addToEach(first.client);
  assert.ok(results.every(({ reason }) => reason instanceof UnreachableError && /LOADING/.test(reason.message)));
  assert.equal(first.accepted(), 1);
});

test('four attempts run at once after a success', async (t) => {
  const { first } = await start(t);
  await first.client.execute('PING');
  const thaw = gate();
  first.rule = (line) => line === 'HELLO' && thaw;
  const adding = addToEach(first.client);
  await until('the attempts have begun', () => first.accepted() >= 5);
  await first.client.execute('PING');
  assert.equal(first.accepted(), 5);
  thaw.open();
  assert.ok((await adding).every(({ value }) => value));
});

test('the pause grows until an attempt succeeds', async (t) => {
  const { first } = await start(t);
  const move = stopClock(t);
  const [node] = first.client.nodes.list;
  node.hasAlternative = true;
  const attempts = async () => {
    const before = first.accepted();
    await node.probe();
    return first.accepted() - before;
  };
  first.rule = () => 'LOADING wait';
  await attempts();
  for (const longestMs of [50, 100, 200, 400, 800, 1000, 1000]) {
    move(longestMs / 2 - 1);
    assert.equal(await attempts(), 0, `before ${longestMs} ms`);
    move(longestMs / 2 + 1);
    assert.equal(await attempts(), 1, `after ${longestMs} ms`);
  }
  first.rule = () => undefined;
  move(1000);
  assert.equal(await attempts(), 1);
  node.disconnect();
  first.rule = () => 'LOADING wait';
  assert.equal(await attempts(), 1);
  move(50);
  assert.equal(await attempts(), 1);
});

test('a call without another address waits for the next attempt, whose pause stays short while nothing listens', async (t) => {
  const { client, kill } = await start(t);
  await kill();
  const errors = new Set();
  for (let i = 0; i < 10; i++) {
    errors.add(await client.add('q', 'x').catch((error) => error));
  }
  assert.equal(errors.size, 10);
});

test('a wrong password is not tried for each call', async (t) => {
  const { first } = await start(t);
  const client = new Client({ addresses: [first.address], username: 'nobody', password: 'x', log: quiet });
  const began = performance.now();
  for (let i = 0; i < 100; i++) {
    await assert.rejects(client.add('q', 'x'), { code: 'WRONGPASS' });
  }
  assert.ok(first.accepted() <= 4 + (performance.now() - began) / 200);
});

test('neither a refusal nor a probe costs a connection', async (t) => {
  const { connect, first, second } = await start(t);
  const move = stopClock(t);
  for (const refusal of [SICK, 'LOADING wait', 'OOM full', 'PAUSED queue']) {
    for (const spread of [false, true]) {
      const before = [first.accepted(), second.accepted()];
      const client = connect({ spread });
      first.rule = (line) => ADD.test(line) && refusal;
      second.rule = first.rule;
      for (let i = 0; i < 50; i++) {
        await assert.rejects(client.add('q', 'x'), RefusedError);
        move(100);
      }
      assert.equal(Math.max(first.accepted() - before[0], second.accepted() - before[1]), 1, refusal);
      await client.close();
    }
  }
});

test('the only address gets a new connection once a second, because it may be a load balancer', async (t) => {
  const { first } = await start(t);
  const move = stopClock(t);
  first.rule = (line) => ADD.test(line) && SICK;
  for (let i = 0; i < 50; i++) {
    await assert.rejects(first.client.add('q', 'x'), RefusedError);
  }
  assert.equal(first.accepted(), 2);
  move(1001);
  first.rule = (line) => ADD.test(line) && first.accepted() === 2 && SICK;
  await Promise.all([first.client.add('q', 'x'), first.client.add('q', 'y')]);
  assert.equal(first.accepted(), 3);

  await addToEach(first.client);
  first.rule = (line) => ADD.test(line) && SICK;
  const before = first.accepted();
  for (let i = 0; i < 5; i++) {
    move(1001);
    await addToEach(first.client);
  }
  assert.equal(first.accepted() - before, QUEUES.length);
});

test('a call that gives up leaves its attempt to the next one', async (t) => {
  const { client, first } = await start(t);
  const id = await client.add('q', 'x');
  const thaw = gate();
  first.rule = (line) => line === 'HELLO' && thaw;
  for (let i = 0; i < 3; i++) {
    await assert.rejects(first.client.wait(id, { timeout: 0.01 }), { code: 'TIMEOUT' });
  }
  thaw.open();
  await first.client.add('q', 'x');
  assert.equal(first.accepted(), 1);
});

test('the connection to a slow node is used when it is ready', async (t) => {
  const { connect, first, second } = await start(t);
  const client = connect();
  const thaw = gate();
  first.rule = (line) => line === 'HELLO' && thaw;
  await client.add('q', 'x');
  thaw.open();
  second.rule = (line) => ADD.test(line) && SICK;
  await client.add('q', 'x');
  assert.deepEqual([first.accepted(), first.lines(ADD).length], [1, 1]);
});

test('a node that has stalled a call is probed within five seconds', async (t) => {
  const { connect, first } = await start(t);
  const skip = skipping(t);
  const client = connect();
  const [node] = client.nodes.list;
  for (let i = 0; i < 20; i++) {
    node.avoid(60000);
  }
  skip(5);
  await client.execute('PING');
  await until('it is probed', () => first.accepted() === 1);
});

test('a call that waits for the end of a pause keeps the process alive, and the pause does not', async (t) => {
  const { address, kill } = await start(t);
  await kill();
  const { stdout } = await runScript('module', `
    import { Client } from 'disqo';
    const client = new Client({ addresses: ['${address}'], log: { warn() {}, error() {} } });
    for (let i = 0; i < 3; i++) {
      await client.add('q', 'x').catch((error) => console.log(error.code));
    }`);
  assert.equal(stdout, 'CONNECTION\n'.repeat(3));
});
