/** Tests three sites behind one zone, through the answers of every node and with a client behind Unbound. */
import { delimiter, dirname } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { canMakeNetworks } from '../harness/lan.ts';
import { REPOSITORY } from '../harness/process.ts';
import { type Answers, HEALTHY, NODES, NODES_OF, type Site, Sites, SITES, SITES_WAIT, ZONE } from '../harness/sites.ts';
import { has, run } from '../interop/tools.ts';
import type { Step } from '../manual/page.ts';
import { runPage } from '../manual/run.ts';
import { Shell } from '../manual/shell.ts';

/** A node that gets no CPU time for three intervals looks dead, so no other test file runs at the same time. */
const INTERVAL_MS = 750;
const SHORT_FAILBACK_MS = 1_000;
const ENDLESS_FAILBACK_MS = 3_600_000;

const WITHOUT: Record<Site, Answers> = {
  fra: { www: 'nyc sgp', db: 'nyc', app: 'sgp' },
  nyc: { www: 'fra sgp', db: 'fra', app: 'sgp' },
  sgp: { www: 'fra nyc', db: 'nyc', app: 'nyc' },
};
const ONLY_FRA: Answers = { www: 'fra', db: 'fra', app: 'fra' };

const nodesOutside = (site: Site): string[] => NODES.filter((node) => !node.startsWith(site));

describe.skipIf(!canMakeNetworks() || !has('dig') || !has('unbound'))('three sites', () => {
  let sites: Sites;
  beforeAll(async () => {
    sites = await Sites.prepare({ intervalMs: INTERVAL_MS, failbackMs: SHORT_FAILBACK_MS });
  });
  beforeEach(() => sites.restore());
  afterAll(() => sites?.[Symbol.asyncDispose]());

  async function dig(server: string, ...args: readonly string[]): Promise<string[]> {
    const [program = '', ...prefix] = sites.lan.machine('client').within;
    const { stdout } = await run(program, [...prefix, 'dig', `@${server}`, '+short', ...args]);
    return stdout.trim().split('\n').sort();
  }

  async function expectLedgerOnStandby(): Promise<void> {
    for (const node of NODES) {
      expect(await sites.answer(node, 'ledger')).toBe('fra');
      const ledger = (await sites.status(node)).names.find(({ name }) => name === `ledger.${ZONE}`);
      expect(ledger?.targets[0]).toMatchObject({ site: 'nyc', state: 'standby', failbackInMs: expect.any(Number) });
    }
  }

  /** Queries the nodes continuously while `action` runs, and returns the distinct answers. */
  async function answersDuring(nodes: readonly string[], action: () => Promise<unknown>): Promise<Answers[]> {
    const seen = new Map<string, Answers>();
    let isDone = false;
    const sample = async (): Promise<boolean> => {
      const isLast = isDone;
      for (const answers of await Promise.all(nodes.map((node) => sites.answers(node))))
        seen.set(JSON.stringify(answers), answers);
      return isLast;
    };
    const sampling = waitFor('the action to end', sample, { everyMs: 250, timeoutMs: 240_000 });
    try {
      await action();
    } finally {
      isDone = true;
      await sampling;
    }
    return [...seen.values()];
  }

  /** Starts traffic once Unbound has forgotten the answers from before the last change. */
  async function startCleanTraffic(expected: Answers): Promise<void> {
    await sites.startTraffic();
    // 20 requests take two seconds, which is long enough for the answers cached by Unbound and the client to expire.
    await sites.waitForTraffic({ db: expected.db, app: expected.app }, 20);
    await sites.startTraffic();
  }

  async function expectNoFailedRequest(): Promise<void> {
    expect((await sites.stopTraffic()).failures).toEqual([]);
  }

  it('serves the same zone at all sites, and sends clients to sites by weight, priority and region', async () => {
    const soas = new Set<string>();
    for (const server of [...NODES.map((node) => sites.address(node)), '127.0.0.1']) {
      expect(await dig(server, ZONE, 'NS')).toEqual(SITES.map((site) => `${site}.ns.${ZONE}.`));
      expect(await dig(server, `fra.ns.${ZONE}`)).toEqual(NODES_OF.fra.map((node) => sites.address(node)));
      soas.add((await dig(server, ZONE, 'SOA')).join());
    }
    expect([...soas]).toEqual([expect.stringContaining(`hostmaster.${ZONE}.`)]);
    const european = await dig(sites.address('sgp1'), `app.${ZONE}`, '+subnet=10.1.2.0/24');
    expect(european).toEqual(NODES_OF.fra.map((node) => sites.address(node)));
    await sites.startTraffic();
    await sites.waitForTraffic(HEALTHY);
    await expectNoFailedRequest();
  });

  it('leaves a site out of each name for which it has too few healthy backends, but never all sites', async () => {
    await sites.stopBackends('nyc', 1);
    await sites.waitForAnswers(NODES, { ...HEALTHY, www: 'fra sgp' });
    await sites.stopBackends('nyc');
    await sites.waitForAnswers(NODES, WITHOUT.nyc);
    await startCleanTraffic(WITHOUT.nyc);
    await sites.waitForTraffic(WITHOUT.nyc);
    await expectNoFailedRequest();
    await sites.stopBackends('fra');
    await sites.stopBackends('sgp');
    await sites.waitForAnswers(NODES, { www: HEALTHY.www });
  });

  it('leaves out public addresses that are blocked, although their sites report that they can serve', async () => {
    sites.block('sgp1', 'tcp dport 80');
    sites.block('fra2', 'tcp dport 80');
    await sites.waitForAnswers(NODES, WITHOUT.sgp);
    const expected = ['fra1', 'fra3', 'nyc1'].map((node) => sites.address(node)).join();
    for (const node of NODES) {
      const isLeftOut = async () => (await sites.resolve(node, 'www')).sort().join() === expected;
      await waitFor(`${node} to leave out fra2`, isLeftOut, SITES_WAIT);
    }
    expect((await sites.status('nyc1')).sites).toContainEqual(
      expect.objectContaining({ name: 'sgp', contact: 'direct', readyNodes: 1 }),
    );
  });

  it('moves clients away from a site that lost power, and fails back only after the delay', async () => {
    await sites.configure(ENDLESS_FAILBACK_MS);
    await sites.powerOff('nyc1');
    await sites.waitForAnswers(nodesOutside('nyc'), WITHOUT.nyc);
    await startCleanTraffic(WITHOUT.nyc);
    await sites.waitForTraffic(WITHOUT.nyc);
    await expectNoFailedRequest();

    sites.powerOn('nyc1');
    // The short delay of db passes, and that of ledger does not.
    await sites.waitForAnswers(NODES, HEALTHY);
    await expectLedgerOnStandby();
    await sites.configure(SHORT_FAILBACK_MS);
    await sites.waitForAnswers(NODES, { ledger: 'nyc' });
  });

  it.for([
    ['fra', 'nyc'],
    ['fra', 'sgp'],
    ['nyc', 'sgp'],
  ] as const)('changes no answer if only the link between %s and %s is cut', async ([a, b]) => {
    const isRelayed = async (node: string, other: Site) =>
      (await sites.status(node)).sites.some(({ name, contact }) => name === other && contact === 'relayed');
    await sites.startTraffic();
    const seen = await answersDuring(NODES, async () => {
      sites.cut([[a, b]]);
      for (const node of NODES_OF[a]) await waitFor('a relayed report', () => isRelayed(node, b), SITES_WAIT);
      for (const node of NODES_OF[b]) await waitFor('a relayed report', () => isRelayed(node, a), SITES_WAIT);
      // These requests take longer than the checks of the addresses need to expire too.
      await sites.waitForTraffic({ db: HEALTHY.db }, 25);
    });
    expect(seen).toEqual([HEALTHY]);
    await expectNoFailedRequest();
  });

  it.for(SITES)('keeps %s from claiming the failover name while it is cut off from both others', async (site) => {
    const seen = await answersDuring(NODES, async () => {
      sites.cut(SITES.filter((other) => other !== site).map((other) => [site, other]));
      await sites.waitForAnswers(nodesOutside(site), WITHOUT[site]);
      for (const node of NODES_OF[site])
        await waitFor(`${node} to be cut off`, async () => (await sites.status(node)).isCutOff, SITES_WAIT);
      await sites.waitForAnswers(NODES_OF[site], { www: site, db: WITHOUT[site].db, app: site });
    });
    for (const node of nodesOutside(site)) expect((await sites.status(node)).isCutOff).toBe(false);
    for (const answers of seen) expect(Object.values(answers).join(' ')).toMatch(/^((fra|nyc|sgp) ?)+$/);
    // Not even for a moment may a node choose a site other than the primary and its successor.
    expect(new Set(seen.map(({ db }) => db))).toEqual(new Set([HEALTHY.db, WITHOUT[site].db]));
  });

  it('lets the only surviving site serve the failover name once the dead sites are drained there', async () => {
    for (const node of ['nyc1', 'sgp1']) sites.unplug(node);
    await sites.waitForAnswers(NODES_OF.fra, { www: 'fra', app: 'fra' });
    for (const node of NODES_OF.fra) expect(await sites.answer(node, 'db')).not.toBe('fra');
    for (const dead of ['nyc', 'sgp'])
      expect(await sites.node('fra1').call('PUT', `/v1/sites/${dead}/drain`, { body: {} })).toMatchObject({
        status: 200,
      });
    await sites.waitForAnswers(NODES_OF.fra, ONLY_FRA);
    await sites.startTraffic();
    await sites.waitForTraffic(ONLY_FRA);

    sites.powerOn('nyc1');
    sites.powerOn('sgp1');
    await sites.waitForAnswers(NODES, ONLY_FRA);
  });

  it('runs the commands of the manual, which evacuate a site from another one without a failed request', async () => {
    await using shell = new Shell({
      cwd: REPOSITORY,
      wrapper: sites.lan.machine('client').within,
      env: {
        ...process.env,
        PATH: [dirname(process.execPath), process.env['PATH']].join(delimiter),
        FLOTILLA_SERVER: `${sites.address('fra1')}:7400`,
      },
    });
    let isEvacuated = false;
    const afterStep = async ({ command }: Step): Promise<void> => {
      if (!command.includes('sites drain nyc')) return;
      await sites.stopBackends('nyc');
      for (const node of NODES) expect(await sites.answers(node)).toEqual(WITHOUT.nyc);
      await sites.waitForTraffic(WITHOUT.nyc, 10);
      await refuseLastSite();
      await sites.startBackends('nyc');
      isEvacuated = true;
    };
    await startCleanTraffic(HEALTHY);
    await sites.waitForTraffic(HEALTHY);
    await runPage(shell, 'docs/sites.md', { variant: 'npm', afterStep });
    expect(isEvacuated).toBe(true);
    await sites.waitForAnswers(NODES, HEALTHY);
    await sites.waitForTraffic(HEALTHY);
    await expectNoFailedRequest();
  });

  async function refuseLastSite(): Promise<void> {
    await sites.node('fra2').callUntilOk('PUT', '/v1/sites/sgp/drain', {});
    const { code, stderr } = await sites.node('nyc1').run('sites', 'drain', 'fra');
    expect(code).not.toBe(0);
    expect(stderr).toContain('fra is the last location');
    await sites.waitForAnswers(NODES, ONLY_FRA);
    await sites.node('nyc1').callUntilOk('DELETE', '/v1/sites/sgp/drain');
  }

  it('drains and unplugs one node of a site without a failed request', async () => {
    // All names then resolve to the nodes of fra, so that the drained node has traffic to lose.
    for (const site of ['nyc', 'sgp']) await sites.node('fra1').callUntilOk('PUT', `/v1/sites/${site}/drain`, {});
    await sites.waitForAnswers(NODES, ONLY_FRA);
    await startCleanTraffic(ONLY_FRA);
    expect(await sites.node('fra1').run('drain', 'fra3', '--wait')).toMatchObject({ code: 0 });
    for (const node of NODES) expect(await sites.resolve(node, 'www')).not.toContain(sites.address('fra3'));
    sites.unplug('fra3');
    await sites.waitForTraffic(ONLY_FRA, 20);
    await expectNoFailedRequest();
  });

  it('keeps a site without a quorum in the answers, and lets it follow failures and drains', async () => {
    for (const node of ['fra2', 'fra3']) sites.unplug(node);
    const running = ['fra1', 'nyc1', 'sgp1'];
    const hasNoLeader = async () =>
      ((await sites.node('fra1').call('GET', '/v1/status')).body as { leader?: unknown }).leader === null;
    await waitFor('fra1 to have no leader', hasNoLeader, SITES_WAIT);
    await sites.stopBackends('nyc');
    await sites.waitForAnswers(running, WITHOUT.nyc);
    for (const node of running) {
      const isAlone = async () => (await sites.resolve(node, 'db')).join() === sites.address('fra1');
      await waitFor(`${node} to leave out the dead nodes`, isAlone, SITES_WAIT);
    }
    await sites.node('nyc1').callUntilOk('PUT', '/v1/sites/sgp/drain', {});
    await sites.waitForAnswers(running, ONLY_FRA);
    await sites.startBackends('nyc');
    await sites.stopBackends('fra');
    await sites.waitForAnswers(running, { www: 'nyc', db: 'nyc', app: 'nyc' });
  });

  it('tells a restarted site about a drain and a failback delay that began while it was down', async () => {
    await sites.configure(ENDLESS_FAILBACK_MS);
    await sites.node('sgp1').process.end('SIGKILL');
    const running = nodesOutside('sgp');
    await sites.waitForAnswers(running, WITHOUT.sgp);
    await sites.stopBackends('nyc');
    await sites.waitForAnswers(running, { www: 'fra', ledger: 'fra' });
    await sites.startBackends('nyc');
    await sites.waitForAnswers(running, WITHOUT.sgp);
    await sites.node('nyc1').callUntilOk('PUT', '/v1/sites/sgp/drain', { reason: 'repair' });

    sites.powerOn('sgp1');
    await sites.waitForAnswers(NODES, WITHOUT.sgp);
    await expectLedgerOnStandby();
    expect((await sites.status('sgp1')).sites).toContainEqual(
      expect.objectContaining({ name: 'sgp', drain: expect.objectContaining({ by: 'nyc', reason: 'repair' }) }),
    );
  });
});
