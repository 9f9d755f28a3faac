// What the tests of steps share.
'use strict';

const { App } = require('disqo');

const { startBroker, until } = require('./broker');
const { recorder } = require('./helpers');
const { startProxy } = require('./proxy');

/** Starts a broker, and an app that reaches it through a proxy. Its tasks are in the queue q. */
async function setUp(t, ...directives) {
  const broker = await startBroker(t, ...directives);
  const proxy = await startProxy(t, broker.address);
  const app = new App(proxy.client);
  const log = recorder();
  const { client } = broker;
  const body = async ({ id }) => String((await client.show(id)).body);
  let count = 0;
  return {
    app,
    broker,
    client,
    proxy,
    log,
    body,
    /** Registers a function of the run as a task, and enqueues it. */
    start: (run, options) => app.task(`task${count++}`, (_, members) => run(members), { queue: 'q', keep: 60, ...options }).enqueue({}),
    work: (options) => broker.run(app.worker({ queues: ['q'], stopTime: 0, log, logOutcomes: true, ...options })),
    saved: async (handle) => JSON.parse(await body(handle)).steps,
    /** Waits for a state, and returns the fields of SHOW. */
    async reaches(handle, state) {
      await until(`the state is ${state}`, async () => await handle.state() === state);
      return client.show(handle.id);
    },
  };
}

/** Returns a function that makes the function of a step, which notes its name in `ran` and returns it. */
function noting() {
  const ran = [];
  return Object.assign((name) => () => ran.push(name) && name, { ran });
}

module.exports = { noting, setUp };
