/** Story: the nodes answer DNS queries of clients and resolvers, and a node that drains goes from the answers before it goes. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { hasBrowser, openBrowser } from '../harness/browser.ts';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';
import { flotilla, FlotillaProcess } from '../harness/process.ts';
import { dig, lookUp, type Resolver, startResolver } from './resolvers.ts';
import { has, Scratch } from './tools.ts';

const ZONE = 'lb.example.com';
const TTL_SECONDS = 2;
const STOP_TTL_SECONDS = 15;
/** Beside the port of the listener: nodes add the same offset. */
const DNS_PORT = 8082;
const addressOf = (id: string): string => `127.0.1.${id.slice(1)}`;
/** Longer than a UDP response. */
const LONG_TEXT = 'k'.repeat(1_500);
const ALL = ['n1', 'n2', 'n3'].map(addressOf);

describe.skipIf(!has('dig') || !has('unbound') || !has('dnsmasq'))('DNS', () => {
  let cluster: Cluster;
  let first: ClusterNode;
  const resolvers: Resolver[] = [];
  const scratch = new Scratch();
  const portOf = ({ webPort }: ClusterNode): number => webPort + DNS_PORT - 8080;

  beforeAll(async () => {
    cluster = await Cluster.start({
      backends: 2,
      document: (backends: readonly { id: string; port: number }[]) => ({
        listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ pool: 'api' }] }],
        pools: [
          {
            name: 'api',
            health: { path: '/ready', intervalMs: 2_000, timeoutMs: 2_000, unhealthyAfter: 1, healthyAfter: 1 },
            backends: backends.map(({ id, port }) => ({ id, address: `127.0.0.1:${port}` })),
          },
        ],
        steering: {
          dns: {
            port: DNS_PORT,
            zones: [
              {
                name: ZONE,
                ttlSeconds: TTL_SECONDS,
                records: [
                  { name: 'www', nodes: true, caa: [{ tag: 'issue', value: 'ca.example' }] },
                  { name: 'key', txt: [LONG_TEXT] },
                  { name: 'shop', values: [`www.${ZONE}`] },
                  { name: 'api', pool: 'api', service: '_http._tcp' },
                ],
              },
            ],
          },
        },
      }),
      envOf: (id) => ({ FLOTILLA_PUBLIC_ADDRESSES: `${addressOf(id)}${id === 'n2' ? ',fd00::2' : ''}` }),
    });
    [first] = cluster.nodes as [ClusterNode];
    await cluster.countedIn();
    for (const node of cluster.nodes)
      await waitFor(
        `${node.id} to answer`,
        async () => String(await lookUp(portOf(node), `www.${ZONE}`)) === String(ALL),
      );
    const place = { zone: ZONE, servers: cluster.nodes.map(portOf), scratch };
    resolvers.push(await startResolver('unbound', place), await startResolver('dnsmasq', place));
  });
  afterAll(async () => {
    for (const { server } of resolvers) await server.end();
    scratch.remove();
    await cluster?.[Symbol.asyncDispose]();
  });

  it('answers over UDP and TCP, and says which node it is', async () => {
    const port = portOf(first);
    expect(await dig(port, `www.${ZONE}`, '+tcp')).toMatch(/flags: qr aa rd;.*ANSWER: 3,/);
    expect(await dig(port, `www.${ZONE}`, '+nsid')).toContain('NSID: 6e 31 ("n1")');
    expect(await dig(port, `www.${ZONE}`, 'ANY')).toContain('"RFC8482"');
    expect(await dig(port, 'example.org')).toContain('status: REFUSED');
    expect(await lookUp(port, ZONE, 'NS')).toEqual(['n1', 'n2', 'n3'].map((id) => `${id}.ns.${ZONE}.`));
  });

  it('serves TXT and CAA records to resolvers, and keeps EDNS in errors', async () => {
    for (const { port } of resolvers) {
      const text = await waitFor('the text', async () => (await lookUp(port, `key.${ZONE}`, 'TXT'))[0]);
      expect(text.replaceAll(/[" ]/g, '')).toBe(LONG_TEXT);
      const caa = await waitFor('the policy', async () => (await lookUp(port, `shop.${ZONE}`, 'CAA'))[0]);
      expect(caa).toBe('0 issue "ca.example"');
    }
    expect(await dig(portOf(first), ZONE, '+opcode=15')).toMatch(/status: NOTIMP.*EDNS: version: 0/s);
    expect(await dig(portOf(first), ZONE, '+header-only')).toMatch(/status: FORMERR.*EDNS: version: 0/s);
  });

  it('omits the IPv6 address of a node that listens on IPv4 only, and shows why', async () => {
    expect(await dig(portOf(first), `www.${ZONE}`, 'AAAA')).toMatch(/status: NOERROR.*ANSWER: 0,/s);
    await waitFor('the reason', async () =>
      JSON.stringify((await first.call('GET', '/v1/steering')).body).includes('fd00::2'),
    );
    const { stdout, stderr } = await flotilla(['steering', '--local', '--server', first.api]);
    expect(stderr).toContain('n2: DNS: answers omit fd00::2 because bindAddress 127.0.0.1 accepts only IPv4');
    expect(stdout).toMatch(/^shop\S+ +www\S+ +CNAME www\.lb\.example\.com/m);
  });

  it('counts its responses, and explains a request from its name on', async () => {
    await waitFor('NXDOMAIN', async () => (await dig(portOf(first), `nobody.${ZONE}`)).includes('status: NXDOMAIN'));
    const metrics = async (): Promise<string> => (await first.call('GET', '/metrics')).body;
    await waitFor('the count', async () =>
      /^flotilla_dns_responses_total{result="nxdomain"} [1-9]/m.test(await metrics()),
    );
    expect(await metrics()).toContain(`flotilla_dns_targets{name="www.${ZONE}"} 3\n`);
    const { stdout } = await flotilla(['explain', `http://www.${ZONE}:8080/`, '--server', first.api]);
    expect(stdout.split('\n')[0]).toBe(`DNS answers www.${ZONE} with n1, n2, n3`);
  });

  it('has the same serial on all nodes, and a higher one after each change', async () => {
    const serials = async (): Promise<number[]> => {
      const found = await Promise.all(cluster.nodes.map((node) => lookUp(portOf(node), ZONE, 'SOA')));
      return found.map(([soa = '']) => Number(soa.split(' ')[2]));
    };
    const same = () =>
      waitFor('one serial', async () => {
        const [one = 0, ...others] = await serials();
        return others.every((other) => other === one) ? one : null;
      });
    const before = await same();
    await first.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 50 } });
    await waitFor('a higher serial', async () => (await same()) > before);
  });

  it('leaves out backends that are down, and keeps their names', async () => {
    const [down] = cluster.backends;
    const service = (): Promise<string[]> => lookUp(portOf(first), `_http._tcp.api.${ZONE}`, 'SRV');
    expect((await service()).length).toBe(2);
    await fetch(`http://127.0.0.1:${down?.port}/fail`, { method: 'POST' });
    await waitFor('one backend', async () => (await service()).length === 1);
    expect((await service())[0]).toContain(`b2.api.${ZONE}.`);
    expect(await lookUp(portOf(first), `b1.api.${ZONE}`)).toEqual(['127.0.0.1']);
    await fetch(`http://127.0.0.1:${down?.port}/recover`, { method: 'POST' });
  });

  it('drains a node only when resolvers have forgotten it', async () => {
    const [, second] = cluster.nodes as [ClusterNode, ClusterNode];
    const rest = ALL.filter((address) => address !== addressOf('n2'));
    const ask = () => Promise.all(resolvers.map(({ port }) => lookUp(port, `www.${ZONE}`)));
    await waitFor('resolvers to know all', async () => (await ask()).every((found) => found.length === 3));
    const drain = async (propagationMs: number): Promise<void> => {
      const { status, body } = await first.call('PUT', '/v1/members/n2/drain', {
        body: { propagationMs, deadlineMs: 1_000 },
      });
      expect(status, JSON.stringify(body)).toBeLessThan(300);
    };
    const state = async () => (await second.call('GET', '/v1/members/n2/drain')).body;
    await drain(0);
    expect(await state()).toMatchObject({
      phase: 'withdrawing',
      waitsFor: 'resolvers',
      propagationMs: TTL_SECONDS * 1_000 + 5_000,
    });
    // Extend the withdrawal while the lookups run, so that they do not race against its end.
    await drain(600_000);
    for (const node of cluster.nodes)
      await waitFor(
        'the answers without it',
        async () => String(await lookUp(portOf(node), `www.${ZONE}`)) === String(rest),
      );
    await waitFor('resolvers to forget it', async () => (await ask()).every((found) => String(found) === String(rest)));
    expect((await state()).phase).toBe('withdrawing');
    await drain(0);
    await waitFor('the next phase', async () => (await state()).phase !== 'withdrawing');
    // Both timestamps come from the replicated log, so their order does not depend on the speed of the machine.
    const { since, resolversUntil } = await state();
    expect(new Date(since).getTime()).toBeGreaterThanOrEqual(new Date(resolversUntil).getTime());
    await first.call('DELETE', '/v1/members/n2/drain');
    await waitFor('it to be back', async () => (await lookUp(portOf(first), `www.${ZONE}`)).length === 3);
  });

  it('goes on without a node that died, also for resolvers that had asked it', async () => {
    const [, , third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    const rest = ALL.filter((address) => address !== addressOf('n3'));
    await third.process.end('SIGKILL');
    const startMs = performance.now();
    await expect.poll(() => lookUp(portOf(first), `www.${ZONE}`), { timeout: 30_000 }).toEqual(rest);
    console.log(`a dead node left the answers after ${Math.round(performance.now() - startMs)} ms`);
    const ports = [portOf(first), ...resolvers.map(({ port }) => port)];
    const ask = () => Promise.all(ports.map((port) => lookUp(port, `www.${ZONE}`)));
    await expect.poll(ask, { timeout: 30_000 }).toEqual(ports.map(() => rest));
  });

  it.runIf(hasBrowser)('shows on the dashboard what a name answers with, and what not', async () => {
    const browser = await openBrowser();
    try {
      const { page, errors } = await browser.open(`http://${first.api}/`);
      const row = page.locator(`tr[data-name="www.${ZONE}"]`);
      await row.locator('.badge', { hasText: 'n1, n2' }).waitFor();
      expect(await row.locator('td[data-title="Without"]').innerText()).toBe('n3');
      await page.goto(`http://${first.api}/#/explain`);
      await page.locator('option[value="web"]').waitFor({ state: 'attached' });
      await page.locator('input[name="host"]').fill(`www.${ZONE}`);
      await page.getByRole('button', { name: 'Explain' }).click();
      await page.getByText(`DNS answers www.${ZONE} with n1, n2.`).waitFor();
      expect(errors).toEqual([]);
    } finally {
      await browser.close();
    }
  });

  it('stops a node only when resolvers have forgotten it, which leaves the other one without a quorum', async () => {
    const [, second] = cluster.nodes as [ClusterNode, ClusterNode];
    // A stopping node keeps serving for the TTL plus 5 s. Raising the TTL now leaves time for the lookups below,
    // while the entries that resolvers have already cached still expire after the short TTL.
    const config = (await first.call('GET', '/v1/config')).body;
    config.steering.dns.zones[0].ttlSeconds = STOP_TTL_SECONDS;
    expect((await first.call('PUT', '/v1/config', { body: config })).status).toBe(200);
    await waitFor('n2 to apply the new TTL', async () =>
      (await dig(portOf(second), `www.${ZONE}`)).includes(`\t${STOP_TTL_SECONDS}\tIN\tA\t`),
    );
    const watch = new FlotillaProcess([
      'watch',
      '--from',
      String((await first.status()).appliedIndex),
      '--server',
      first.api,
    ]);
    watch.start();
    try {
      const ended = second.process.end('SIGTERM');
      // Querying the resolvers any earlier would make them cache n2 with the long TTL.
      for (const node of [first, second])
        await expect.poll(() => lookUp(portOf(node), `www.${ZONE}`), { timeout: 30_000 }).toEqual([addressOf('n1')]);
      const ask = () => Promise.all(resolvers.map(({ port }) => lookUp(port, `www.${ZONE}`)));
      await expect.poll(ask, { timeout: 30_000 }).toEqual(resolvers.map(() => [addressOf('n1')]));
      expect((await fetch(`http://127.0.0.1:${second.webPort}/`)).status).toBe(200);
      expect(await second.call('GET', '/ready')).toMatchObject({ status: 503, body: { reasons: ['stopping'] } });
      expect((await ended).code).toBe(0);
      expect(watch.output).toContain(`www.${ZONE}: n2 removed`);
    } finally {
      await watch.end('SIGKILL');
    }
  });

  it('follows its own health checks without a quorum, denies no name, and can be stopped', async () => {
    const service = (): Promise<string[]> => lookUp(portOf(first), `_http._tcp.api.${ZONE}`, 'SRV');
    await waitFor('both backends', async () => (await service()).length === 2);
    await fetch(`http://127.0.0.1:${cluster.backends[1]?.port}/fail`, { method: 'POST' });
    await waitFor('only b1', async () => /^[^,]* b1\.api[^,]*$/.test(String(await service())));
    const { stdout } = await flotilla(['steering', '--local', '--server', first.api]);
    expect(stdout).toMatch(/^api\S+ +b1 +A 127\.0\.0\.1 +b2 \(fails local checks\)$/m);
    await waitFor('SERVFAIL', async () =>
      /status: SERVFAIL.*EDE: 14/s.test(await dig(portOf(first), `nobody.${ZONE}`)),
    );
    expect((await first.process.end('SIGTERM')).code).toBe(0);
  });
});
