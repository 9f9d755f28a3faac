'use strict';

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { test } = require('node:test');
const { inspect } = require('node:util');

const { Client, UnreachableError } = require('disqo');

const { freePort, quiet, startBroker } = require('./broker');

const { withUrl } = require(path.join(path.dirname(require.resolve('disqo')), 'url.js'));

test('a URL gives the options that are not given beside it', () => {
  const full = 'disqos://app:pw@a?spread=true&discover=false';
  for (const [options, expected] of [
    [{ url: ' \n' }, { addresses: ['127.0.0.1'] }],
    [{ url: ' a:1, [::1]:2,b:,\n' }, { addresses: ['a:1', '[::1]:2', 'b'] }],
    [{ url: 'disqo://:@a/?spread=&ssl_ca_certs=' }, { addresses: ['a'], tls: false }],
    [{ url: 'disqo://app@a' }, { addresses: ['a'], username: 'app', tls: false }],
    [{ url: 'disqo://:p+%2C%40:%C3%A9@a' }, { addresses: ['a'], password: 'p+,@:é', tls: false }],
    [{ url: 'DISQOS://u:p@a?discover=false,disqos://u:p@b,c?spread=true' },
      { addresses: ['a', 'b', 'c'], username: 'u', password: 'p', tls: true, discover: false, spread: true }],
    [{ url: full, addresses: [''], username: '', password: 'other' },
      { addresses: ['a'], username: 'app', password: 'other', tls: true, discover: false, spread: true }],
    [{ url: full, addresses: ['b'], username: 'u', tls: false, discover: true, spread: false },
      { addresses: ['b'], username: 'u', password: 'pw', tls: false, discover: true, spread: false }],
  ]) {
    assert.deepEqual(JSON.parse(JSON.stringify(withUrl(options))), expected);
  }
});

test('a wrong URL is refused without showing its password', () => {
  for (const [url, problem] of [
    [',', /no node/],
    ['http://:s3cret@a', /must begin with disqo/],
    ['disqo://:s3cret@', /write each node/],
    ['disqo://:s3cret@a:70000', /write each node/],
    ['disqo://:s3cret@::1', /write each node/],
    ['disqo://:s3cret@a/0', /without a path/],
    ...['@', '/', '#', ',', '%', '?'].map((mark) => [`disqo://app:s3cret${mark}s3cret@a`, /percent-encode/]),
    ['disqo://app:1?s3cret@a', /unknown option/],
    ['disqo://app:1,s3cret@a', /first node only/],
    ['disqo://:s3cret@a,disqo://:other@b', /first node only/],
    ['a,disqos://b', /all nodes have disqos/],
    ['disqo://a?spread=s3cret', /true or false/],
    ['disqo://a?spread=true,b?spread=false', /different values/],
    ['disqo://a?ssl_ca_certs=ca.pem', /needs disqos/],
    ['disqos://a?ssl_ca_certs=/no/such/file', /cannot read .*ENOENT/],
    [`disqos://a?ssl_ca_certs=${encodeURIComponent(__filename)}`, /no certificate/],
  ]) {
    assert.throws(() => new Client({ url }), (error) => error instanceof TypeError && problem.test(error.message) && !inspect(error).includes('s3cret'), url);
  }
  assert.throws(() => Client.fromEnv({ url: 'a' }), /reads DISQO_URL/);
});

test('one URL has the nodes, the login and the CA file', async (t) => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'disqo-tls'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  const [cert, key] = ['cert.pem', 'key.pem'].map((name) => path.join(dir, name));
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=broker -addext subjectAltName=IP:127.0.0.1'.split(' ');
  execFileSync('openssl', [...request, '-keyout', key, '-out', cert], { stdio: 'ignore' });
  const { client } = await startBroker(t, '--tls-port', 'any', '--tls-cert-file', cert, '--tls-key-file', key);
  await client.execute('ACL', 'SETUSER', 'app', 'on', '>a+b,c@d', '~*', '+@all');
  const [, port] = /tls_port:(\d+)/.exec(await client.execute('INFO', 'server'));
  const untrusting = `disqos://app:a+b%2Cc%40d@127.0.0.1:${await freePort()},127.0.0.1:${port}?discover=false`;
  const url = `${untrusting}&ssl_ca_certs=${encodeURIComponent(cert)}`;
  const whoAmI = async (options) => String(await new Client({ url, log: quiet, ...options }).execute('ACL', 'WHOAMI'));
  assert.equal(await whoAmI({}), 'app');
  assert.equal(await whoAmI({ tls: { minVersion: 'TLSv1.3' } }), 'app');
  await assert.rejects(whoAmI({ password: 'wrong' }), { code: 'WRONGPASS' });
  await assert.rejects(whoAmI({ url: untrusting }), UnreachableError);
  await assert.rejects(whoAmI({ tls: { servername: 'other.invalid' } }), UnreachableError);

  process.env.DISQO_URL = url;
  t.after(() => delete process.env.DISQO_URL);
  assert.equal(String(await Client.fromEnv({ log: quiet }).execute('ACL', 'WHOAMI')), 'app');
  assert.equal(new Client().nodes.inOrder()[0].name, '127.0.0.1:7711');
});
