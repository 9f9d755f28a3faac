// Runs real brokers in temporary directories. The variable DISQO names the program.
'use strict';

const { execFile, spawn } = require('node:child_process');
const { randomUUID } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const os = require('node:os');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');

const { Client, Worker } = require('disqo');

const LIMIT_MS = 60000;
const quiet = { warn() {}, error() {} };
const drawnPorts = new Set();

/** Waits for a condition, and returns its value. */
async function until(what, condition, limitMs = LIMIT_MS) {
  for (const end = Date.now() + limitMs; Date.now() < end; await sleep(20)) {
    const value = await condition();
    if (value) {
      return value;
    }
  }
  throw new Error(`not within ${limitMs} ms: ${what}`);
}

async function isFree(port) {
  const server = net.createServer().listen(port, '127.0.0.1');
  const free = await once(server, 'listening').then(() => true, () => false);
  await new Promise((resolve) => server.close(resolve));
  return free;
}

/**
 * Linux takes none of these ports for the local end of a connection. Nodes speak to each other 10,000 above. The tests of
 * the other languages use neither range. No port is returned twice, because a test may rely on nobody listening there.
 */
function freePort() {
  return until('a port is free', async () => {
    const port = 1024 + Math.floor(Math.random() * 976);
    if (drawnPorts.has(port)) {
      return false;
    }
    drawnPorts.add(port);
    return await isFree(port) && await isFree(port + 10000) && port;
  });
}

/** Starts a broker that ends with the test. Its client has no password. */
async function startBroker(t, ...directives) {
  const port = await freePort();
  const address = `127.0.0.1:${port}`;
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'disqo-node'));
  const words = ['--port', port, '--bind', '127.0.0.1', '--dir', dir, '--cluster-name', path.basename(dir), ...directives];
  const workers = [];
  const client = new Client({ addresses: [address], log: quiet });
  let child;
  const broker = {
    address,
    client,
    async start() {
      let log = '';
      child = spawn(process.env.DISQO || 'disqo', words, { stdio: ['ignore', 'ignore', 'pipe'] });
      child.stderr.on('data', (data) => { log += data; });
      await until('the broker answers', () => client.execute('PING').catch((error) => error.code === 'NOAUTH'))
        .catch((error) => { throw new Error(`${error.message}. Its log:\n${log}`); });
    },
    async kill() {
      if (child.kill('SIGKILL')) {
        await once(child, 'exit');
      }
    },
    signal: (name) => child.kill(name),
    /** Runs a worker until the test ends. */
    run(worker) {
      workers.push(worker);
      worker.run();
      return worker;
    },
    /** Runs a worker for the queue q. `through` is its client. */
    work: (handler, { through = client, ...options } = {}) => broker.run(new Worker(through, ['q'], handler, { stopTime: 0, ...options })),
  };
  t.after(async () => {
    const stopped = workers.map((worker) => worker.stop());
    await broker.kill();
    await Promise.all(stopped);
    fs.rmSync(dir, { recursive: true });
  });
  await broker.start();
  return broker;
}

/** Starts three nodes that know each other. With `advertisedPort`, they announce the ports that it returns. */
async function startCluster(t, advertisedPort) {
  const name = randomUUID();
  const nodes = [];
  for (let i = 0; i < 3; i++) {
    const more = advertisedPort ? ['--advertise-port', await advertisedPort()] : [];
    const node = await startBroker(t, '--cluster-name', name, ...more);
    await node.client.execute('CLUSTER', 'MEET', ...(nodes[0] ?? node).address.split(':'));
    nodes.push(node);
  }
  for (const { client } of nodes) {
    await until('the nodes are linked', async () => (await client.execute('HELLO')).filter((row) => String(row[3]) === '1').length === 3);
  }
  return nodes;
}

/**
 * Runs a script that can load the package, and call `gc`. The promise has the process as `child`, and rejects unless that exits with 0.
 * Its method `prints` waits for a pattern in either output.
 */
function runScript(type, text) {
  const words = ['--expose-gc', `--input-type=${type}`, '--eval', text];
  const script = promisify(execFile)(process.execPath, words, { cwd: __dirname, timeout: LIMIT_MS, killSignal: 'SIGKILL' });
  let output = '';
  [script.child.stdout, script.child.stderr].forEach((stream) => stream.on('data', (data) => { output += data; }));
  return Object.assign(script, { prints: (pattern) => until(`the script prints ${pattern}`, () => pattern.test(output)) });
}

module.exports = { freePort, quiet, runScript, startBroker, startCluster, until };
