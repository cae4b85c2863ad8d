/** Tests the retention of stored inputs and of the audit trail. */
import { expect, it } from 'vitest';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { readAudit } from '../../../state/journal.ts';

const document = { pools: [{ name: 'api', backends: [{ id: 'b1', address: '127.0.0.1:9' }] }] };

function logAt(level: number): TestLog {
  const log = new TestLog(level);
  log.join('n1');
  return log;
}

function apply(log: TestLog, packed: string, parent = 0) {
  const input = { file: { saved: { revision: 1, at: 1 } }, parent, isEqual: true, packed, secrets: [] };
  return log.run({ type: 'config.replace', document, input, ifMatch: log.state.meta.revision });
}

it('keeps the input of one file while another is applied many times, without new revisions', () => {
  const log = logAt(8);
  const { revision } = apply(log, 'rare');
  for (let count = 0; count < 100; count++) apply(log, `frequent ${count}`, count && log.state.meta.index);
  const { inputs, meta } = log.state;
  expect([inputs.size, inputs.get(String(revision))?.packed, meta.revision]).toEqual([64, 'rare', revision]);
});

it('stores no input below level 8', () => {
  expect(apply(logAt(7), 'early').ok).toBe(false);
});

it.each([7, 8])('keeps audit rows beyond 1,000 changes of weights only from level 8 on (level %i)', (level) => {
  const log = logAt(6);
  const { revision } = log.run({ type: 'config.replace', document });
  log.announce('n1', level);
  expect(log.run({ type: 'features.raise', level }).ok).toBe(true);
  log.isChecked = false;
  for (let count = 0; count < 1_050; count++)
    log.run({ type: 'backend.set', pool: 'api', id: 'b1', weight: count % 2 });
  expect(readAudit(log.state).some(({ index }) => index === revision)).toBe(level === 8);
});
