// Needs a broker of the latest version.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');

const { App } = require('disqo');

const { runScript, startBroker, until } = require('./broker');

test('the examples of TASKS.md run', async (t) => {
  const broker = await startBroker(t);
  const page = fs.readFileSync(path.join(path.dirname(require.resolve('disqo/package.json')), 'TASKS.md'), 'utf8');
  const program = [...page.matchAll(/^```js\n([^]*?)^```$/gm)].map((match) => match[1]).join('\n');
  const end = 'await client.wait(await client.find(\'default\', `${batch.id}:then`) ?? batch.id);\nawait worker.stop();';
  const { stdout } = await runScript('module', `${program.replace('127.0.0.1:7711', broker.address)}\n${end}`);
  for (const text of ['receipt for order 7', 'cancelled: true', 'report.pdf', 'total: 50, done: 49, dead: 1', 'receipt for order 8',
    "state: 'done', file: 'report.pdf'", 'removed schedules: []', 'not resized: 13 the file is corrupt',
    'review of 7 ch_7', 'indexing page 2', '3 of 3 images are ready']) {
    assert.ok(stdout.includes(text), `${text} is missing in ${stdout}`);
  }
});

test('a cancelled batch takes its tasks along', async (t) => {
  const broker = await startBroker(t);
  const app = new App(broker.client);
  const step = app.task('step', () => undefined, { queue: 'q' });
  const batch = await app.batch([step.call({}), step.call({}, { delay: 3600 })], step.call({}));
  broker.work((job) => app.run(job));
  await until('one task is done', async () => (await batch.progress()).done === 1);
  const waiting = await broker.client.find('q', `${batch.id}:1`);
  assert.equal(await batch.cancel(), true);
  assert.equal((await broker.client.show(waiting)).outcome, 'deleted');
  await assert.rejects(batch.result(), { code: 'GONE' });
});
