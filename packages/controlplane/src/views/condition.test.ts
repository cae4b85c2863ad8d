/** Tests how the condition for the service manager is derived from readiness. */
import { expect, it } from 'vitest';
import { type ConditionFacts, conditionOf } from './condition.ts';

const READY = { ready: true, operational: true, reasons: [], stale: false };
const because = (...reasons: string[]) => ({ ready: false, operational: false, reasons, stale: true });
const RUNNING: ConditionFacts = { view: READY, isRead: true, isServed: true, joins: false, forms: false };

it.each<[string, Partial<ConditionFacts>, string, RegExp]>([
  ['is in service', {}, 'settled', /^in service$/],
  ['has no quorum', { view: { ...READY, stale: true } }, 'settled', /last known configuration/],
  ['has nothing to serve', { view: { ...because('no listeners'), operational: true } }, 'settled', /flotilla apply/],
  ['was drained before the restart', { view: because('draining') }, 'settled', /^not in service: draining$/],
  [
    'is reading its state',
    { view: because('reading the state'), isRead: false, isServed: false },
    'starting',
    /^starting: r/,
  ],
  [
    'is waiting for the initial members',
    { view: because('waiting for n2'), isRead: false, forms: true },
    'settled',
    /n2/,
  ],
  ['is joining', { view: because('joining'), isRead: false, isServed: false, joins: true }, 'waiting', /joining/],
  [
    'has not caught up',
    { view: because('not caught up', 'n2: refused'), isServed: false },
    'waiting',
    /up; n2: refused$/,
  ],
])('reports the phase and status text of a node that %s', (_, facts, phase, text) => {
  const condition = conditionOf({ ...RUNNING, ...facts });
  expect(condition.phase).toBe(phase);
  expect(condition.text).toMatch(text);
});
