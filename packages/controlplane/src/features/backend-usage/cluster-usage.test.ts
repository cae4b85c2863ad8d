/** Tests when a backend counts as idle although the nodes cannot see all of its connections. */
import { expect, it } from 'vitest';
import type { NodeUsage } from '@flotilla/shared';
import { TestLog } from '../../state-machine/testing/log.ts';
import { clusterUsage } from './cluster-usage.ts';

type Arguments = Parameters<typeof clusterUsage>;

it.each([
  ['draining', 'proxy', true],
  ['draining', 'kernel', false],
  ['maintenance', 'kernel', true],
])('reports whether a backend in the state %s is idle with the %s engine', async (state, engine, idle) => {
  const log = new TestLog();
  log.join('n1');
  const document = {
    listeners: [{ name: 'db', port: 5432, protocol: 'tcp', engine, routes: [{ pool: 'db' }] }],
    pools: [{ name: 'db', health: { protocol: 'tcp' }, backends: [{ id: 'b1', address: '10.0.0.1:5432', state }] }],
    steering: { addresses: [{ name: 'db', address: '10.0.0.100/24' }] },
  };
  expect(log.run({ type: 'config.replace', document })).toMatchObject({ ok: true });
  const report: NodeUsage = { node: 'n1', status: 'seen', reason: '', open: 0, othersInService: 0 };
  const api = {
    nodeId: 'n2',
    host: () => ({ state: log.state, read: () => Promise.resolve() }),
    views: { members: () => [{ ...log.state.members.get('n1'), id: 'n1' }] },
    callMember: () => Promise.resolve(report),
  };
  const usage = await clusterUsage({ api } as unknown as Arguments[0], { pool: 'db', name: 'b1' }, {} as Arguments[2]);
  expect(usage).toMatchObject({ nodes: [report], idle });
});
