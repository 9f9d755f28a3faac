'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { performance } = require('node:perf_hooks');
const { test } = require('node:test');

const { App, Client, Worker } = require('disqo');
const { quiet, startBroker, until } = require('./broker');
const { gate, skipping } = require('./helpers');
const { startProxy } = require('./proxy');

const REPORT = /^(ACKJOB|NACK) /;
const READY = /^GETJOB NOHANG LOCAL /;
const WAITING = /^GETJOB TIMEOUT /;

const verbsOf = (writes) => writes.map((lines) => lines.map((line) => line.split(' ', 1)[0]).join(' '));
const numbers = (count) => Array.from({ length: count }, (_, i) => String(i));

/** Starts a broker and a proxy. `client` goes to the broker directly, and `work` runs a worker behind the proxy. */
async function start(t) {
  const workers = [];
  t.after(() => workers.forEach((worker) => void worker.stop()));
  const { address, client } = await startBroker(t);
  const proxy = await startProxy(t, address);
  t.after(() => Promise.all(workers.map((worker) => worker.stop()))); // they have not had to wait for their blocking fetches
  return {
    address,
    client,
    proxy,
    add: (bodies, options, queue = 'q') => Promise.all(bodies.map((body) => client.add(queue, body, { keep: 60, ...options }))),
    finished: (ids) => Promise.all(ids.map((id) => client.wait(id, { timeout: 60 }))),
    work(handler, { queues = ['q'], through = proxy.client, ...options } = {}) {
      const worker = new Worker(through, queues, handler, { stopTime: 0, ...options });
      workers.push(worker);
      worker.run();
      return worker;
    },
  };
}

test('an add, a task and a delayed add take one round trip', async (t) => {
  const { proxy } = await start(t);
  const task = new App(proxy.client).declare('task', { queue: 'q' });
  await proxy.client.add('q', 'x');
  await task.enqueue({});
  await proxy.client.add('q', 'x', { delay: 60 }); // the queue's TTL is unknown
  await proxy.client.add('q', 'x', { delay: 60 });
  await task.enqueue({}, { backoff: [1, 2] });
  assert.deepEqual(verbsOf(proxy.writes), ['ADDJOB', 'ADDJOB', 'QGET', 'ADDJOB', 'ADDJOB', 'ADDJOB']);
});

test('an add does not wait for the reply to another one', async (t) => {
  const { proxy } = await start(t);
  const write = t.mock.method(net.Socket.prototype, 'write');
  const sent = (body) => until(`${body} is sent`, () => write.mock.calls.some((call) => String(call.arguments[0]).includes(body)));
  const replies = gate();
  proxy.rule = (line) => line.startsWith('ADDJOB') && replies;
  const first = proxy.client.add('q', 'first');
  await sent('first');
  const second = proxy.client.add('q', 'second');
  await sent('second');
  replies.open();
  await Promise.all([first, second]);
});

test('an add uses a remembered TTL while it is refreshed, but for at most a minute', async (t) => {
  const { client, proxy } = await start(t);
  const skip = skipping(t);
  const ttlOfAdd = async () => {
    await proxy.client.add('q', 'x', { delay: 1 });
    return Number(/ TTL (\d+)/.exec(proxy.seen(/^ADDJOB /).pop())[1]) - 1;
  };
  await client.execute('QSET', 'q', 'TTL', 1000);
  assert.equal(await ttlOfAdd(), 1000);

  await client.execute('QSET', 'q', 'TTL', 2000);
  const refresh = gate();
  proxy.rule = (line) => line.startsWith('QGET') && refresh;
  skip(10);
  assert.equal(await ttlOfAdd(), 1000);
  await proxy.client.add('q', 'plain');
  refresh.open();
  await until('the change is noticed', async () => await ttlOfAdd() === 2000);

  await client.execute('QSET', 'q', 'TTL', 3000);
  skip(61);
  assert.equal(await ttlOfAdd(), 3000);
});

for (const held of [false, true]) {
  test(`a busy worker takes one round trip for a job, ${held ? 'with' : 'without'} held`, async (t) => {
    const { add, finished, proxy, work } = await start(t);
    const ids = await add(numbers(20));
    work((job) => job.setResult(job.body), { held });
    assert.deepEqual((await finished(ids)).map(({ result }) => String(result)), numbers(20));
    await until('the worker is idle', () => proxy.seen(WAITING).length >= 2);
    assert.deepEqual(verbsOf(proxy.seen(/^(GETJOB|ACKJOB) /)).slice(0, 22), ['GETJOB', ...Array(20).fill('ACKJOB GETJOB'), 'GETJOB']);
    assert.ok(proxy.seen(REPORT).every(([, fetch]) => READY.test(fetch) && fetch.includes(' HELD ') === held));
  });
}

test('handlers that end together share a write, and no job is fetched without a handler', async (t) => {
  const { add, finished, proxy, work } = await start(t);
  const ids = await add(numbers(12));
  work(() => undefined, { concurrency: 4 });
  await finished(ids);
  await until('the worker is idle', () => proxy.seen(WAITING).length >= 2);
  assert.deepEqual(verbsOf(proxy.seen(REPORT)), Array(3).fill('ACKJOB ACKJOB ACKJOB ACKJOB GETJOB'));
  assert.ok(proxy.seen(/^GETJOB /).every((lines) => lines[lines.length - 1].includes(' COUNT 4 ')));
});

test('a failure and a task take a fetch along too', async (t) => {
  const { client, finished, proxy, work } = await start(t);
  const app = new App(client);
  const task = app.task('task', ({ fails }) => (fails ? Promise.reject(new Error('bad')) : 7), { queue: 'q', keep: 60, maxTries: 1 });
  const handles = await Promise.all([task.enqueue({ fails: true }), task.enqueue({})]);
  work((job) => app.run(job));
  await finished(handles.map(({ id }) => id));
  assert.deepEqual(verbsOf(proxy.seen(REPORT)), ['NACK GETJOB', 'ACKJOB GETJOB']);
});

for (const [roundRobin, order] of [[false, 'aaaabbb'], [true, 'abababa']]) {
  test(`a busy worker takes its queues in the order ${order}`, async (t) => {
    const { add, finished, proxy, work } = await start(t);
    const ids = [...await add([...'bbb'], {}, 'b'), ...await add([...'aaaa'], {}, 'a')];
    let started = '';
    work((job) => { started += job.body; }, { queues: ['a', 'empty', 'b'], roundRobin });
    await finished(ids);
    assert.equal(started, order);
    assert.deepEqual(verbsOf(proxy.seen(REPORT)), Array(7).fill('ACKJOB GETJOB'));
  });
}

test('handlers that end together keep the order of preference', async (t) => {
  const { add, finished, proxy, work } = await start(t);
  await add([...'bb'], {}, 'b');
  const together = gate();
  let started = '';
  work((job) => {
    started += job.body;
    return together;
  }, { queues: ['a', 'b'], concurrency: 2 });
  await until('both handlers are busy', () => started === 'bb');
  const ids = [...await add([...'bb'], {}, 'b'), ...await add([...'aa'], {}, 'a')];
  together.open();
  await finished(ids);
  assert.equal(started, 'bbaabb');
  assert.equal(verbsOf(proxy.seen(REPORT))[0], 'ACKJOB ACKJOB GETJOB GETJOB');
});

test('a fetch under way holds up no other handler', async (t) => {
  const { add, finished, proxy, work } = await start(t);
  const [first, ...others] = await add(numbers(6));
  const stalled = gate();
  const fetch = gate();
  proxy.rule = (line) => {
    if (READY.test(line)) {
      proxy.rule = () => undefined;
      stalled.open();
      return fetch;
    }
  };
  work((job) => job.id !== first && stalled, { concurrency: 2 });
  await finished([first, ...others]);
  fetch.open();
});

test('reports go alone while 32 fetches are under way', async (t) => {
  const { add, finished, proxy, work } = await start(t);
  const ids = await add(numbers(40));
  const fetches = gate();
  const handlers = [];
  proxy.rule = (line) => READY.test(line) && fetches;
  work(() => new Promise((resolve) => handlers.push(resolve)), { concurrency: 40 });
  await until('all handlers are busy', () => handlers.length === 40);
  for (const [i, end] of handlers.entries()) {
    end();
    await finished([ids[i]]);
  }
  assert.deepEqual(verbsOf(proxy.seen(REPORT)), [...Array(32).fill('ACKJOB GETJOB'), ...Array(8).fill('ACKJOB')]);
  fetches.open();
});

test('the hook runs before the next job, and only a quick one lets a fetch go with the report', async (t) => {
  const { add, proxy, work } = await start(t);
  const real = performance.now.bind(performance);
  let last;
  let next; // the hook decides what the clock says after it
  t.mock.method(performance, 'now', () => {
    last = next ?? real();
    next = undefined;
    return last;
  });
  await add(['quick', 'quick', 'slow', 'quick', 'quick']);
  const events = [];
  work(() => void events.push('job'), {
    done(job) {
      events.push('done');
      next = last + (String(job.body) === 'slow' ? 2 : 0);
    },
  });
  await until('all jobs are done', () => events.length === 10);
  assert.deepEqual(events, Array(5).fill(['job', 'done']).flat());
  assert.deepEqual(verbsOf(proxy.seen(REPORT)), ['ACKJOB', 'ACKJOB GETJOB', 'ACKJOB GETJOB', 'ACKJOB', 'ACKJOB GETJOB']);
});

test('a stopping worker fetches nothing with a report', async (t) => {
  const { add, proxy, work } = await start(t);
  await add(numbers(2));
  const stopped = gate();
  const worker = work(() => void worker.stop().then(stopped.open), { stopTime: 60 });
  await stopped;
  assert.deepEqual(verbsOf(proxy.seen(/^(GETJOB|ACKJOB|NACK) /)), ['GETJOB', 'ACKJOB']);
});

test('a job that arrives after the stop goes back, and keeps its try', async (t) => {
  const { add, client, proxy, work } = await start(t);
  const [, second] = await add(numbers(2));
  const stopped = gate();
  const started = [];
  const worker = work((job) => void started.push(String(job.body)), { stopTime: 60 });
  proxy.rule = (line) => void (READY.test(line) && worker.stop().then(stopped.open));
  await stopped;
  const { state, tries } = await client.show(second);
  assert.deepEqual([started, state, tries], [['0'], 'queued', 0]);
  assert.deepEqual(verbsOf(proxy.seen(REPORT)), ['ACKJOB GETJOB', 'NACK']);
});

test('a handler that is busy past its time limit gets no job', async (t) => {
  const { add, finished, proxy, work } = await start(t);
  const ids = await add(numbers(2), { maxTries: 1 });
  const late = gate();
  work((job) => {
    if (job.id === ids[0]) {
      job.limitTime(0.001);
      return late;
    }
  });
  await finished([ids[0]]);
  assert.deepEqual(verbsOf(proxy.seen(/^(GETJOB|NACK) /)), ['GETJOB', 'NACK']);
  late.open();
  await finished([ids[1]]);
});

test('no fetch goes with a report while a suspect waits or runs', async (t) => {
  const { add, address, client, proxy, work } = await start(t);
  const ids = await add(['neighbour', 'first', 'suspect', 'last']);
  await client.execute('DEQUEUE', ids[0], ids[1]);
  const crashing = net.connect(Number(address.split(':')[1]), '127.0.0.1');
  crashing.write('GETJOB HELD FROM q\r\n');
  await once(crashing, 'data');
  crashing.destroy();
  await until('the suspect is back', async () => (await client.show(ids[2])).state === 'queued');
  await client.execute('ENQUEUE', ids[0], ids[1]);

  const neighbour = gate();
  const started = [];
  work((job) => {
    started.push(String(job.body));
    return job.id === ids[0] && neighbour;
  }, { concurrency: 2, held: true });
  await until('the suspect waits, and its lease is renewed', () => proxy.writes.flat().some((line) => line.startsWith(`WORKING ${ids[2]}`)));
  assert.deepEqual(started, ['neighbour', 'first']);
  neighbour.open();
  await until('the last job is reported', () => proxy.writes.flat().includes(`ACKJOB ${ids[3]}`)); // a call of wait would end the isolation
  assert.deepEqual(started, ['neighbour', 'first', 'suspect', 'last']);
  assert.deepEqual(verbsOf(proxy.seen(REPORT)), ['ACKJOB GETJOB', 'ACKJOB', 'ACKJOB', 'ACKJOB GETJOB']);
});

for (const refusal of ['TRYAGAIN later', 'OOM the memory is full', 'NOPERM not for this user']) {
  test(`a job starts although the report before it gets ${refusal}`, async (t) => {
    const { add, finished, proxy, work } = await start(t);
    const [first, second] = await add(numbers(2));
    const repetitions = () => proxy.writes.filter(([line]) => line.startsWith(`ACKJOB ${first}`)).slice(1);
    proxy.rule = (line) => line.startsWith(`ACKJOB ${first}`) && refusal;
    const started = gate();
    const end = gate();
    work((job) => {
      job.setResult('result');
      if (job.id === second) {
        started.open();
        return end;
      }
    });
    await started;
    assert.equal(proxy.seen(WAITING).length, 1);
    await until('the report is repeated', () => repetitions().length > 0);
    await until('the lease is renewed', () => proxy.writes.some(([line]) => line.startsWith(`WORKING ${second}`)));
    assert.ok(repetitions().every((lines) => lines.length === 1));
    proxy.rule = () => undefined;
    end.open();
    await finished(refusal.startsWith('TRYAGAIN') ? [first, second] : [second]);
  });
}

test('a worker whose reports are all refused does not run ahead of them', async (t) => {
  const { add, finished, proxy, work } = await start(t);
  const ids = await add(numbers(5));
  proxy.rule = (line) => REPORT.test(line) && 'TRYAGAIN later';
  work(() => undefined);
  const firstReport = (id) => proxy.writes.find(([line]) => line === `ACKJOB ${id}`);
  await until('the second job is reported', () => firstReport(ids[1]));
  assert.deepEqual(verbsOf([firstReport(ids[0]), firstReport(ids[1])]), ['ACKJOB GETJOB', 'ACKJOB']);
  proxy.rule = () => undefined;
  await finished(ids);
});

for (const refusal of ['NOPERM no permission', 'TRYAGAIN later', 'LEAVING the node is leaving']) {
  test(`a report counts once although the fetch behind it gets ${refusal}`, async (t) => {
    const { add, finished, proxy, work } = await start(t);
    const ids = await add(numbers(4));
    proxy.rule = (line) => READY.test(line) && refusal;
    work(() => undefined);
    await finished(ids);
    await until('the worker is idle', () => proxy.seen(WAITING).length >= 5);
    assert.deepEqual(proxy.seen(REPORT).map(([line]) => line), ids.map((id) => `ACKJOB ${id}`));
    assert.equal(proxy.seen(READY).length, 4);
  });
}

test('a report whose connection breaks is repeated alone', async (t) => {
  const { add, finished, proxy, work } = await start(t);
  const ids = await add(numbers(2));
  proxy.rule = (line) => {
    if (REPORT.test(line)) {
      proxy.rule = () => undefined;
      proxy.cut();
      return gate(); // the broker gets nothing of this write
    }
  };
  work(() => undefined);
  await finished(ids);
  assert.deepEqual(verbsOf(proxy.seen(REPORT)), ['ACKJOB GETJOB', 'ACKJOB', 'ACKJOB GETJOB']);
});

test('a busy worker leaves a node that refuses it, and returns to its configured address', async (t) => {
  const { add, proxy, work } = await start(t);
  await add(numbers(2));
  const through = new Client({ addresses: [proxy.address], log: quiet }); // it discovers the broker's own address
  let jobs = 0;
  work(async () => {
    jobs++;
    await add(['more']);
  }, { through });
  await until('the worker is busy', () => proxy.seen(READY).length > 1);

  proxy.rule = (line) => /^(GETJOB|HELLO)/.test(line) && 'LEAVING the node is leaving';
  const jobsBefore = jobs;
  await until('the worker is busy at the other address', () => jobs > jobsBefore + 10);

  proxy.rule = () => undefined;
  const fetchesBefore = proxy.seen(READY).length;
  await until('the worker is back', () => proxy.seen(READY).length > fetchesBefore + 10);
});
