// Lets the suite add jobs and run a worker with the Node.js package.
'use strict';

const { once } = require('node:events');
const fs = require('node:fs');
const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');

const { Client, Postpone, UnansweredError, Worker } = require('disqo');

const fleet = JSON.parse(process.env.FLEET);
const [queue] = fleet.queues;
const tls = fleet.ca ? { ca: fs.readFileSync(fleet.ca) } : false;
const { discover, spread } = fleet;
const client = new Client({ addresses: fleet.nodes, username: fleet.user, password: fleet.password, discover, spread, tls });

const calls = {
  find: ({ key }) => client.find(queue, key),
  cancel_key: ({ key }) => client.cancelKey(queue, key),
  cancel: ({ id }) => client.cancel(id),
  state: async ({ id }) => (await client.show(id))?.state ?? null,
  progress: ({ id }) => client.progress(id),
};

async function serve(request) {
  if (request.call) {
    return `ok ${JSON.stringify(await calls[request.call](request))}`;
  }
  const options = {
    retry: fleet.retry,
    maxTries: fleet.maxtries || undefined,
    delay: request.delay,
    unique: request.key || undefined,
    replace: request.replace,
    maxDelay: request.max_delay,
  };
  const adds = Array.from({ length: request.callers ?? 1 }, () => client.add(queue, request.body, options));
  await Promise.allSettled(adds);
  await Promise.all(adds);
  return 'ok';
}

async function produce() {
  const failure = (error) => `${error instanceof UnansweredError ? 'unanswered' : 'error'} ${JSON.stringify(String(error))}`;
  for await (const line of readline.createInterface({ input: process.stdin })) {
    console.log(await serve(JSON.parse(line)).catch(failure));
  }
}

function note(event, name) {
  fs.appendFileSync('notes', `${event} ${name}\n`);
}

async function gate(name) {
  while (!fs.existsSync(`open-${name}`)) {
    await sleep(20);
  }
}

const actions = {
  ok() {},
  sleep: () => sleep(20),
  hold: (job, name) => gate(name),
  fail() {
    throw new Error('failed on purpose');
  },
  async holdfail(job, name) {
    await gate(name);
    note('fail', name);
    actions.fail();
  },
  async kill(job, name) {
    await gate(name);
    process.kill(process.pid, 'SIGKILL');
  },
  postpone() {
    throw new Postpone(48 * 3600);
  },
  cancel: (job) => once(job.signal, 'abort'),
  async progress(job, name) {
    job.progress('1%');
    await gate(`${name}-more`);
    job.progress('€'.repeat(200));
    await gate(name);
  },
};

async function handle(job) {
  const [action, name] = job.body.toString().split(' ');
  note('start', name);
  await actions[action](job, name);
  if (action !== 'cancel') {
    note('done', name);
  }
}

if (process.argv[2] === 'add') {
  produce();
} else {
  const options = { concurrency: fleet.handlers, roundRobin: fleet.round_robin, stopTime: fleet.stop_time, timeLimit: fleet.time_limit };
  new Worker(client, fleet.queues, handle, options).run().then(() => process.exit()); // a handler may still wait at its gate
}
