/** Tests that a node without a vote holds addresses and locks and shares limits, in an in-process cluster of six. */
import type { StartSteering } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster } from '../../testing/index.ts';

const ADDRESS = { name: 'web', address: '10.0.0.100/24' };
const ROUTE = { match: {}, respond: { status: 200 }, filters: [{ type: 'rate-limit', requests: 100 }] };
const CONFIG = {
  listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [ROUTE] }],
  steering: { addresses: [ADDRESS] },
};

it('gives a non-voter an address, a lock and the shared limits, and moves the address when it stops', async () => {
  let isCapable = (_node: string): boolean => false;
  const renewedOn = new Set<string>();
  const reports = new Set<() => void>();
  const steering: StartSteering = (onMessage) => {
    let node = '';
    const report = (): void => {
      const addresses = isCapable(node)
        ? [{ ...ADDRESS, held: false, interface: 'eth0', foreign: false, fault: '' }]
        : [];
      const rest = { faults: [], secretHash: 'aa', neighbors: [], services: [], counts: [], responses: {} };
      onMessage({ type: 'status', addresses, ...rest });
    };
    reports.add(report);
    return {
      send(message) {
        if (message.type === 'renewed') renewedOn.add(node);
        if (message.type !== 'view') return;
        node = message.view.node;
        setImmediate(report);
      },
      close() {
        reports.delete(report);
        return Promise.resolve(false);
      },
    };
  };
  const cluster = new TestCluster({ bindAddress: '0.0.0.0' }, { steering });
  onTestFinished(() => cluster.close());
  const founders = await cluster.start(5);
  await Promise.all(founders.map((node) => node.whenReady()));
  await waitFor('the configuration', async () => {
    const { status, text } = await founders[0]!.request('/v1/config', { method: 'PUT', body: CONFIG });
    if (status !== 200) throw new Error(text);
    return true;
  });
  const learner = await cluster.join('n6', await cluster.leader());
  await learner.whenReady();
  const allow = (nodes: typeof isCapable): void => {
    isCapable = nodes;
    for (const report of reports) report();
  };
  const whenShared = (ratio: number) =>
    waitFor(`a share of ${ratio}`, async () => {
      const pages = await Promise.all(founders.map((node) => node.request('/metrics')));
      const ratios = pages.map(({ text }) => Number(/^flotilla_limit_share_ratio (.*)$/m.exec(text)?.[1]));
      return ratios.every((actual) => Math.abs(actual - ratio) < 0.01);
    });

  allow((node) => node === 'n6');
  await waitFor('a renewal on n6', () => renewedOn.has('n6'));
  // Six nodes share this thread, so a proposal can time out on a loaded machine and still be committed.
  await learner.request('/v1/leases/job', { method: 'POST', body: { holder: 'cron', ttlMs: 60_000 } });
  await waitFor('the lock', async () => (await learner.request('/v1/leases')).text.includes('"cron"'));
  expect((await learner.request('/v1/steering/failing-nodes')).body).toEqual({ items: [] });
  await whenShared(1);
  expect((await learner.request('/v1/status')).body.role).toBe('learner');

  await learner.stop();
  allow((node) => node === 'n2');
  await waitFor('a renewal on n2', () => renewedOn.has('n2'));
  await waitFor('n6 to count as dead', async () => !(await founders[0]!.request('/v1/members')).body.items[5].alive);
  await whenShared(1);
});
