// A worker on three nodes, of which one fails.
'use strict';

const assert = require('node:assert/strict');
const { describe, test } = require('node:test');

const { Bury, Client } = require('disqo');
const { quiet, startCluster, until } = require('./broker');
const { gate } = require('./helpers');

describe('three nodes', { concurrency: 2 }, () => {
  for (const signal of ['SIGKILL', 'SIGSTOP']) {
    test(`a worker finishes its jobs at the other nodes after a ${signal} of the only one that it was given`, async (t) => {
      const [failing, { client, work }] = await startCluster(t);
      const ids = await Promise.all(['done', 'dead'].map((body) => failing.client.add('q', body, { keep: 60, replicate: 3 })));
      const failed = gate();
      const started = [];
      const dead = [];
      work(async (job) => {
        started.push(String(job.body));
        await failed;
        job.setResult(String(await job.isLastTry()));
        return String(job.body) === 'dead' && Promise.reject(new Bury('no'));
      }, { through: new Client({ addresses: [failing.address], log: quiet }), concurrency: 2, onDead: (job) => dead.push(job.id) });
      await until('both jobs run', () => started.length === 2);
      failing.signal(signal);
      failed.open();
      assert.equal(String((await client.wait(ids[0], { timeout: 60 })).result), 'false');
      await until('the other job is dead', () => dead.length > 0);
      await client.wait(await client.add('q', 'later', { keep: 60, replicate: 1 }), { timeout: 60 });
      assert.deepEqual([started, dead], [['done', 'dead', 'later'], [ids[1]]]);
    });
  }
});
