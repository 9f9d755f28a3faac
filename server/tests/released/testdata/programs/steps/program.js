// Continues two tasks with steps, as a user of release 0.7 does. The argument is the address of a broker.
'use strict';

const { App, Client } = require('disqo');

const app = new App(new Client({ addresses: [process.argv[2]] }));
const stop = new AbortController();
const ended = [];

app.task('fulfil', async ({ order }, { step, sleep }) => {
  try {
    console.log(`order ${order} has ${await step('charge', () => 'a second charge')}`);
    if (order === 1) {
      await sleep('cool-off', 1);
    }
    await step('ship', () => console.log(`order ${order} is shipped`));
  } finally {
    if (ended.push(order) === 2) {
      stop.abort();
    }
  }
}, { queue: 'orders' });

app.worker({ concurrency: 1 }).run({ signal: stop.signal });
