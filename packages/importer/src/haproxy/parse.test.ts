/** Reads HAProxy's syntax: words, variables, conditional blocks, and the inheritance of `defaults`. */
import { expect, it } from 'vitest';
import { Draft } from '../translation/draft.ts';
import { Files } from '../input/files.ts';
import { Report } from '../translation/report.ts';
import { evaluate } from './conditionals.ts';
import { lastOf, parse } from './parse.ts';
import { readAddress } from './values.ts';
import { splitLine } from './words.ts';

const ENVIRONMENT: Record<string, string> = { A: 'one', LIST: 'x y', EMPTY: '' };

function parsed(...texts: string[]) {
  const context = { draft: new Draft(), report: new Report(), files: new Files(null), environment: ENVIRONMENT };
  const sources = texts.map((text, at) => ({ path: `${at}.cfg`, text }));
  return { ...parse(sources, context), report: context.report };
}

it.each([
  ['\ta  b\t# c', ['a', 'b']],
  ['a#b', ['a']],
  [String.raw`a\ b \#c "d # e" 'f\ "g'`, ['a b', '#c', 'd # e', String.raw`f\ "g`]],
  [String.raw`HTTP/1.1\r\nHost:\ x \x41\\`, ['HTTP/1.1\r\nHost: x', 'A\\']],
  [String.raw`(.*)$ \1;\ Secure "\1; a" \.`, ['(.*)$', String.raw`\1; Secure`, String.raw`\1; a`, String.raw`\.`]],
  [`a"b c"'d' "" e`, ['ab cd', '', 'e']],
  ['"$A" "${A}s" $A \'$A\' "\\$A"', ['one', 'ones', '$A', '$A', '$A']],
  ['"${B-two}" "${A-two}" "${EMPTY-two}"', ['two', 'one', '']],
  ['"${LIST[*]}" "$LIST"', ['x', 'y', 'x y']],
])('splits the line %s into words', (line, words) => {
  expect(splitLine(line, (name) => ENVIRONMENT[name])).toMatchObject({ words, unset: [], error: null });
});

it.each([
  ['defined(A) && !defined(B)', true],
  ['0 && 0 || 1', true],
  ['0 && (0 || 1)', false],
  ['streq(a,b) || strneq(a,a)', false],
  ['version_atleast(2.10) && version_before(10.0)', true],
  ['feature(QUIC)', null],
  ['(1', null],
])('evaluates the condition %s', (condition, value) => {
  expect(evaluate(condition, (name) => ENVIRONMENT[name], '3.2')).toBe(value);
});

it.each([
  [':80', '0.0.0.0', '80'],
  [':::80', '::', '80'],
  ['ipv6@:80-90', '::', '80-90'],
  ['[FD00:0::1]:80', 'fd00::1', '80'],
  ['fd00::1:80', 'fd00::1', '80'],
  ['fd00::1:', 'fd00::1', ''],
  ['db.test:+1000', 'db.test', '+1000'],
  ['10.0.0.1', '10.0.0.1', ''],
])('reads the address %s', (text, host, port) => {
  expect(readAddress(text)).toEqual({ host, port });
});

it('selects one branch of nested conditional blocks, with variables that the file sets', () => {
  const { sections } = parsed(
    'global\npresetenv A two\nsetenv B two\nbackend b\n.if streq("$A",two)\n.if 1\nfirst\n.else\nsecond\n.endif\n' +
      '.elif defined(B)\nserver s $B:80\n.else\nlast\n.endif',
  );
  expect(sections[1]?.statements.map(({ words }) => words)).toEqual([['server', 's', 'two:80']]);
});

it('inherits from the last or the named defaults section, also from an earlier file', () => {
  const { sections } = parsed(
    'defaults base\nmode http\noption redispatch\ndefaults more from base\nretries 1\ndefaults\nretries 2',
    'backend a\nbackend b from more\nno option redispatch\nbackend c from base',
  );
  const settings = sections
    .slice(3)
    .map((section) =>
      [['mode'], ['retries'], ['option', 'redispatch']].map((words) => lastOf(section, ...words)?.words[1]),
    );
  expect(settings).toEqual([
    [undefined, '2', undefined],
    ['http', '1', undefined],
    ['http', undefined, 'redispatch'],
  ]);
});

it('keeps passwords out of the text of statements', () => {
  const { report } = parsed(String.raw`listen a
    stats auth admin:hunter2
    tcp-check send AUTH\ hunter2\r\n
    tcp-check send "AUTH app hunter2\r\n"
    option httpchk GET / HTTP/1.1\r\nAuthorization:\ Basic\ hunter2=
    http-check send hdr X-Api-Key hunter2
    user a insecure-password "hunter2 hunter2" groups b
    setenv PASSWORD hunter2`);
  expect(report.findings().filter(({ directive }) => directive.text.includes('hunter2'))).toEqual([]);
});
