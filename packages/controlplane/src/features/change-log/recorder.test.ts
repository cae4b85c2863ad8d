/** Tests which lines of the log reach the journal. */
import { expect, it } from 'vitest';
import { Recorder } from './recorder.ts';

it.each([
  ['peer-ready peer-down peer-not-ready peer-ready', 'peer-down peer-up'],
  ['node-not-ready node-ready node-not-ready', 'node-ready node-not-ready'],
  ['local-down local-ended backend-down', 'backend-down'],
  ['local-down! local-ended', 'local-down local-ended'],
])('reduces the lines "%s" to "%s"', (lines, expected) => {
  const codes: string[] = [];
  const recorder = new Recorder({ add: ({ code }) => void codes.push(code) }, 'n1');
  for (const line of lines.split(' ')) {
    const event = line.replace('!', '');
    recorder.record({ event, subject: 'x', text: '', reason: '', isWarning: event !== line, fields: {} });
  }
  expect(codes.join(' ')).toBe(expected);
});
