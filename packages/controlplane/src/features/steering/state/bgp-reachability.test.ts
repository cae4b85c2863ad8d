/** Tests that an address announced over BGP is planned for a node with an established session. */
import { expect, it } from 'vitest';
import { planAddresses } from './address-plan.ts';
import { TestLog } from '../../../state-machine/testing/log.ts';

const addresses = [
  { name: 'routed', address: '10.99.0.1/32', prefer: ['n1', 'n2'] },
  { name: 'local', address: '10.0.0.100/24', prefer: ['n1', 'n2'] },
];
const bgp = { asn: 65_010, neighbors: [{ address: '10.0.0.1', asn: 65_000 }], announce: ['routed'] };

it.each([
  { connected: ['n1', 'n2'], holder: 'n1' },
  { connected: ['n2'], holder: 'n2' },
  { connected: [], holder: 'n1' },
  { connected: ['n2', 'n1'], withoutFamily: 'n1', holder: 'n2' },
])('plans the announced address for $holder if $connected have a session', ({ connected, withoutFamily, holder }) => {
  const log = new TestLog();
  log.join('n1', 'n2');
  expect(log.run({ type: 'config.replace', document: { steering: { addresses, bgp } } })).toMatchObject({ ok: true });
  for (const id of ['n1', 'n2']) {
    const established = connected.some((node) => node === id);
    const sessions = [{ neighbor: '10.0.0.1', asn: 65_000, established, since: 0, reason: '' }];
    const can = ['routed', 'local'];
    const unreachable = id === withoutFamily ? ['routed'] : [];
    log.run({
      type: 'steerer.report',
      id,
      session: id,
      can,
      unreachable,
      reasons: [],
      secretHash: 'aa',
      bgp: sessions,
    });
  }
  expect(Object.fromEntries(planAddresses(log.state))).toEqual({ routed: holder, local: 'n1' });
});
