// Uses jobs as a user of release 0.7 does. The argument is the address of a broker.
'use strict';

const { Bury, Client, Fail, Postpone, RefusedError, Worker } = require('disqo');

const DELIVERIES = 11;

async function main(address) {
  const client = new Client({ addresses: [address], discover: false });
  const ok = await client.add('mail', 'ok', { unique: 'k', uniqueFor: 60, priority: 1, retry: 60 });
  console.log(`one job for a key: ${ok === await client.add('mail', 'again', { unique: 'k' })}`);
  const ids = await Promise.all(['fails', 'postponed', 'buried', 'first'].map((body) => client.add('mail', body, { maxTries: 3 })));
  await client.add('paused', '').catch((error) => console.log(`refused: ${error instanceof RefusedError && error.code.toLowerCase()}`));
  await client.schedule('yearly', '@yearly', 'reports', 'run', { catchUp: true });
  await client.add('accounts', 'open', { group: 'ann' });

  await client.add('mail', 'old', { unique: 'page', replace: true, delay: 600, maxDelay: 6000 });
  const latest = await client.add('mail', 'new', { unique: 'page', replace: true });
  console.log(`found the new job: ${await client.find('mail', 'page') === latest}`);
  await client.add('mail', 'unwanted', { unique: 'other' });
  console.log(`cancelled by key: ${await client.cancelKey('mail', 'other')}`);

  const seen = [];
  const worker = new Worker(client, ['mail', 'accounts'], async (job) => {
    const body = job.body.toString();
    console.log(`${body} after ${job.tries} failures`);
    if (seen.push(body) === DELIVERIES) {
      worker.stop();
    }
    switch (`${body} ${seen.filter((other) => other === body).length}`) {
      case 'ok 1':
        job.progress('42%');
        job.setResult('12 pages');
        await job.add('next', 'second');
        break;
      case 'fails 1':
        throw new Error('busy');
      case 'postponed 1':
        throw new Postpone(0);
      case 'buried 1':
        throw new Bury('broken');
      case 'first 1':
        job.setBody('changed');
        throw new Postpone(1, { yield: true });
      case 'changed 1':
        throw new Fail('no such user');
      case 'open 1':
        throw new Postpone(1, { group: true });
    }
  }, { held: true, timeLimit: 60 });
  await worker.run();

  const { status, result } = await client.wait(ok, { timeout: 60 });
  console.log(`${status}: ${result}`);
  console.log(`buried: ${(await client.wait(ids[2])).status}`);
  console.log(`failed: ${(await client.wait(ids[3])).status}`);
  console.log(`cancelled when done: ${await client.cancel(latest)}`);
}

main(process.argv[2]);
