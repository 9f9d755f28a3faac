// The contract's table of errors, and idle connections. Proxies in front of one broker stand for nodes.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');

const { Client, RefusedError, UnansweredError, UnreachableError } = require('disqo');
const { freePort, quiet, startBroker, until } = require('./broker');
const { gate, recorder, skipping } = require('./helpers');
const { startProxy } = require('./proxy');

const ADD = /^ADDJOB /;

async function start(t) {
  const broker = await startBroker(t);
  const [first, second] = [await startProxy(t, broker.address), await startProxy(t, broker.address)];
  return {
    ...broker,
    first,
    second,
    /** Returns a client that has not met the two nodes yet. */
    connect(log = quiet) {
      first.writes = [];
      second.writes = [];
      return new Client({ addresses: [first.address, second.address], discover: false, log });
    },
    adds: () => [first.lines(ADD).length, second.lines(ADD).length],
  };
}

test('an error decides whether an add goes to the next node', async (t) => {
  const { adds, connect, first } = await start(t);
  for (const [refusal, withoutKey, withKey] of [
    ['LOADING wait'],
    ['LEAVING the node is leaving'],
    ['ERR max number of clients reached'],
    ['TRYAGAIN later'],
    ['NOREPL not enough nodes', UnansweredError],
    ['ERR the leader has failed', UnansweredError],
    ['OOM full'],
    ['MISCONF full'],
    ['NOREPL the others are out of memory'],
    ['PAUSED queue', RefusedError, RefusedError],
    ['NOPERM no', RefusedError, RefusedError],
    ['NEWCODE unknown', RefusedError, RefusedError],
  ]) {
    first.rule = (line) => ADD.test(line) && refusal;
    for (const [options, error] of [[{}, withoutKey], [{ unique: refusal }, withKey]]) {
      const adding = connect().add('q', 'x', options);
      await (error ? assert.rejects(adding, error) : adding);
      assert.deepEqual(adds(), [1, error ? 0 : 1], refusal);
    }
  }
});

test('after a lost reply, an add is repeated only if that is safe or allowed', async (t) => {
  const { adds, connect, first } = await start(t);
  first.rule = (line) => ADD.test(line) && (first.cut() ?? gate());
  for (const [options, repeats] of [[{}, false], [{ unique: 'k', replace: true }, false], [{ unique: 'k' }, true], [{ repeat: true }, true]]) {
    const adding = connect().add('q', 'x', options);
    await (repeats ? adding : assert.rejects(adding, UnansweredError));
    assert.deepEqual(adds(), [1, repeats ? 1 : 0]);
  }
});

test('a full node is passed but not avoided', async (t) => {
  const { adds, connect, first, second } = await start(t);
  const client = connect();
  first.rule = (line) => ADD.test(line) && 'OOM full';
  await client.add('q', 'x');
  await client.add('q', 'x', { followUp: true });
  second.rule = first.rule;
  await assert.rejects(client.add('q', 'x'), { code: 'OOM' });
  assert.deepEqual(adds(), [3, 3]);
});

test('a node that does not greet gets no add, and is avoided', async (t) => {
  const { adds, connect, first } = await start(t);
  const log = recorder();
  const client = connect(log);
  first.rule = gate;
  await client.add('q', 'x');
  await client.add('q', 'x');
  assert.deepEqual([adds(), log.matching(/does not answer/).length], [[0, 2], 1]);
});

test('a busy node is asked again, and keeps its connection', async (t) => {
  const { first } = await start(t);
  first.rule = (line) => ADD.test(line) && first.lines(ADD).length < 3 && 'TRYAGAIN later';
  await first.client.add('q', 'x');
  assert.deepEqual([first.lines(ADD).length, first.connections()], [3, 1]);
});

test('a configured address gets a second chance when its connection breaks', async (t) => {
  const { connect, first, second } = await start(t);
  const client = connect();
  await client.execute('PING');
  first.rule = () => {
    first.rule = () => undefined;
    first.cut();
    return gate();
  };
  await client.execute('PING');
  assert.deepEqual([first.writes.length, second.writes.length], [3, 0]);
});

test('a client uses a discovered address only while its configured one fails', async (t) => {
  const { first } = await start(t);
  const client = new Client({ addresses: [first.address], log: quiet });
  await client.add('q', 'x');
  first.rule = () => 'LOADING wait';
  await client.add('q', 'x');
  first.rule = () => undefined;
  const before = first.lines(ADD).length;
  await until('the client is back', async () => await client.add('q', 'x') && first.lines(ADD).length > before);
});

test('without any node, an add is known not to have run', async () => {
  const addresses = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  await assert.rejects(new Client({ addresses, log: quiet }).add('q', 'x'), UnreachableError);
});

test('a worker outlasts temporary errors and an outage', async (t) => {
  const { client, connect, first, kill, second, start: restart, work } = await start(t);
  const refusals = ['LOADING wait', 'TRYAGAIN later', 'OOM full', 'UNBLOCKED now'];
  first.rule = (line) => line.startsWith('GETJOB') && refusals.shift();
  second.rule = first.rule;
  work(() => undefined, { through: connect() });
  assert.equal((await client.wait(await client.add('q', 'x', { keep: 60 }))).status, 'done');
  await kill();
  await restart();
  assert.equal((await client.wait(await client.add('q', 'x', { keep: 60 }))).status, 'done');
});

const freezes = {
  'a frozen process': (t, seconds) => skipping(t)(seconds),
  'a suspended machine'(t, seconds) {
    const real = Date.now;
    t.mock.method(Date, 'now', () => real() + 1000 * seconds);
  },
};

for (const [what, freeze] of Object.entries(freezes)) {
  for (const resets of [true, false]) {
    test(`${what} does not use the connections that a gateway ${resets ? 'resets' : 'has dropped'}`, async (t) => {
      const { first } = await start(t);
      const use = () => Promise.all([first.client.add('q', 'x'), first.client.execute('GETJOB', 'NOHANG', 'FROM', 'empty')]);
      await use();
      first.forget(resets);
      freeze(t, 31);
      await use();
      await until('the old connections are closed', () => first.connections() === 2);
    });
  }
}

test('a reply that has waited through a freeze does not make its connection fresh', async (t) => {
  const { first } = await start(t);
  first.rule = (line) => {
    if (ADD.test(line)) {
      first.rule = () => undefined;
      first.forget(true);
      freezes['a suspended machine'](t, 31);
    }
  };
  await first.client.add('q', 'x');
  await first.client.add('q', 'x');
});

test('a connection that is in use stays', async (t) => {
  const { first } = await start(t);
  const skip = skipping(t);
  const ids = new Set();
  for (let i = 0; i < 8; i++) {
    ids.add(await first.client.execute('CLIENT', 'ID'));
    skip(5);
  }
  assert.equal(ids.size, 1);
});
