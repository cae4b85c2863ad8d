/** Tests which addresses lose their last BGP route if a node drains. `test/integration/anycast.test.ts` drains real nodes. */
import { beforeEach, expect, it } from 'vitest';
import { TestLog } from '../../state-machine/testing/log.ts';
import { addressesLostWith } from './last-route.ts';

const [V4, V6, SINGLE] = ['10.99.0.1', 'fd99::1', '10.99.0.2'];
const addresses = [
  { name: 'web', address: `${V4}/32`, mode: 'anycast' },
  { name: 'web-v6', address: 'FD99:0::1/128', mode: 'anycast' },
  { name: 'db', address: `${SINGLE}/32` },
];

let log: TestLog;
beforeEach(() => {
  log = new TestLog();
  log.join('n1', 'n2', 'n3');
  log.run({ type: 'config.replace', document: { steering: { addresses } } });
  log.run({ type: 'steerer.report', id: 'n2', session: 'n2', can: ['db'], reasons: [], secretHash: 'aa' });
});

type Session = { announced: string[]; families?: ('ipv4' | 'ipv6')[] };

function lostWithN1(sessions: Record<string, Session>): string[] {
  return addressesLostWith(
    log.state,
    'n1',
    new Map(Object.entries(sessions).map(([id, session]) => [id, [{ families: [], ...session }]])),
  );
}

it('finds the anycast addresses that no other node announces', () => {
  const n1 = { announced: [V4, V6] };
  expect(lostWithN1({ n1, n2: { announced: [V4] }, n3: { announced: [V6] } })).toEqual([]);
  expect(lostWithN1({ n1, n2: { announced: [V4] }, n3: { announced: [] } })).toEqual(['fd99::1 (web-v6)']);
  expect(lostWithN1({ n1: { announced: [] }, n2: { announced: [] } })).toEqual([]);
});

it('does not count the routes of a node that drains or is not ready', () => {
  const all = { n1: { announced: [V4] }, n2: { announced: [V4] }, n3: { announced: [V4] } };
  log.run({ type: 'drain.set', id: 'n2', force: true });
  expect(lostWithN1(all)).toEqual([]);
  log.run({ type: 'member.status', id: 'n3', ready: false, reasons: ['stopping'] });
  expect(lostWithN1(all)).toEqual(['10.99.0.1 (web)']);
});

it('allows draining the holder of an address only if another node can hold it and announce its IP family', () => {
  const n1 = { announced: [SINGLE] };
  expect(lostWithN1({ n1, n2: { announced: [], families: ['ipv4'] } })).toEqual([]);
  expect(lostWithN1({ n1, n2: { announced: [], families: ['ipv6'] } })).toEqual(['10.99.0.2 (db)']);
  expect(lostWithN1({ n1, n3: { announced: [], families: ['ipv4'] } })).toEqual(['10.99.0.2 (db)']);
});
