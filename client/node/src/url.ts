// Reads the broker's URL. See docs/reference/url.md.
//
// No error quotes the URL: if a password lacks its percent-encoding, pieces of it can be anywhere.

import { readFileSync } from 'node:fs';

import type { ClientOptions } from './client';
import { parseAddress } from './dialer';

const NODE = /^(?:([a-z][a-z\d+.-]*):\/\/)?(?:([^@/?#]*)@)?([^@/?#]*)\/?(?:\?([^#]*))?$/i; // scheme, login, address, query
const USES_TLS = new Map([['disqo', false], ['disqos', true]]);
const OPTIONS = ['spread', 'discover', 'ssl_ca_certs'];
const ENCODE = 'percent-encode special characters in the login, such as @ , / ? # and %';

/** One of the parts between the commas. What it does not say is undefined. */
interface NodeUrl {
  secure?: boolean;
  username?: string;
  password?: string;
  address: string;
  query: URLSearchParams;
}

/** @internal Returns the options with the parts of their URL that they do not override. There is at least one address. */
export function withUrl(options: ClientOptions): ClientOptions & { addresses: string[] } {
  const nodes = parse(options.url?.trim() || '127.0.0.1');
  const [{ secure, username, password }] = nodes;
  const caFile = optionOf(nodes, 'ssl_ca_certs');
  if (caFile && !secure) {
    throw invalid('ssl_ca_certs needs disqos://');
  }
  const discover = flagOf(nodes, 'discover');
  const spread = flagOf(nodes, 'spread');
  const given = options.addresses?.filter((address) => address.trim() !== '') ?? [];
  return {
    addresses: given.length > 0 ? given : nodes.map((node) => node.address),
    username: options.username || username,
    password: options.password || password,
    tls: withAuthority(options.tls ?? secure, caFile),
    discover: options.discover ?? discover,
    spread: options.spread ?? spread,
    name: options.name,
  };
}

function invalid(problem: string): TypeError {
  return new TypeError(`the broker's URL is invalid: ${problem}`);
}

function parse(url: string): NodeUrl[] {
  const nodes = url.split(',').map((text) => text.trim()).filter(Boolean).map(parseNode);
  if (nodes.length === 0) {
    throw invalid('it has no node');
  }
  const [first] = nodes;
  for (const node of nodes) {
    if (node.secure !== undefined && node.secure !== Boolean(first.secure)) {
      throw invalid('either all nodes have disqos:// or none');
    }
    const hasLogin = node.username !== undefined || node.password !== undefined;
    if (hasLogin && (node.username !== first.username || node.password !== first.password)) {
      throw invalid(`give the login with the first node only, and ${ENCODE}`);
    }
  }
  return nodes;
}

function parseNode(text: string): NodeUrl {
  const match = NODE.exec(text);
  if (!match) {
    throw invalid(`write it as disqo://user:password@host:7711 without a path, and ${ENCODE}`);
  }
  const [, scheme = '', login = '', address, query] = match;
  if (scheme && !USES_TLS.has(scheme.toLowerCase())) {
    throw invalid('it must begin with disqo://, or with disqos:// for TLS');
  }
  const [username, ...password] = login.split(':');
  const node = {
    secure: USES_TLS.get(scheme.toLowerCase()),
    username: decoded(username),
    password: decoded(password.join(':')),
    address: checkedAddress(address.replace(/:$/, '')),
    query: new URLSearchParams(query),
  };
  if ([...node.query.keys()].some((name) => !OPTIONS.includes(name))) {
    throw invalid(`it has an unknown option; choose from: ${OPTIONS.join(', ')}`);
  }
  return node;
}

function checkedAddress(address: string): string {
  try {
    parseAddress(address);
    return address;
  } catch {
    throw invalid(`write each node as host, host:7711 or [::1]:7711, and ${ENCODE}`);
  }
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text) || undefined;
  } catch {
    throw invalid(ENCODE);
  }
}

/** An option may stand behind any node. */
function optionOf(nodes: NodeUrl[], name: string): string | undefined {
  const [value, ...others] = new Set(nodes.flatMap((node) => node.query.getAll(name)).filter(Boolean));
  if (others.length > 0) {
    throw invalid(`it gives ${name} different values`);
  }
  return value;
}

function flagOf(nodes: NodeUrl[], name: string): boolean | undefined {
  const value = optionOf(nodes, name);
  if (value !== undefined && value !== 'true' && value !== 'false') {
    throw invalid(`${name} must be true or false`);
  }
  return value === undefined ? undefined : value === 'true';
}

function withAuthority(tls: ClientOptions['tls'], caFile: string | undefined): ClientOptions['tls'] {
  if (!tls || !caFile) {
    return tls;
  }
  const options = tls === true ? {} : tls;
  return { ...options, ca: options.ca ?? readCertificates(caFile) };
}

/** Node.js accepts any text as `ca`, so a wrong file would only show as an unknown certificate of the broker. */
function readCertificates(file: string): string {
  let pem: string;
  try {
    pem = readFileSync(file, 'utf8');
  } catch (error) {
    throw invalid(`cannot read the file in ssl_ca_certs (${(error as NodeJS.ErrnoException).code})`);
  }
  if (!pem.includes('CERTIFICATE-----')) {
    throw invalid('the file in ssl_ca_certs has no certificate in PEM format');
  }
  return pem;
}
