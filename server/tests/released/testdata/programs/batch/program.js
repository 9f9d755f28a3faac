// Runs a batch as a user of release 0.7 does. The arguments are a broker's address, and optionally a batch's ID.
'use strict';

const { App, Client } = require('disqo');

async function main(address, id) {
  const app = new App(new Client({ addresses: [address] }));
  const stop = new AbortController();
  const resize = app.task('resize', () => console.log('resize'), { queue: 'images' });
  const notify = app.task('notify', (_, { counts }) => {
    console.log(`notify: ${counts.done} of ${counts.total}`);
    stop.abort();
  }, { queue: 'images' });

  const batch = id ? app.batchHandle(id) : await app.batch([resize.call({}), resize.call({})], notify.call({}));
  await app.worker().run({ signal: stop.signal });
  console.log(`batch: ${(await batch.result()).done} done`);
}

main(...process.argv.slice(2));
