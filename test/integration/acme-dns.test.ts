/** A cluster publishes Pebble's dns-01 challenges in BIND and Knot, with dynamic updates and with a hook. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { IS_ROOT, NameServers, type Product, textsAt, TSIG_KEY } from '../harness/name-servers.ts';
import { Pebble } from '../harness/pebble.ts';

const pebble = new Pebble();
const dns = new NameServers();
let cluster: Cluster;
const HOOK = join(dns.folder, 'hook');
const CALLS = join(dns.folder, 'calls');
const FAILURE = join(dns.folder, 'failure');
/** With the file `failure`, it fails after it has published the record. */
const HOOK_SCRIPT = `knot() { knotc -s '${dns.folder}/knot.sock' "$@"; }
[ "$1" = present ] && change=zone-set ttl=60 || change=zone-unset
knot zone-begin hook.test; knot $change hook.test "$2" $ttl TXT "\\"$3\\""; knot zone-commit hook.test
echo "$# $*$FLOTILLA_CLUSTER_SECRET" >> '${CALLS}'
if [ "$1" = present ] && [ -e '${FAILURE}' ]; then echo 'the quota is used up' >&2; exit 3; fi`;

const documentWith = (settings: object) => ({
  settings,
  listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ respond: { status: 200 } }] }],
  certificates: [{ name: 'pebble', certPem: pebble.caPem }],
  secrets: [
    { name: 'tsig', value: `${TSIG_KEY}\n` },
    { name: 'file', value: `key "sha224" {\n\talgorithm hmac-sha224;\n\tsecret "${TSIG_KEY}";\n};\n` },
    { name: 'wrong', value: Buffer.alloc(32, 1).toString('base64') },
  ],
});

beforeAll(async () => {
  writeFileSync(HOOK, HOOK_SCRIPT);
  await Promise.all([pebble.start({}), dns.start()]);
  pebble.dnsPort = dns.ports.recorder;
  cluster = await Cluster.start({
    backends: 0,
    env: { FLOTILLA_CLUSTER_SECRET: 'a secret that encrypts the keys of this test' },
    settings: { acmeDnsHook: `sh '${HOOK}'` },
    document: documentWith({}),
  });
});
beforeEach(() => {
  pebble.accepted.length = 0;
  dns.answers.length = 0;
});
afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  pebble.close();
  await dns.close();
});

const ca = () => ({ directory: pebble.directory, ca: 'pebble' });
const accepted = (prefix: string) => pebble.accepted.filter((path) => path.startsWith(prefix));
const configure = (settings: object) => cluster.request('PUT', '/v1/config?changeApps=*', documentWith(settings));
const order = (name: string, ...domains: string[]) =>
  cluster.request('PUT', `/v1/certificates/${name}`, { acme: { domains, challenge: 'dns-01', ...ca() } });

/** Returns the error of the first attempt for a domain, or '' after its success. */
async function outcome(domain: string): Promise<string> {
  const { fault } = await waitFor(`an attempt for ${domain}`, async () => {
    const items: { domains: string[]; status: string; fault: string }[] = (
      await cluster.request('GET', '/v1/acme/certificates')
    ).items;
    return items.find(({ domains, status }) => domains.includes(domain) && status !== 'pending');
  });
  return fault;
}

const cleaned = (product: Product, name: string, remaining: string[] = []) =>
  waitFor(`the cleanup of ${name}`, async () => {
    expect(await textsAt(dns.resolver(product), name)).toEqual(remaining);
    return true;
  });

describe.each(['bind', 'knot'] as const)('%s', (product) => {
  const [zone, other, lagging] = [`${product}.test`, `other-${product}.test`, `lag-${product}.test`];
  const rfc2136 = () => ({ server: dns.address(product), keyName: 'flotilla', keySecret: 'tsig' });
  /** The nodes' resolver is BIND's internal view, which never gets a record. */
  const provide = (...dnsProviders: object[]) => configure({ dnsProviders, acmeResolvers: [dns.address('bind')] });

  beforeEach(async () => {
    dns.upstream = dns.resolver(product);
    await provide({ zone, rfc2136: rfc2136() }, { zone: other, rfc2136: rfc2136() });
  });

  it('publishes the values of an apex and its wildcard together, and removes only its own', async () => {
    await order(`apex-${product}`, `apex.${zone}`, `*.apex.${zone}`);
    expect(await outcome(`apex.${zone}`)).toBe('');
    // The fourth value has tested the key.
    expect(new Set(dns.answers.map(({ length }) => length))).toEqual(new Set([4]));
    await cleaned(product, `_acme-challenge.apex.${zone}`, ['foreign']);
  });

  it('publishes the record at the target of a CNAME in another zone', async () => {
    await order(`alias-${product}`, `*.alias.${zone}`);
    expect(await outcome(`*.alias.${zone}`)).toBe('');
    await cleaned(product, `target.${other}`);
  });

  it('publishes the record in a zone that is delegated to the same server', async () => {
    await order(`child-${product}`, `child.${zone}`);
    expect(await outcome(`child.${zone}`)).toBe('');
    await cleaned(product, `_acme-challenge.child.${zone}`);
  });

  it.each([
    ['setting', { algorithm: 'hmac-sha224' }],
    ['file', { keySecret: 'file' }],
  ])('signs with SHA-224 if the %s names it', async (name, change) => {
    await provide({ zone, rfc2136: { ...rfc2136(), keyName: 'sha224', ...change } });
    await order(`${name}-${product}`, `${name}.${zone}`);
    expect(await outcome(`${name}.${zone}`)).toBe('');
    await cleaned(product, `_acme-challenge.${name}.${zone}`);
  });

  it('ignores a CNAME that comes from a wildcard', async () => {
    const name = `_acme-challenge.wild.${zone}`;
    expect(await dns.upstream.resolveCname(name)).toEqual([`wrong.${other}`]);
    const { serial } = await dns.upstream.resolveSoa(other);
    await order(`wild-${product}`, `wild.${zone}`);
    expect(await outcome(`wild.${zone}`)).toBe('');
    expect((await dns.upstream.resolveSoa(other)).serial).toBe(serial);
  });

  it('uses the view of the CA if the resolver and unsigned queries see another one', async () => {
    const name = `_acme-challenge.split.${zone}`;
    expect(await dns.resolver('bind', 'internal').resolveCname(name)).toEqual([`internal.${zone}`]);
    await order(`split-${product}`, `split.${zone}`);
    expect(await outcome(`split.${zone}`)).toBe('');
    await cleaned(product, name, ['external']);
  });

  it.each([
    ['value', { keySecret: 'wrong' }, 'BADSIG'],
    ['name', { keyName: 'unknown' }, 'BADKEY'],
  ])('reports a TSIG key with a wrong %s, and places no order', async (name, change, reason) => {
    await provide({ zone, rfc2136: { ...rfc2136(), ...change } });
    await order('refused', `${name}.${zone}`);
    const fault = await outcome(`${name}.${zone}`);
    await cluster.request('DELETE', '/v1/certificates/refused');
    expect(fault).toMatch(new RegExp(`at ${dns.address(product)}: .*\\(${reason}\\)$`));
    expect(accepted('/order-plz')).toEqual([]);
  });

  it('waits for a secondary that lags before it starts the validation', async () => {
    const secondary = product === 'bind' ? 'knot' : 'bind';
    dns.upstream = dns.resolver(secondary, 'internal');
    await provide({ zone: lagging, rfc2136: rfc2136(), nameServers: [dns.address(product), dns.address('recorder')] });
    await order(`lag-${product}`, lagging);
    await waitFor('three polls of the secondary', () => dns.answers.length >= 3);
    expect([dns.answers.flat(), accepted('/chalZ')]).toEqual([[], []]);
    await dns.notify(secondary, lagging);
    expect(await outcome(lagging)).toBe('');
  });
});

describe('hook', () => {
  const calls = () => readFileSync(CALLS, 'utf8').split('\n').slice(0, -1);
  async function expectCalls(host: string, ...actions: string[]): Promise<void> {
    await waitFor('the cleanup', () => calls().some((line) => line.includes(' cleanup ')));
    const value = / ([\w-]{43})$/.exec(calls()[0]!)?.[1];
    expect(calls()).toEqual(actions.map((action) => `3 ${action} _acme-challenge.${host}. ${value}`));
    await cleaned('knot', `_acme-challenge.${host}`);
  }

  beforeEach(async (context) => {
    context.skip(!IS_ROOT, 'needs root for a name server on port 53');
    writeFileSync(CALLS, '');
    rmSync(FAILURE, { force: true });
    dns.upstream = dns.resolver('knot');
    await configure({ dnsProviders: [], acmeResolvers: [dns.address('knot')] });
  });

  it("runs the hook for an app with lego's arguments, and without the node's secrets", async () => {
    await cluster.request('PUT', '/v1/apps/app', {
      hosts: ['app.hook.test'],
      httpPort: 8081,
      httpsPort: 8082,
      routes: [{ respond: { status: 200 } }],
      acme: { challenge: 'dns-01', ...ca() },
    });
    expect(await outcome('app.hook.test')).toBe('');
    await expectCalls('app.hook.test', 'present', 'cleanup');
  });

  it('reports the output of a hook that fails, and removes its record', async () => {
    writeFileSync(FAILURE, '');
    await order('failing', 'failing.hook.test');
    const fault = await outcome('failing.hook.test');
    await cluster.request('DELETE', '/v1/certificates/failing');
    expect(fault).toBe(
      'acmeDnsHook present _acme-challenge.failing.hook.test ended with status 3: the quota is used up',
    );
    await expectCalls('failing.hook.test', 'present', 'cleanup');
  });

  it('completes the order and removes the record after the leader is killed', async () => {
    const leader = await cluster.leader();
    // The CA has validated the record by then, so the next leader knows of it only from the log.
    const withheld = pebble.withhold('/finalize-order');
    await order('killed', 'killed.hook.test');
    await withheld;
    expect(await textsAt(dns.upstream, '_acme-challenge.killed.hook.test')).toHaveLength(1);
    await leader.process.end('SIGKILL');
    expect(await outcome('killed.hook.test')).toBe('');
    await expectCalls('killed.hook.test', 'present', 'cleanup');
    expect(accepted('/order-plz')).toHaveLength(1);
  });
});
