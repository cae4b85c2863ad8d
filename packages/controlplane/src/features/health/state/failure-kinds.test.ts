/** Tests how the kinds of failed checks combine into that of a verdict, and what routing makes of it. */
import { type FailureKind, gradeBackend } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { sampleDocument, TestLog } from '../../../state-machine/testing/log.ts';
import { observeFields } from '../observer.ts';
import { backendFacts } from './backend-facts.ts';
import { checkId } from './checks.ts';
import { readHealthNow } from './current-health.ts';

const KINDS: Record<string, FailureKind> = { b: 'busy', f: 'busy', d: 'dead', o: 'other-role' };

function start(observers = 'majority') {
  const log = new TestLog();
  log.run({ type: 'config.replace', document: sampleDocument(1, { health: { observers } }) });
  log.join('n1', 'n2', 'n3');
  /** One letter for each node: up, full but up, busy, dead or other role. */
  const vote = (votes: string): void => {
    for (const [at, letter] of votes.split('').entries()) {
      const result = { ok: 'uf'.includes(letter), latencyMs: 1, detail: '', atMs: log.nowMs };
      const input = { pool: 'api', backend: 'b1', check: checkId(log.state, 'api/b1'), ...result };
      const failure = KINDS[letter];
      const fields = observeFields(log.state, [{ ...input, ...(failure && { failure }) }]);
      expect(log.run({ type: 'observe', node: `n${at + 1}`, incarnation: '1', ...fields }).ok).toBe(true);
    }
  };
  const grade = () => gradeBackend(backendFacts(log.state, 'api/b1'));
  return { log, vote, grade, health: () => readHealthNow(log.state)[0]! };
}

it.each([
  ['majority', 'bbb', 'busy'],
  ['majority', 'dbu', 'busy'],
  ['majority', 'obb', 'busy'],
  ['majority', 'bdd', 'dead'],
  ['majority', 'dob', 'other-role'],
  ['any', 'buu', 'busy'],
  ['any', 'bbd', 'dead'],
  ['all', 'ddb', 'busy'],
])('applies policy %s to the votes %s and finds the kind %s', (observers, votes, failure) => {
  const { vote, grade, health } = start(observers);
  vote(votes);
  expect(health()).toMatchObject({ verdict: 'down', failure });
  expect(grade()).toMatchObject({ takesNew: false, isLastResort: false, keepsOpen: failure === 'busy' });
});

it('publishes a new kind although the verdict stays down, and forgets it once the backend is up', () => {
  const { log, vote, grade, health } = start();
  vote('bbb');
  vote('oo');
  expect(log.applied.at(-1)?.changes).toMatchObject({ backends: [{ pool: 'api', id: 'b1' }], verdicts: [] });
  expect(grade().keepsOpen).toBe(false);
  vote('uuu');
  expect(health()).not.toHaveProperty('failure');
});

it('keeps the connections of a backend that is held down because it was busy repeatedly', () => {
  const { vote, grade, health } = start();
  for (let count = 0; count < 10; count++) for (const votes of ['bbb', 'uuu']) vote(votes);
  expect(health().reason).toMatch(/^held down/);
  expect(grade()).toMatchObject({ takesNew: false, keepsOpen: true });
});

it('reports that a server is full although it is up', () => {
  const { vote, health } = start();
  vote('fff');
  expect(health().reason).toBe('3 of 3 observers see it up; it is full, and refuses further connections');
  vote('uuu');
  expect(health().reason).toBe('3 of 3 observers see it up');
});
