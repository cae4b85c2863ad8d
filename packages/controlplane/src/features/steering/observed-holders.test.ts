/** Tests what a node without a quorum reports about a virtual address that its frozen state has on n2. */
import type { AddressPlacement, OwnAddress } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { observedPlacement } from './observed-holders.ts';

const STORED: AddressPlacement = {
  name: 'web',
  address: '10.0.0.100/24',
  mode: 'single',
  holders: ['n2'],
  since: 1,
  token: 7,
  movingTo: null,
  former: null,
  reason: 'distributed evenly',
};
const FREE: OwnAddress = { name: 'web', held: false, foreign: false, interface: 'eth0' };

/** `responses` has the nodes that respond. Null stands for a witness, which has no addresses. */
function observe(responses: Record<string, Partial<OwnAddress> | null>, { count = 3, hasStore = false } = {}) {
  const members = Array.from({ length: count }, (_, at) => `n${at + 1}`).map((id) => ({
    id,
    voter: true,
    alive: id in responses,
    witness: responses[id] === null,
  }));
  const reports = new Map(Object.entries(responses).map(([id, own]) => [id, own ? [{ ...FREE, ...own }] : []]));
  return observedPlacement(STORED, { nodeId: 'n1', members, reports, hasStore });
}

it('reports an address as unserved if its stored holder does not respond, and names the steps in order', () => {
  expect(observe({ n1: {} })).toMatchObject({
    holders: [],
    token: null,
    isUnserved: true,
    reason: 'no node has it, unless n2 or n3 still runs where this node cannot see it',
    fix: expect.stringMatching(
      /^Start n2 or n3, .*\n.* sure that n2 and n3 cannot hold it, run on n1: sudo ip address add 10.0.0.100\/24 dev eth0\n/,
    ),
  });
});

it.each([
  ['this node', { n1: { held: true } }, ['n1']],
  ['a peer', { n1: {}, n3: { held: true } }, ['n3']],
  ['two nodes', { n1: { held: true }, n3: { held: true } }, ['n1', 'n3']],
])('suggests nothing if the address is on the interface of %s', (_, responses, holders) => {
  const placement = observe(responses);
  expect([placement.holders, placement.isUnserved, placement.fix]).toEqual([holders, undefined, undefined]);
});

it('advises leaving an address that was added by hand', () => {
  const { isUnserved, fix } = observe({ n1: { foreign: true, interface: null } });
  expect([isUnserved, fix]).toEqual([undefined, expect.stringContaining('leave the address where it is')]);
});

it.each([
  [{ n1: {} }, { count: 2 }, 'Start n2, '],
  [{ n1: {} }, { count: 4 }, 'Start 2 of n2, n3 and n4, '],
  [{ n1: {}, n2: {} }, { count: 5 }, 'Start n3, n4 or n5, '],
  [{ n1: {}, n2: {} }, {}, 'Enough voters are running.'],
  [{ n1: {} }, { hasStore: true }, 'Restore the connection to the database'],
])('starts the advice with the step that restores the quorum: %j, %j', (responses, options, step) => {
  expect(observe(responses, options).fix?.slice(0, step.length)).toBe(step);
});

it('does not suggest adding the address on a witness', () => {
  expect(observe({ n1: null }).fix).not.toContain('ip address');
  expect(observe({ n1: null, n3: {} }).fix).toContain('run on n3');
});
