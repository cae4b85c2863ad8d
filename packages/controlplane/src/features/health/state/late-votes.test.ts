/** Tests how a node that a busy backend still serves outweighs the timeouts of the others. */
import { expect, it } from 'vitest';
import { sampleDocument, TestLog } from '../../../state-machine/testing/log.ts';
import { observeFields } from '../observer.ts';
import { checkId } from './checks.ts';
import { readHealthNow } from './current-health.ts';
import { isIsolated } from './reads.ts';

/** Up, full but up, late but served, timeout, and any other failure. */
const VOTES = {
  u: { ok: true },
  f: { ok: true, failure: 'busy' },
  s: { ok: true, failure: 'busy', isLate: true },
  t: { ok: false, failure: 'dead', isLate: true },
  d: { ok: false, failure: 'dead' },
} as const;

function start(observers = 'majority') {
  const log = new TestLog();
  log.run({ type: 'config.replace', document: sampleDocument(2, { health: { observers } }) });
  log.join('n1', 'n2', 'n3');
  /** One letter for each node, which it reports for both backends. */
  const vote = (votes: string): void => {
    for (const [at, letter] of votes.split('').entries()) {
      const result = { pool: 'api', latencyMs: 1, detail: '', atMs: log.nowMs, ...VOTES[letter as keyof typeof VOTES] };
      const inputs = ['b1', 'b2'].map((backend) => ({
        ...result,
        backend,
        check: checkId(log.state, `api/${backend}`),
      }));
      const fields = observeFields(log.state, inputs);
      expect(log.run({ type: 'observe', node: `n${at + 1}`, incarnation: '1', ...fields }).ok).toBe(true);
    }
  };
  const voteForAMinute = (votes: string): void => {
    for (let count = 0; count < 12; count++) {
      vote(votes);
      log.wait(5_000);
    }
  };
  vote('uuu');
  return { log, vote, voteForAMinute };
}

it.each([
  ['majority', 'stt', 'up'],
  ['majority', 'std', 'up'],
  ['majority', 'sdd', 'down'],
  ['majority', 'utt', 'down'],
  ['majority', 'ftt', 'down'],
  ['majority', 'ttt', 'down'],
  ['any', 'stt', 'up'],
  ['any', 'std', 'down'],
  ['all', 'stt', 'up'],
])('applies policy %s to the votes %s and finds the backend %s', (observers, votes, verdict) => {
  const { log, vote } = start(observers);
  vote(votes);
  expect(log.verdict('api/b1')).toBe(verdict);
});

it('names the node that a busy backend serves', () => {
  const { log, vote } = start();
  vote('stt');
  expect(readHealthNow(log.state)[0]?.reason).toBe(
    '1 of 3 observers see it up; it is busy: checks have timed out, but it serves the requests of n1',
  );
});

it('takes the backend out once the timeouts turn into refusals, or the node that it served has died', () => {
  const { log, vote } = start();
  vote('stt');
  vote('sdd');
  expect(log.verdict('api/b1')).toBe('down');
  vote('stt');
  expect(log.verdict('api/b1')).toBe('up');
  log.run({ type: 'member.liveness', items: [{ id: 'n1', alive: false }] });
  expect(log.verdict('api/b1')).toBe('down');
});

it('isolates no node for the timeouts of busy backends, and keeps one isolated that was cut off before', () => {
  const { log, voteForAMinute } = start();
  const isolatedAfter = (votes: string): boolean => {
    voteForAMinute(votes);
    return isIsolated(log.state, 'n3');
  };
  expect(['sst', 'uut', 'sst'].map(isolatedAfter)).toEqual([false, true, true]);
});
