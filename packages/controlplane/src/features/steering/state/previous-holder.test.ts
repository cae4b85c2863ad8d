/** Tests along which nodes the packets of old connections pass after an address has moved several times. */
import { LEVEL_OF } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { steeredAddresses } from '../agent-view.ts';
import { addressLease } from './address-plan.ts';

const NODES = ['n1', 'n2', 'n3', 'n4'];
const ADDRESS = { name: 'web', address: '10.0.0.100/24' };
const LEASE = addressLease(ADDRESS.address);
const RUNNING = { returned: new Set<number>(), ready: true, leaving: false, takesOrphans: false };

/** The address has moved from n1 over n2 to n3. The link of each node is its ID. */
function movedTwice(level?: number) {
  const log = new TestLog(level);
  log.join(...NODES);
  log.run({ type: 'config.replace', document: { steering: { addresses: [ADDRESS] } } });
  const report = (id: string, fields: object) =>
    log.run({ type: 'steerer.report', id, session: id, can: [], reasons: [], secretHash: 'aa', ...fields });
  const allowOnly = (next: string): void => {
    for (const id of NODES) report(id, { can: id === next ? ['web'] : [] });
  };
  const moveTo = (next: string): void => {
    allowOnly(next);
    const { holder, token } = log.state.leases.get(LEASE)!;
    log.run({ type: 'lease.release', name: LEASE, token, link: holder });
  };
  const viewOf = (nodeId: string) => steeredAddresses(log.state, { ...RUNNING, nodeId, session: nodeId })[0]!;
  const chain = (id = log.state.leases.get(LEASE)!.holder): string => {
    const { task, formerLink } = viewOf(id);
    expect(task, id).not.toBe('none');
    return formerLink === null ? id : `${id} ${chain(formerLink)}`;
  };
  allowOnly('n1');
  moveTo('n2');
  moveTo('n3');
  return { log, report, allowOnly, moveTo, chain };
}

it('forwards along all previous holders, and has each node only once after the address returns', () => {
  const { moveTo, chain } = movedTwice();
  expect(chain()).toBe('n3 n2 n1');
  const chains = ['n4', 'n2', 'n2', 'n1'].map((id) => {
    moveTo(id);
    return chain();
  });
  expect(chains).toEqual(['n4 n3 n2 n1', 'n2 n4 n3 n1', 'n2 n4 n3 n1', 'n1 n2 n4 n3']);
});

it('leaves out a previous holder that has no connections left or has died', () => {
  const { log, report, moveTo, chain } = movedTwice();
  moveTo('n4');
  report('n2', { drained: ['web'] });
  expect(chain()).toBe('n4 n3 n1');
  log.run({ type: 'member.liveness', items: [{ id: 'n3', alive: false }] });
  expect(chain()).toBe('n4 n1');
});

it('keeps the previous holders if the holder crashes', () => {
  const { log, allowOnly, chain } = movedTwice();
  allowOnly('n4');
  log.run({ type: 'steerer.leave', id: 'n3', session: 'n3' });
  expect(chain()).toBe('n4 n2 n1');
});

it('records only the latest previous holder below feature level 10, as released versions do', () => {
  const { log, chain } = movedTwice(LEVEL_OF.holderChains - 1);
  expect(chain()).toBe('n3 n2');
  expect(log.state.leases.get(LEASE)).not.toHaveProperty('earlier');
});
