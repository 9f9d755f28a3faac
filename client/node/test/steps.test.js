// Steps, sleeps and cursors.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');

const { App, Bury, Postpone, Retry, Suspended } = require('disqo');

const { startBroker, until } = require('./broker');
const { gate, setTiming, skipping } = require('./helpers');
const { noting, setUp } = require('./steps');

const SAVE = /^WORKING \S+ BODY/;
const ignore = () => undefined;

test('later deliveries skip the saved steps, also after KICKJOB', async (t) => {
  const { client, proxy, reaches, saved, start, work } = await setUp(t);
  const note = noting();
  const keys = new Set();
  const handle = await start(async ({ step, idempotencyKey, job }) => {
    keys.add(idempotencyKey('a'));
    const a = await step('a', note('a'));
    return a + await step('b', () => job.kicks === 0 ? Promise.reject(new Error(note('no')())) : note('b')());
  }, { maxTries: 2 });
  work();
  await reaches(handle, 'dead');
  assert.deepEqual(await saved(handle), { a: { value: 'a' } });
  await client.execute('KICKJOB', handle.id);
  assert.equal(await handle.result(), 'ab');
  assert.deepEqual([note.ran, keys.size], [['a', 'no', 'no', 'b'], 1]);
  assert.equal(proxy.lines(/ BODY /).length, 2);
});

test('a sleep uses no try, extends the TTL and outlasts an early delivery', async (t) => {
  const { client, log, proxy, reaches, saved, start, work } = await setUp(t);
  const errors = [];
  const handle = await start(({ sleep }) => sleep('s', 7200), { ttl: 180, maxTries: 1 });
  work({ done: (job, seconds, error) => errors.push(error), onDead: () => errors.push('dead') });
  const shown = await reaches(handle, 'delayed');
  const before = await saved(handle);
  assert.match(proxy.lines(/^NACK/)[0], / DELAY 7200 TTL 7380 BODY .*"steps":\{"s":\{"until":\d+(\.\d{1,3})?\}\}\} FREE$/);
  assert.ok(shown.tries === 0 && shown.ttl > 7300);
  await client.execute('ENQUEUE', handle.id);
  await until('it sleeps again', () => errors.length === 2);
  assert.deepEqual([await saved(handle), await handle.state()], [before, 'delayed']);
  assert.ok(errors.every((error) => error instanceof Suspended));
  assert.deepEqual([log.messages.length, log.matching(/^info .*: postponed/).length, proxy.lines(/^SHOW \S+ FULL LOCAL/)], [2, 2, []]);
  assert.equal(await handle.cancel(), true);
  assert.equal(await handle.state(), 'gone');
});

test('a task goes on after its sleep', async (t) => {
  const { reaches, start, work } = await setUp(t);
  const note = noting();
  const handle = await start(async ({ step, sleep, sleepUntil }) => {
    note('delivery')();
    await sleepUntil('past', new Date(0));
    const began = await step('began', Date.now);
    await sleep('short', 0.3);
    return Date.now() - began;
  });
  const endless = await start(({ sleep }) => sleep('long', 1e11));
  const failing = await start(({ sleep }) => sleep('short', 0.1).then(() => Promise.reject(new Retry(3600))));
  work();
  assert.ok(await handle.result() >= 300);
  assert.equal(note.ran.length, 2);
  assert.ok((await reaches(endless, 'delayed')).ttl > 1e9);
  assert.equal((await reaches(failing, 'retrying')).tries, 1);
});

test('a sleep stands, whatever the task does afterwards', async (t) => {
  const { app, log, reaches, saved, start, work } = await setUp(t);
  const note = noting();
  const released = gate();
  app.onRun((message, next) => next().catch((cause) => Promise.reject(new Bury('wrapped', { cause }))));
  const afterwards = [ignore, () => Promise.reject(new Bury('no')), ({ step }) => step('b', note('b')).catch(ignore), () => released];
  const handles = await Promise.all([
    ...afterwards.map((goOn) => start((run) => run.sleep('s', 3600).catch(() => goOn(run)), { timeLimit: 0.2 })),
    start(({ sleep }) => void sleep('s', 3600)),
  ]);
  work();
  for (const handle of handles) {
    assert.equal((await reaches(handle, 'delayed')).tries, 0);
    assert.deepEqual(Object.keys(await saved(handle)), ['s']);
  }
  released.open();
  assert.deepEqual([note.ran, log.matching(/^error/), log.matching(/: postponed/).length], [[], [], handles.length]);
});

test('an unsaved cursor travels with each kind of report', async (t) => {
  const { body, client, proxy, saved, start, work } = await setUp(t);
  const released = gate();
  const endings = [new Error('no'), new Retry(3600), new Postpone(3600), new Bury('no')].map((error) => () => Promise.reject(error));
  const withBody = ({ job }) => {
    job.setBody('{"steps": 1, "task": "other"}');
    throw new Postpone(3600);
  };
  const handles = await Promise.all([...endings, () => released, withBody].map((end) => start(async (run) => {
    const cursor = run.cursor('c', 0);
    await cursor.set(1);
    await cursor.set(2);
    await end(run);
  }, { timeLimit: 0.2, maxTries: 1 })));
  work();
  for (const handle of handles) {
    await until('it is reported', async () => ['dead', 'delayed'].includes((await client.show(handle.id)).state));
    assert.deepEqual(await saved(handle), { c: { cursor: 2 } });
  }
  released.open();
  assert.equal(await body(handles.at(-1)), '{"task": "other","steps":{"c":{"cursor":2}}}');
  assert.equal(proxy.lines(SAVE).length, 1, 'only BURY needs a save');
});

test('a cursor is saved once a second, and goes on after a stop', async (t) => {
  const { log, proxy, saved, start, work } = await setUp(t);
  const skip = skipping(t);
  const items = [];
  const handle = await start(({ cursor, step }) => step('loop', async () => {
    for (const next = cursor('c', 0); next.value < 9; await next.set(next.value + 1)) {
      items.push(next.value);
      if (next.value === 2) {
        skip(1);
      } else if (next.value === 5) {
        void worker.stop();
      }
    }
  }));
  const worker = work({ stopTime: 30 });
  await log.gets(/: interrupted/);
  await worker.stop();
  assert.deepEqual([await saved(handle), proxy.lines(SAVE).map((line) => /"cursor":(\d+)/.exec(line)[1])], [{ c: { cursor: 6 } }, ['3']]);
  work();
  await handle.result();
  assert.deepEqual(items, [0, 1, 2, 3, 4, 5, 6, 7, 8]);
});

test('a stopping worker gives a task back only after some progress', async (t) => {
  const { reaches, saved, start, work } = await setUp(t);
  const note = noting();
  const stopped = gate();
  const handle = await start(async ({ step }) => {
    await stopped;
    await step('a', note('a'));
    await step('b', note('b'));
  });
  const worker = work({ stopTime: 30 });
  await reaches(handle, 'running');
  const stop = worker.stop();
  stopped.open();
  await stop;
  assert.deepEqual([(await reaches(handle, 'queued')).tries, note.ran, await saved(handle)], [0, ['a'], { a: { value: 'a' } }]);
});

test('a cancelled step is saved only if it could not see that', async (t) => {
  const { saved, start, work } = await setUp(t);
  const [seeing, blind, aborted] = [gate(), gate(), gate()];
  const sees = await start((run) => run.step('a', () => {
    run.signal.addEventListener('abort', aborted.open);
    seeing.open();
    return aborted;
  }));
  const doesNot = await start(async ({ step }) => {
    await step('a', () => blind.open() ?? aborted);
    await step('b', ignore);
  });
  const worker = work();
  await Promise.all([seeing, blind]);
  await worker.stop();
  assert.deepEqual([await saved(sees), await saved(doesNot)], [undefined, { a: { value: null } }]);
});

test('a stop that abandons a task still saves its cursor', async (t) => {
  const { saved, start, work } = await setUp(t);
  setTiming(t, { cancelMs: 10 });
  const hangs = gate();
  const handle = await start(({ cursor }) => cursor('c', 0).set(1).then(() => new Promise(hangs.open)));
  const worker = work();
  await hangs;
  await worker.stop();
  assert.deepEqual(await saved(handle), { c: { cursor: 1 } });
});

test('a report waits for a save, and none follows it', async (t) => {
  const { log, proxy, reaches, start, work } = await setUp(t);
  const [answered, released] = [gate(), gate()];
  const ended = [];
  proxy.rule = (line) => SAVE.test(line) ? answered : undefined;
  const options = { timeLimit: 0.2, maxTries: 1 };
  const saving = await start(({ step }) => step('a', ignore), options);
  const late = await start(({ step }) => step('a', () => released).catch((error) => ended.push(error)), options);
  work();
  await log.gets(/exceeded its time limit/, 2);
  await reaches(late, 'dead');
  assert.equal(proxy.lines(/^NACK/).length, 1);
  answered.open();
  released.open();
  await reaches(saving, 'done'); // like any handler that finishes after its time limit
  assert.ok(await until('the late step ends', () => ended[0]) instanceof Suspended);
  assert.deepEqual([proxy.lines(SAVE).length, await late.state()], [1, 'dead']);
});

test('a save of a lost job changes nothing, and ends the delivery', async (t) => {
  const { client, log, proxy, saved, start, work } = await setUp(t);
  const note = noting();
  const losing = (lose) => start(async ({ step, job }) => {
    await step('a', () => lose(job.id).then(ignore)).catch(ignore);
    await step('b', note('b')).catch(ignore);
  });
  const stale = await losing((id) => client.execute('ENQUEUE', id).then(() => client.execute('GETJOB', 'WITHTOKEN', 'FROM', 'q')));
  work({ concurrency: 1 });
  await log.gets(/: interrupted/);
  await losing((id) => client.cancel(id));
  await log.gets(/: interrupted/, 2);
  assert.deepEqual([note.ran, await saved(stale), proxy.lines(/^ACKJOB/), log.matching(/^error/)], [[], undefined, [], []]);
});

test('a refused or unanswered save is not repeated, and the NACK carries the step', async (t) => {
  const { client, log, proxy, start, work } = await setUp(t);
  const note = noting();
  const faults = [() => 'NOPERM no permission', () => 'TRYAGAIN later', () => proxy.cut() ?? 'ERR unheard'];
  proxy.rule = (line) => SAVE.test(line) ? faults.shift()() : undefined;
  const handle = await start(async ({ step }) => {
    for (const name of 'abc') {
      await step(name, note(name));
    }
  }, { maxTries: 1 });
  work({ concurrency: 1 }); // so that the cut finds no fetch that waits
  assert.equal((await client.wait(handle.id)).status, 'done');
  assert.deepEqual([note.ran, proxy.lines(SAVE).length, new Set(proxy.lines(/^NACK .* BODY .* FREE$/)).size], [['a', 'b', 'c'], 3, 3]);
  assert.deepEqual([log.matching(/^warn .*was not confirmed/).length, log.matching(/: postponed/).length, log.matching(/^error/)], [3, 3, []]);
});

test('a task goes on at a full node, and a later save catches up', async (t) => {
  const { log, proxy, reaches, saved, start, work } = await setUp(t);
  proxy.rule = (line) => SAVE.test(line) && !line.includes('"c"') ? 'OOM no memory' : undefined;
  const handle = await start(async ({ step }) => {
    for (const name of 'abc') {
      await step(name, ignore);
    }
    throw new Bury('no');
  });
  work();
  await reaches(handle, 'dead');
  assert.deepEqual([Object.keys(await saved(handle)), log.matching(/^warn .*without saving/).length], [['a', 'b', 'c'], 1]);
});

test('a NACK with steps outlasts an outage, and fails the try if it is refused', async (t) => {
  const { proxy, reaches, saved, start, work } = await setUp(t);
  const outage = ['LOADING wait', 'LOADING wait'];
  const dead = [];
  proxy.rule = (line) => /^NACK .*"refused"/.test(line) ? 'OOM no memory' : /^NACK .*"late"/.test(line) && outage.shift();
  const late = await start(({ sleep }) => sleep('late', 3600));
  const refused = await start(({ sleep }) => sleep('refused', 3600), { maxTries: 1 });
  work({ onDead: (job) => dead.push(job.id) });
  assert.match((await reaches(refused, 'dead')).reason, /^the steps could not be saved: .*OOM/);
  assert.doesNotMatch(proxy.lines(/^NACK .* REASON/)[0], /DELAY|FREE|TTL/);
  await reaches(late, 'delayed');
  await until('onDead is called', () => dead.length > 0);
  assert.deepEqual([Object.keys(await saved(late)), outage, dead], [['late'], [], [refused.id]]);
});

test('state beyond max-job-size is taken back, and RETRY 0 is refused', async (t) => {
  const broker = await startBroker(t, '--max-job-size', 2000);
  const app = new App(broker.client);
  const task = app.task('task', async ({ size }, { step, cursor }) => {
    await cursor('c', 0).set(1);
    await step('large', () => 'x'.repeat(size));
  }, { queue: 'q' });
  const errors = [];
  broker.run(app.worker({ done: (job, seconds, error) => errors.push(String(error)) }));
  for (const size of [2000, 200000]) {
    const { id } = await task.enqueue({ size });
    assert.match((await broker.client.wait(id)).reason, /^StepError: "large" cannot be saved: .*exceeds max-job-size/);
    assert.deepEqual(JSON.parse((await broker.client.show(id)).body).steps, { c: { cursor: 1 } });
  }
  await broker.client.add('q', '{"task":"task"}', { retry: 0 });
  assert.match(await until('it has failed', () => errors[2]), /^StepError: .*without RETRY 0/);
});

test('other fields and entries keep their text', async (t) => {
  const { app, body, client, work } = await setUp(t);
  app.task('task', async (_, { step }) => {
    await step('__proto__', () => 'é');
    await step('1', () => 2);
    throw new Bury(await step('"q"', () => 'not saved'));
  });
  const entries = '"\\u0022q\\"" : {"value": "}\\\\", "more": 1.10},"9": [12345678901234567890123]';
  const rest = '"task" :"task","args": {"steps": 1.10, "n": 12345678901234567890},"x":"\\"steps\\":{,"';
  const id = await client.add('q', `\ufeff { "steps": {\n${entries} } , ${rest} }\n`);
  work();
  assert.equal((await client.wait(id)).reason, '}\\');
  assert.equal(await body({ id }), `{${rest},"steps":{${entries},"__proto__":{"value":"é"},"1":{"value":2}}}`);
});

test('state that does not fit fails a try, but only if it is used', async (t) => {
  const { app, client, work } = await setUp(t);
  app.task('task', ({ use }, run) => use && run[use]('a', use === 'step' ? ignore : 1));
  work();
  const ending = async (use, steps) => client.wait(await client.add('q', JSON.stringify({ task: 'task', args: { use }, steps }), { maxTries: 1, keep: 60 }));
  assert.deepEqual([(await ending(undefined, 5)).status, (await ending('step', null)).status], ['done', 'done']);
  const misfits = [
    ['step', 5], ['step', []], ['step', { a: 5 }], ['step', { a: {} }], ['step', { a: { until: 1 } }], ['cursor', { a: { value: 1 } }],
    ['step', { a: { value: [], bigint: [['length']] } }], ['sleep', { a: { until: 'soon' } }], ['batch', { a: { value: 1 } }], ['batch', { a: { batch: 1 } }],
  ];
  for (const [use, steps] of misfits) {
    assert.match((await ending(use, steps)).reason, /^Error: cannot .*"a"/);
  }
});

test('the wait for a deploy counts from the end of a sleep', async (t) => {
  const { client, proxy, work } = await setUp(t);
  const show = proxy.client.nodes.inOrder()[0];
  const send = show.send.bind(show);
  t.mock.method(show, 'send', async (purpose, queue, words, ...rest) => {
    const reply = await send(purpose, queue, words, ...rest);
    return words[0] === 'SHOW' ? [...reply, 'ctime', 1] : reply; // the job is decades old
  });
  const add = (seconds) => client.add('q', JSON.stringify({ task: 'new', steps: { a: { until: Date.now() / 1000 - seconds }, b: { until: 1 } } }), { maxTries: 1 });
  const [recent, old] = [await add(100), await add(4000)];
  work();
  assert.equal((await client.wait(old)).status, 'dead');
  assert.match(await until('it is given back', () => proxy.lines(/^NACK/).find((line) => line.includes(recent))), / DELAY 10\d [^]* FREE$/);
});
