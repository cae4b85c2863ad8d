/** Tests that floods of changes are summarized without losing count. */
import { createLineLogger } from '@flotilla/shared/runtime';
import { expect, it } from 'vitest';
import { FloodLog, WINDOW_LINES_MAX_COUNT, WINDOW_MS } from './flood-log.ts';

it('summarizes a flood, logs other events during it, and logs single changes again afterwards', () => {
  const lines: object[] = [];
  const texts: string[] = [];
  const logger = createLineLogger({ node: 'n1', thread: 'control' }, (line) => lines.push(JSON.parse(line)));
  const log = new FloodLog(logger, ({ text }) => texts.push(text));
  const write = (event: string, subject: string, nowMs: number) =>
    log.write({ event, subject, text: subject, reason: 'why', isWarning: event === 'down', fields: {} }, nowMs);
  for (let at = 0; at < 5_000; at++) write('down', `b${at}`, at);
  write('up', 'other', 5_000);
  write('down', 'later', WINDOW_MS);
  log.flush(Infinity);
  expect(lines.slice(WINDOW_LINES_MAX_COUNT)).toMatchObject([
    { level: 'info', msg: 'other: why' },
    { level: 'warn', omitted: 4_980, lastReason: 'why', msg: expect.stringMatching(/including b20, .* b29$/) },
    { level: 'warn', msg: 'later: why' },
  ]);
  expect(texts.slice(WINDOW_LINES_MAX_COUNT)).toEqual(['other', expect.stringMatching(/^4980 more down/), 'later']);
});
