import * as net from 'node:net';
import { hostname } from 'node:os';
import { basename } from 'node:path';
import * as tls from 'node:tls';

import { Connection } from './connection';
import { RefusedError, UnreachableError } from './errors';
import { listOf } from './fields';
import { classify, closedError } from './problems';
import type { Reply, Word } from './resp';

const DEFAULT_PORT = 7711;

/** Where a node listens. */
export interface Address {
  host: string;
  port: number;
  /** The node that must answer at a discovered address. A configured address has none. */
  id?: string;
}

export interface Login {
  username?: string;
  password?: string;
  tls?: boolean | tls.ConnectionOptions;
  name?: string;
}

/** Reads "host", "host:port" or "[IPv6]:port". */
export function parseAddress(text: string): Address {
  const match = /^(?:\[([^\]]+)\]|([^\s:/@[\]]+))(?::(\d+))?$/.exec(text.trim());
  const port = Number(match?.[3] ?? DEFAULT_PORT);
  if (!match || port < 1 || port > 65_535) {
    throw new TypeError('an address must look like "host:7711" or "[::1]:7711"; a URL belongs in the option url'); // it may have a password
  }
  return { host: match[1] ?? match[2], port };
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Opens the connections of a client: it connects, logs in, and checks that the right node answers. */
export class Dialer {
  private readonly tls?: tls.ConnectionOptions;
  private readonly commands: Word[][] = [];
  private readonly helloIndex: number;
  private readonly open = new Set<Connection>();
  closed = false;

  /** @param hosts Those of the configured addresses. */
  constructor(login: Login, private readonly hosts: string[]) {
    if (login.tls) {
      const options = login.tls === true ? {} : login.tls;
      this.tls = { ...options, secureContext: options.secureContext ?? tls.createSecureContext(options) };
    }
    if (login.username) {
      this.commands.push(['AUTH', login.username, login.password ?? '']);
    } else if (login.password) {
      this.commands.push(['AUTH', login.password]);
    }
    this.helloIndex = this.commands.length;
    const name = login.name || `${hostname()}:${process.pid}:${basename(process.argv[1] ?? 'node')}`;
    this.commands.push(['HELLO'], ['CLIENT', 'CAPA', 'leaving'], ['CLIENT', 'SETNAME', name.replace(/[^!-~]/g, '_')]);
  }

  /** Returns a connection that has yet to be started. `onHello` gets the reply to HELLO if the right node has answered. */
  prepare(address: Address, patienceMs: () => number, onHello: (hello: Reply[]) => void): Connection {
    if (this.closed) {
      throw closedError();
    }
    const check = (replies: Reply[]): void => {
      const index = replies.length - 1;
      if (index <= this.helloIndex) { // CLIENT may be disabled, and is not needed
        this.checkReply(address, replies[index], index === this.helloIndex);
      }
      if (index === this.helloIndex) {
        onHello(listOf(replies[index]));
      }
    };
    const connection = new Connection(formatAddress(address), { commands: this.commands, patienceMs, check });
    this.open.add(connection);
    void connection.closed.then(() => this.open.delete(connection));
    return connection;
  }

  /** Closes each connection when its calls have been answered, and opens no more. */
  async close(): Promise<void> {
    this.closed = true;
    const open = [...this.open];
    open.forEach((connection) => connection.retire());
    await Promise.all(open.map((connection) => connection.closed));
  }

  /** Throws if the reply to AUTH or HELLO rules the connection out. Only a configured address can refuse a login for good. */
  checkReply(address: Address, reply: Reply, isHello: boolean): void {
    const unreachable = (problem: string): Error => new UnreachableError('CONNECTION', `${formatAddress(address)}: ${problem}`);
    if (reply instanceof RefusedError) {
      if (address.id || classify(reply) !== 'final') {
        throw unreachable(reply.message);
      }
      const onlyLacksHello = isHello && (reply.code === 'NOPERM' || reply.code === 'ERR');
      if (!onlyLacksHello) {
        throw reply;
      }
    } else if (isHello && address.id && String(listOf(reply)[1]) !== address.id) {
      throw unreachable(`the node ${address.id} does not answer here; set discover to false if the nodes' own addresses cannot be reached`);
    }
  }

  connect({ host, port, id }: Address): net.Socket {
    if (!this.tls) {
      return net.connect({ host, port });
    }
    const { servername, checkServerIdentity = tls.checkServerIdentity } = this.tls;
    const hosts = id ? [...this.hosts, host] : [host]; // nodes announce IP addresses, which their certificates may lack
    const names = servername ? [servername] : hosts;
    return tls.connect({
      ...this.tls,
      host,
      port,
      servername: names.find((name) => !net.isIP(name)),
      checkServerIdentity: (_, certificate) => {
        const errors = names.map((name) => checkServerIdentity(name, certificate));
        return errors.every(Boolean) ? errors[0] : undefined;
      },
    });
  }
}
