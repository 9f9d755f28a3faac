// The driver for the tasks of the Node.js package. NODE_PATH leads to the package.
'use strict';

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
