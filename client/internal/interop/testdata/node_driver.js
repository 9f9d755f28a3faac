// The driver for the tasks of the Node.js package. NODE_PATH leads to the package.
'use strict';

const { setTimeout } = require('node:timers/promises');
const { App, Bury, Client } = require('disqo');

const [addresses, queue, mode, argument] = process.argv.slice(2);
const app = new App(new Client({ addresses: addresses.split(',') }), { name: queue });
const defaults = { queue, retry: 3, keep: 3600 };

app.onEnqueue((message, next) => {
  message.headers.from = 'node';
  return next();
});

const echo = app.task('echo', ({ text, number }, { headers }) => ({ text, number, from: headers.from || '', by: 'node' }), defaults);

const child = app.task('child', ({ n }, { job }) => {
  if (n % 100 === 0) {
    throw new Bury('corrupt');
  }
  if (n % 100 === 1 && job.tries === 0) {
    throw new Error('busy');
  }
  console.log(`child ${n}`);
}, defaults);

const report = app.task('report', (_, { counts }) => {
  console.log(`report ${counts.total} ${counts.done} ${counts.dead} ${counts.unknown}`);
}, defaults);

app.task('order', async (_, run) => {
  const step = (name) => run.step(name, async () => {
    console.log(`step ${run.job.id} ${run.job.token} ${process.pid} ${Date.now()} ${name} ${run.idempotencyKey(name)}`);
    await setTimeout(20);
    return run.job.token;
  });
  const charge = await step('charge');
  await step('ship');
  await run.sleep('cool-off', 2);
  await step('review');
  await step('archive');
  console.log(`ordered ${run.job.id} ${charge}`);
}, defaults);

app.task('album', async (_, run) => {
  const cursor = run.cursor('pages', 0);
  for (let page = cursor.value; page < 3; page++) {
    console.log(`page ${run.job.id} ${page}`);
    await cursor.set(page + 1);
    await run.sleep(`rest ${page}`, 0.1);
  }
  return (await run.batch('children', () => Array.from({ length: 5 }, (_, n) => child.call({ n })))).done;
}, defaults);

const modes = {
  work: () => app.worker().run(),
  async echo() {
    const handle = await echo.enqueue({ text: argument, number: 2 ** 53 - 1 });
    console.log(JSON.stringify(await handle.result()));
  },
  async batch() {
    const calls = Array.from({ length: Number(argument) }, (_, n) => child.call({ n }));
    console.log((await app.batch(calls, report.call({}))).id);
  },
  async wait() {
    console.log(JSON.stringify(await app.batchHandle(argument).result()));
  },
  async apply() {
    child.periodic(argument, '0 5 * * * Europe/Amsterdam', { n: 2 });
    console.log((await app.apply()).join(' '));
  },
};

modes[mode]();
