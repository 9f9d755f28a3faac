// Stands between a client and a broker. It records the client's writes, and refuses or delays commands. Words must not contain CR.
'use strict';

const { once } = require('node:events');
const net = require('node:net');

const { Client } = require('disqo');
const { quiet } = require('./broker');

const GREETING = /^(HELLO|CLIENT) ?/;
const MARK = 'refusal:'; // the broker echoes a refusal, so that it keeps its place among the replies
const ECHOED = new RegExp(`\\$\\d+\r\n${MARK}`, 'g');

/** Returns the words of each command in a write. */
function parse(text) {
  const lines = text.split('\r\n');
  const commands = [];
  while (lines.length > 1) {
    const count = Number(lines.shift().slice(1));
    commands.push(lines.splice(0, 2 * count).filter((_, i) => i % 2 === 1));
  }
  return commands;
}

const encode = (words) => `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;

async function forward(proxy, near, far) {
  for await (const text of near) {
    if (near.forgotten) {
      near.forgotten();
      continue;
    }
    const commands = parse(text);
    const lines = commands.map((words) => words.join(' '));
    if (!GREETING.test(lines[0])) {
      proxy.writes.push(lines);
    }
    for (const [i, words] of commands.entries()) {
      const refusal = await proxy.rule(lines[i]);
      far.write(encode(refusal ? ['ECHO', MARK + refusal] : words), 'latin1');
    }
  }
}

/**
 * Starts a proxy that ends with the test, and a client that knows only this address. `rule` gets each command as a line. It may return an
 * error, which the client gets instead of the broker's reply, or a promise, which holds up that connection.
 */
async function startProxy(t, target) {
  const sockets = new Set();
  const proxy = {
    writes: [],
    rule: () => undefined,
    /** Returns the writes in which a command matches. */
    seen: (pattern) => proxy.writes.filter((lines) => lines.some((line) => pattern.test(line))),
    /** Returns the commands that match. */
    lines: (pattern) => proxy.writes.flat().filter((line) => pattern.test(line)),
    /** Acts like a gateway that has forgotten the present connections: it resets them at their next write, or drops that silently. */
    forget: (resets) => sockets.forEach((socket) => { socket.forgotten = () => resets && socket.resetAndDestroy(); }),
    accepted: () => sockets.size,
    connections: () => [...sockets].filter((socket) => !socket.destroyed).length,
    cut: () => sockets.forEach((socket) => socket.destroy()),
  };
  const server = net.createServer({ noDelay: true }, (near) => {
    const far = net.connect({ host: '127.0.0.1', port: Number(target.split(':')[1]), noDelay: true });
    const end = () => [near, far].forEach((socket) => socket.destroy());
    sockets.add(near);
    far.setEncoding('latin1').on('data', (text) => near.write(text.replace(ECHOED, '-'), 'latin1')).on('error', end).on('close', end);
    forward(proxy, near.setEncoding('latin1'), far).then(end, end);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    server.close();
    proxy.cut();
  });
  proxy.address = `127.0.0.1:${server.address().port}`;
  proxy.client = new Client({ addresses: [proxy.address], discover: false, log: quiet });
  return proxy;
}

module.exports = { startProxy };
