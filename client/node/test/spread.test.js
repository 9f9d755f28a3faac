'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');

const { Client } = require('disqo');
const { freePort, quiet, runScript, startCluster } = require('./broker');

const CLIENTS = 60; // one of three nodes stays unused in fewer than one in a billion runs

function spreading(t, options) {
  const client = new Client({ spread: true, log: quiet, ...options });
  t.after(() => client.close());
  return client;
}

const nodeOf = async (client) => String(await client.execute('CLUSTER', 'MYID'));

async function nodesOfNewClients(t, options) {
  const used = new Set();
  for (let i = 0; i < CLIENTS; i++) {
    used.add(await nodeOf(spreading(t, options)));
  }
  return used;
}

test('with spread, the first commands of clients reach all nodes, or all configured ones', async (t) => {
  const [first, second] = await startCluster(t);
  assert.equal((await nodesOfNewClients(t, { addresses: [first.address] })).size, 3);
  const configured = await nodesOfNewClients(t, { addresses: [first.address, second.address], discover: false });
  assert.deepEqual(configured, new Set([await nodeOf(first.client), await nodeOf(second.client)]));
});

test('with spread, the first adds keep their order, and a script needs no close', async (t) => {
  const [{ address, client }] = await startCluster(t);
  await client.execute('QSET', 'q', 'TTL', 2 ** 32 - 1); // the leader gives the queue one order
  await runScript('commonjs', `const c = new (require('disqo').Client)({ addresses: ['${address}'], spread: true });
    for (let i = 0; i < 100; i++) c.add('q', String(i));`);
  const jobs = await client.execute('GETJOB', 'COUNT', 100, 'FROM', 'q');
  assert.deepEqual(jobs.map((job) => Number(job[2])), Array.from({ length: 100 }, (_, i) => i));
});

test('with spread, a client stays at its configured address if the others cannot be reached', async (t) => {
  const [first] = await startCluster(t, freePort);
  assert.deepEqual(await nodesOfNewClients(t, { addresses: [first.address] }), new Set([await nodeOf(first.client)]));
});

test('with spread, a closed client and an outage give the usual errors', async (t) => {
  const addresses = [`127.0.0.1:${await freePort()}`];
  await assert.rejects(spreading(t, { addresses }).add('q', ''), { name: 'UnreachableError' });
  const closed = spreading(t, { addresses });
  await closed.close();
  await assert.rejects(closed.add('q', ''), { code: 'CLOSED' });
  assert.throws(() => new Client({ spread: 'yes' }), TypeError);
});
