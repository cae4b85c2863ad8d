/** Tests that the tiles and node cards of the overview agree with the banner. */
import type { MemberStatus } from '@flotilla/shared/api';
import { expect, it } from 'vitest';
import { type Facts, nodeCards, tiles } from './tiles.ts';

interface Situation {
  readonly status?: Partial<Facts['status']>;
  /** The differences from a ready node, one for each member. */
  readonly members?: readonly Partial<MemberStatus>[];
  readonly health?: Facts['health'];
}

const UP = { pool: 'api', verdict: 'up', avoidedHere: false } as const;
const DEAD = { alive: false };
const IDLE = { ready: false, operational: true };
const DRAINING = { drain: { phase: 'draining', connections: 2, fence: null } } as MemberStatus;

const factsOf = ({ status, members = [{}, {}, {}], health = [UP] }: Situation): Facts => ({
  status: { node: { id: 'n1' }, quorum: true, leader: { id: 'n2', api: '' }, term: 4, revision: 7, ...status },
  members: members.map(
    (member, index) =>
      ({ id: `n${index + 1}`, alive: true, ready: true, witness: false, drain: null, ...member }) as MemberStatus,
  ),
  health,
});

it.each<[string, Situation, tiles: string, cards: string]>([
  ['a healthy cluster', {}, '3 of 3 | 1 of 1 | n2 | revision 7', 'ready | ready leader | ready'],
  [
    'a lost quorum while all members are still listed as ready',
    { status: { quorum: false } },
    'no quorum (bad) | 1 of 1 | none (bad) | revision 7',
    'no quorum | no quorum | no quorum',
  ],
  [
    'a lost quorum with unreachable members',
    { status: { quorum: false, leader: null }, members: [{}, DEAD, DEAD], health: [{ ...UP, avoidedHere: true }] },
    'no quorum (bad) | 0 of 1 (bad) | none (bad) | revision 7',
    'no quorum | unreachable | unreachable',
  ],
  [
    'a dead node whose last report was ready',
    { members: [{}, {}, DEAD], health: [UP, { ...UP, verdict: 'down' }] },
    '2 of 3 (warn) | 1 of 2 (warn) | n2 | revision 7',
    'ready | ready leader | down',
  ],
  [
    'a drain',
    { members: [{}, {}, DRAINING] },
    '2 of 3 (warn) | 1 of 1 | n2 | revision 7',
    'ready | ready leader | draining 2 connections left',
  ],
  [
    'a witness',
    { members: [{}, {}, { witness: true, ready: false }] },
    '2 of 2 | 1 of 1 | n2 | revision 7',
    'ready | ready leader | witness',
  ],
  [
    'a new cluster',
    { status: { revision: 0 }, members: [IDLE, IDLE], health: [] },
    '2 of 2 | 0 of 0 | n2 | empty',
    'operational | operational leader',
  ],
  [
    'only a pool of a provider',
    { status: { revision: 0 }, members: [IDLE, IDLE] },
    '0 of 2 (bad) | 1 of 1 | n2 | from providers',
    'operational | operational leader',
  ],
  [
    'only a listener of a provider',
    { status: { revision: 0 }, members: [{}, {}], health: [] },
    '2 of 2 | 0 of 0 | n2 | from providers',
    'ready | ready leader',
  ],
])('describes %s', (_, situation, expectedTiles, expectedCards) => {
  const facts = factsOf(situation);
  const values = tiles(facts).map(({ value, tone }) => (tone === null ? value : `${value} (${tone})`));
  expect(values.join(' | ')).toBe(expectedTiles);
  const cards = nodeCards(facts).map(({ word, detail }) => `${word} ${detail}`.trim());
  expect(cards.join(' | ')).toBe(expectedCards);
});

it.each([
  [8, ['n1', 'n2', 'n3']],
  [50, ['n5', 'n3', 'n1']],
])('lists the first of %i nodes as %j', (length, first) => {
  const members = Array.from({ length }, (_, index) => ({ 2: IDLE, 4: DEAD })[index] ?? {});
  const ids = nodeCards(factsOf({ members })).map(({ id }) => id);
  expect(ids.slice(0, 3)).toEqual(first);
});

it.each<[Partial<MemberStatus>, string]>([
  [{}, 'the same on all nodes'],
  [DEAD, 'confirmed on 1 of 2 nodes'],
  [{ matchIndex: 6 }, 'confirmed on 1 of 2 nodes'],
  [{ matchIndex: null }, 'confirmed on 1 of 2 nodes'],
  [{ drain: { fence: {} } } as MemberStatus, 'confirmed on 1 of 2 nodes'],
])('describes revision 7 with the member %j as "%s"', (member, detail) => {
  const members = [{ matchIndex: 9 }, { matchIndex: 7, ...member }];
  expect(tiles(factsOf({ members })).at(-1)?.detail).toBe(detail);
});
