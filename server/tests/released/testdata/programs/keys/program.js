// Replaces, finds and cancels jobs as a user of release 0.6 does. The argument is the address of a broker.
'use strict';

const { Client, Worker } = require('disqo');

async function main() {
  const client = new Client({ addresses: [process.argv[2]] });
  await client.add('index', 'old', { unique: 'page', replace: true, delay: 600, maxDelay: 6000 });
  const latest = await client.add('index', 'new', { unique: 'page', replace: true });
  console.log(`found the new job: ${await client.find('index', 'page') === latest}`);
  await client.add('index', 'unwanted', { unique: 'other' });
  console.log(`cancelled by key: ${await client.cancelKey('index', 'other')}`);

  const worker = new Worker(client, ['index'], (job) => {
    job.progress('42%');
    console.log(job.body.toString());
    worker.stop();
  }, { timeLimit: 60 });
  await worker.run();
  console.log(`cancelled when done: ${await client.cancel(latest)}`);
}

main();
