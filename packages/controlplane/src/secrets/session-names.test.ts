/** Tests which session keys are hidden below feature level 7, if only the history has the previous affinity. */
import { expect, it } from 'vitest';
import { sampleDocument, TestLog } from '../state-machine/testing/log.ts';
import { sessionName } from './session-names.ts';

it('hides all keys except client addresses after a pool has had cookie-learn affinity', () => {
  const log = new TestLog(6);
  const shown = ['header', 'cookie-learn', 'header', 'source-ip'].map((type) => {
    log.run({ type: 'config.replace', document: sampleDocument(1, { affinity: { type, name: 'user' } }) });
    return ['alice', '10.0.0.1'].filter((key) => sessionName(log.state, 'api', key) === key);
  });
  expect(shown).toEqual([['alice', '10.0.0.1'], [], [], ['10.0.0.1']]);
});
