/** Tests when a node uses the endpoints of other nodes, and how long it delays its readiness for them. */
import { expect, it, vi } from 'vitest';
import type { Member } from '../../node/member.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { EndpointTrust } from './endpoint-trust.ts';
import { CONFIRMATION_WAIT_MS } from './limits.ts';

function startTrust() {
  const log = new TestLog();
  log.join('n2');
  const confirm = (term: number, condition: 'running' | 'failing' = 'running') =>
    log.run({
      type: 'provider.report',
      provider: 'docker',
      node: 'n2',
      condition,
      error: '',
      problems: [],
      listing: { origin: '', term },
    });
  confirm(1);
  const withhold = vi.fn<(withheld: unknown) => void>();
  const member = {
    opened: true,
    host: { nodeId: 'n1', state: log.state, status: () => ({ term: 2, quorum: true }) },
    tasks: { caughtUp: true },
    options: { publisher: { withheld: new Map([['shop', new Set(['b1'])]]), foreign: new Map() } },
    feed: { withhold },
  };
  return { trust: new EndpointTrust(member as unknown as Member), confirm, log, withhold };
}

it('is not ready until a live node has confirmed its endpoints in the current term', () => {
  const { trust, confirm } = startTrust();
  trust.checkSources();
  expect(trust.unreadyReasons(0)).toEqual(['waiting for the containers of other nodes']);
  confirm(2);
  trust.checkSources();
  expect(trust.unreadyReasons(1)).toEqual([]);
});

it('becomes ready if the confirmation does not arrive in time', () => {
  const { trust } = startTrust();
  expect(trust.unreadyReasons(0)).toHaveLength(1);
  expect(trust.unreadyReasons(CONFIRMATION_WAIT_MS)).toEqual([]);
});

it('withholds an unwatched endpoint from its first failure until its node reports again', () => {
  const { trust, confirm, log, withhold } = startTrust();
  const shop = { name: 'shop', object: 'shop', fingerprint: '' };
  const id = '10-0-0-1-80';
  log.run({
    type: 'provider.update',
    provider: 'docker',
    node: 'n2',
    remove: [],
    put: [
      { ...shop, kind: 'pool', value: {} },
      { ...shop, kind: 'endpoints', value: [{ address: '10.0.0.1:80', state: 'ready' }] },
    ],
  });
  confirm(2);
  trust.noteFailure('shop', id);
  log.join('n1', 'n3', 'n4', 'n5', 'n6');
  expect(trust.unwatchedPools()).toEqual(new Set());
  confirm(2, 'failing');
  expect(trust.unwatchedPools()).toEqual(new Set(['shop']));
  trust.refresh();
  expect(withhold).toHaveBeenLastCalledWith(new Map());
  trust.noteFailure('shop', id);
  expect(withhold).toHaveBeenLastCalledWith(new Map([['shop', new Set([id])]]));
  confirm(2);
  trust.checkSources();
  expect(withhold).toHaveBeenLastCalledWith(new Map());
});
