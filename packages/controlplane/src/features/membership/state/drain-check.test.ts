/** The state machine stores the result of the check before a drain, so it must equal that of all releases. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { LEAVING_REASON, STALLED_REASON, STOPPING_REASON } from '@flotilla/shared';
import { seeds } from '@flotilla/shared/testing';
import { unsafeDrainReason } from './members.ts';

type Check = typeof unsafeDrainReason;

/** A copy of the released code. Do not change it. */
const released: Check = (state, id, { externalLog, voters }) => {
  const others = [...state.members.entries()].map(([, row]) => row).filter((row) => row.id !== id);
  const remaining = others.filter((row) => row.alive && !state.drains.has(row.id));
  if (!remaining.some((row) => row.ready)) return 'no other node is ready, nobody would take its traffic';
  const busy = others.filter((row) => ['withdrawing', 'draining'].includes(state.drains.get(row.id)?.phase ?? ''));
  const votes = (row: { readonly id: string }) => voters?.includes(row.id) ?? true;
  const isMostLeft = remaining.length * 2 > others.length + 1;
  const awaited = busy.find((row) => !isMostLeft || (votes(row) && votes({ id })));
  if (awaited !== undefined) return `${awaited.id} is being drained, and it is one at a time`;
  if (externalLog === true || !votes({ id })) return null;
  const left = remaining.filter(votes).length;
  const total = voters?.length ?? others.length + 1;
  if (left * 2 > total) return null;
  const noun = voters === undefined ? 'members' : 'voters';
  return `${left} of ${total} ${noun} would be left, which is no quorum once ${id} stops`;
};

const member = fc.record({
  alive: fc.constantFrom(true, true, true, false),
  ready: fc.boolean(),
  reasons: fc.subarray([STOPPING_REASON, STALLED_REASON]),
  phase: fc.constantFrom(null, null, null, null, null, 'withdrawing', 'draining', 'drained'),
  reason: fc.constantFrom('', LEAVING_REASON),
});
/** The list of voters is input, so it may repeat names or have some that are no members. */
const command = fc.record(
  {
    externalLog: fc.boolean(),
    voters: fc.array(
      fc.nat(7).map((at) => `n${at}`),
      { maxLength: 7 },
    ),
  },
  { requiredKeys: [] },
);

it('gives the released result for any members, drains and voters', () => {
  const seen = new Set<string>();
  const property = fc.property(fc.array(member, { minLength: 1, maxLength: 7 }), command, (list, options) => {
    const rows = list.map((row, at) => [`n${at}`, { ...row, id: `n${at}` }] as const);
    const drains = new Map(rows.filter(([, { phase }]) => phase !== null));
    const state = { members: new Map(rows), drains } as unknown as Parameters<Check>[0];
    const expected = released(state, 'n0', options);
    expect(unsafeDrainReason(state, 'n0', options)).toBe(expected);
    seen.add(String(expected).replaceAll(/\d/g, ''));
  });
  for (const seed of seeds({ few: 1, many: 20, kept: [1] })) fc.assert(property, { seed, numRuns: 1_000 });
  expect(seen.size).toBe(5);
});
