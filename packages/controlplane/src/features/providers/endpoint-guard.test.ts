/** Tests how long a starting node delays its readiness for the endpoints of other nodes. */
import { expect, it } from 'vitest';
import type { Member } from '../../node/member.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { EndpointGuard } from './endpoint-guard.ts';
import { CONFIRMATION_WAIT_MS } from './limits.ts';

function startGuard() {
  const log = new TestLog();
  log.join('n2');
  const confirm = (term: number) =>
    log.run({
      type: 'provider.report',
      provider: 'docker',
      node: 'n2',
      condition: 'running',
      error: '',
      problems: [],
      listing: { origin: '', term },
    });
  confirm(1);
  const member = {
    opened: true,
    host: { nodeId: 'n1', state: log.state, status: () => ({ term: 2, quorum: true }) },
    tasks: { caughtUp: true },
    options: { publisher: { withheld: new Map([['shop', new Set(['b1'])]]) } },
    feed: { withhold: () => undefined },
  };
  return { guard: new EndpointGuard(member as unknown as Member), confirm };
}

it('is not ready until a live node has confirmed its endpoints in the current term', () => {
  const { guard, confirm } = startGuard();
  guard.checkSources();
  expect(guard.unreadyReasons(0)).toEqual(['waiting for the containers of other nodes']);
  confirm(2);
  guard.checkSources();
  expect(guard.unreadyReasons(1)).toEqual([]);
});

it('becomes ready if the confirmation does not arrive in time', () => {
  const { guard } = startGuard();
  expect(guard.unreadyReasons(0)).toHaveLength(1);
  expect(guard.unreadyReasons(CONFIRMATION_WAIT_MS)).toEqual([]);
});
