/** Tests which session keys are hidden if a pool has learned them, also below feature level 7. */
import { expect, it } from 'vitest';
import { sampleDocument, TestLog } from '../state-machine/testing/log.ts';
import { HISTORY_MAX_COUNT } from '../state/limits.ts';
import { sessionName } from './session-names.ts';

it('hides all keys except client addresses after a pool has had cookie-learn affinity', () => {
  const log = new TestLog(6);
  const shown = ['header', 'cookie-learn', 'header', 'source-ip'].map((type) => {
    log.run({ type: 'config.replace', document: sampleDocument(1, { affinity: { type, name: 'user' } }) });
    return ['alice', '10.0.0.1'].filter((key) => sessionName(log.state, 'api', key) === key);
  });
  expect(shown).toEqual([['alice', '10.0.0.1'], [], [], ['10.0.0.1']]);
});

it('hides the keys of a pool that has or has had header-learn affinity', () => {
  const log = new TestLog();
  log.join('n1');
  const shown = ['header', 'header-learn', 'header'].map((type) => {
    log.run({ type: 'config.replace', document: sampleDocument(1, { affinity: { type, name: 'user' } }) });
    return sessionName(log.state, 'api', 'alice') === 'alice';
  });
  expect(shown).toEqual([true, false, false]);
});

it.each([
  ['cookie-learn', 'header', true],
  ['cookie-learn', 'cookie-learn', true],
  ['header', 'header', false],
])(
  'remembers beyond the history that a pool had %s and then %s affinity before an upgrade',
  (first, second, isHidden) => {
    const log = new TestLog(6);
    log.isChecked = false;
    const use = (type: string) =>
      log.run({ type: 'config.replace', document: sampleDocument(1, { affinity: { type, name: 'user' } }) });
    use(first);
    log.join('n1');
    use(second);
    expect(log.state.cookiePools.size).toBe(0);
    log.announce('n1', 7);
    log.run({ type: 'features.raise', level: 7 });
    use('header');
    for (let at = 0; at < HISTORY_MAX_COUNT; at++)
      log.run({ type: 'backend.set', pool: 'api', id: 'b1', weight: at % 2 });
    expect(sessionName(log.state, 'api', 'alice') !== 'alice').toBe(isHidden);
  },
);
