/** Tests which results of probes count for or against a guarded change. */
import type { ProbeOutcome } from '@flotilla/shared';
import { expect, it } from 'vitest';
import type { ProbeState } from '../../../state/probe-states.ts';
import { probeEvidence } from './probe-evidence.ts';
import type { Scope } from './scope.ts';
import type { GuardRow } from './tables.ts';

const REVISION = 10;
const outcome = (revision: number, fields: object = {}) =>
  ({ url: 'http://shop.test/', route: 'web/a', pool: 'shop', status: 500, revision, ...fields }) as ProbeOutcome;
const failure = (revision: number, forMs = 10_000, fields: object = {}) => {
  const first = outcome(revision, fields);
  return { first, latest: first, sinceMs: 0, forMs, count: 5 };
};

const scopeOf = (routes: Record<string, string[]>, listener?: object) =>
  ({
    routes: new Map(Object.entries(routes).map(([key, pools]) => [key, { pools }])),
    listeners: new Map(listener && [['web', { removed: [], ...listener }]]),
    closed: new Map(),
  }) as unknown as Scope;
const OWN = scopeOf({ 'web/a': ['shop'] });

function judge(
  probe: Partial<ProbeState>,
  { scope = OWN, later = null as Scope | null, shift = null as unknown } = {},
) {
  const probes = [{ label: 'GET /', passed: outcome(9), failure: null, ...probe }];
  const row = { revision: REVISION, stepRevision: REVISION, shift } as GuardRow;
  const found = probeEvidence({ scope, row }, [{ name: 'shop', routes: ['web/a', 'web/b'], probes }], () => later);
  if (found.harm.length > 0) return 'harm';
  if (found.failing.length > 0) return found.isPending ? 'pending' : 'failing';
  return [...found.provenRoutes].join() || 'nothing';
}

it('counts as harm only a probe that passed before, and keeps failing since this change', () => {
  expect(judge({ failure: failure(REVISION) })).toBe('harm');
  expect(judge({ failure: failure(REVISION, 4_000) })).toBe('pending');
  expect(judge({ failure: failure(REVISION - 1) })).toBe('failing');
  expect(judge({ failure: failure(REVISION), passed: null })).toBe('failing');
  expect(judge({ failure: failure(REVISION + 1) }, { later: OWN })).toBe('failing');
  expect(judge({ failure: failure(REVISION) }, { shift: { to: 'shop', accept: ['/'] } })).toBe('nothing');
});

it("blames another app's change only for a removed route or a failed handshake", () => {
  const scope = scopeOf({ 'web/blog': ['blog'] }, { isChanged: true });
  expect(judge({ failure: failure(REVISION) }, { scope })).toBe('nothing');
  expect(judge({ failure: failure(REVISION, 10_000, { status: null }) }, { scope })).toBe('harm');
  expect(judge({ failure: failure(REVISION) }, { scope: scopeOf({}, { removed: ['web/a'] }) })).toBe('harm');
});

it('proves only the routes whose pools a probe has reached since the change', () => {
  const passed = outcome(REVISION);
  expect(judge({})).toBe('nothing');
  expect(judge({ passed }, { scope: scopeOf({ 'web/a': ['shop'], 'web/b': ['api'] }) })).toBe('web/a');
  const shifting = { scope: scopeOf({ 'web/a': ['shop', 'next'] }), shift: { to: 'next' } };
  expect(judge({ passed }, shifting)).toBe('nothing');
  expect(judge({ passed: outcome(REVISION, { pool: 'next' }) }, shifting)).toBe('web/a');
});

it('names no path, because the evidence becomes the stored reason of a shift', () => {
  const probes = [{ label: 'GET shop.test/secret', passed: outcome(9), failure: failure(REVISION) }];
  const row = { revision: REVISION, stepRevision: REVISION, shift: null };
  const { harm } = probeEvidence({ scope: OWN, row }, [{ name: 'shop', routes: ['web/a'], probes }], () => null);
  expect(harm).toMatchObject([{ text: expect.not.stringContaining('secret') }]);
});
