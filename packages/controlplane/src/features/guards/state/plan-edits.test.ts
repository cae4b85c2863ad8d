/** Compares the edits that are found from the rows of a plan with those between the whole documents. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { seeds } from '@flotilla/shared/testing';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { planConfigCommand, type PlannedOk } from '../../configuration/state/index.ts';
import { findEdits, ORDER } from './edits.ts';
import { documentWith } from './owned-edits.ts';
import { planEdits } from './plan-edits.ts';

const route = fc.record({
  match: fc.record({ host: fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f') }),
  pool: fc.constantFrom('a', 'b'),
});
const step = fc.record({
  at: fc.nat(4),
  removedCount: fc.nat(1),
  added: fc.array(route, { maxLength: 2 }),
  extra: fc.shuffledSubarray(['c', 'd']),
  weight: fc.nat(1),
  viaName: fc.constantFrom('x', 'y'),
});

it('finds the same edits from a plan as from the whole documents', () => {
  const seen = new Set<string>();
  const property = fc.property(fc.array(step, { minLength: 8 }), (steps) => {
    const log = new TestLog();
    log.isChecked = false;
    log.join('n1');
    const { state } = log;
    const routes: object[] = [];
    for (const { at, removedCount, added, extra, weight, viaName } of steps) {
      routes.splice(at, removedCount, ...added);
      const backends = [{ id: 'b1', address: '10.0.0.1:80', weight }];
      const pools = [{ name: 'a' }, ...['b', ...extra].map((name) => ({ name, backends }))];
      const listeners = [{ name: 'web', port: 80, protocol: 'http', routes }];
      const command = {
        v: 1,
        type: 'config.replace',
        document: { listeners, pools, settings: { viaName } },
      } as const;
      const { plan } = planConfigCommand(state, command) as PlannedOk;
      const edits = planEdits(state, plan, 1);
      expect(edits).toEqual(findEdits(documentWith(state), documentWith(state, plan), { revision: 1 }));
      for (const { path } of edits) seen.add(path.at(-1)!.replace(/.*#/, '#'));
      log.run(command);
    }
  });
  // The kept seed reaches every case that is required below.
  for (const seed of seeds({ few: 1, many: 10, kept: [1] })) fc.assert(property, { seed, numRuns: 30 });
  expect([...seen]).toEqual(expect.arrayContaining([ORDER, '#2', 'pool', 'weight', 'viaName']));
});
