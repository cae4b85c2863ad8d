/** Tests the wording and the tone of events. */
import { expect, it } from 'vitest';
import { eventAuthor, eventText, eventTone } from './event-text.ts';

it.each([
  ['backend', 'api/b1', 'down: status 500', 'api/b1 is down: status 500', 'bad'],
  ['backend', 'api/b1', 'ejected: 5 errors', 'api/b1 is ejected: 5 errors', 'bad'],
  ['backend', 'api/b1', 'up: 3 of 3', 'api/b1 is up again', 'good'],
  ['backend', 'api', '9 backends down: api-1, api-2 …', 'api 9 backends down: api-1, api-2 …', 'bad'],
  ['node', 'n1', 'n1#0a1b is there: raft a:1, api a:2', 'n1 joined: raft a:1, api a:2', 'quiet'],
  ['node', 'n1', 'does not respond', 'n1 does not respond', 'bad'],
  ['node', 'a', 'responds again', 'a responds again', 'good'],
  ['leader', 'n2', 'leads since term 4', 'n2 was elected leader: term 4', 'quiet'],
  ['quorum', 'n1', 'has no quorum: changes are refused', 'n1 has no quorum: changes are refused', 'bad'],
  ['quorum', 'n1', 'has a quorum again, after 3 s', 'n1 has a quorum again, after 3 s', 'good'],
  [
    'drain',
    'n1',
    'drain within 30000 ms: down: again',
    'n1 is being drained, with 30 s for open connections: down: again',
    'quiet',
  ],
  ['drain', 'n1', 'drain undone', 'n1 is back in service', 'quiet'],
  ['steering', 'n1', 'BGP session with r1 ended: timeout', 'n1 BGP session with r1 ended: timeout', 'bad'],
  ['config', 'config', 'pool fenced added', 'pool fenced added', 'quiet'],
  ['config', 'backend api/b1', 'backend api/b1: weight 1 → 2', 'backend api/b1: weight 1 → 2', 'quiet'],
] as const)('describes the %s event of %s with the summary "%s"', (kind, target, summary, ...expected) => {
  const event = { kind, target, summary };
  expect([eventText(event), eventTone(event)]).toEqual(expected);
});

it('names people as authors, but not nodes or anonymous callers', () => {
  const authors = ['admin@alice', 'node:n1', 'anonymous', ''].map((author) => eventAuthor({ author }));
  expect(authors).toEqual(['admin@alice', '', '', '']);
});
