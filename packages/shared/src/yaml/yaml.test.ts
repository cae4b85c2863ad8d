/** YAML is limited by its expanded size, and means the same to the parsers for small and for large documents. */
import { describe, expect, it } from 'vitest';
import { parseYaml, yamlText } from './index.ts';

describe.each([
  ['small', ''],
  ['large', `# ${'x'.repeat(1_100_000)}\n`],
])('a %s document', (_size, padding) => {
  const parse = (text: string): unknown => parseYaml(padding + text);

  it('may use one anchor many times', () => {
    const text = `health: &h { path: /ready }\npools:\n${'  - health: *h\n'.repeat(2_000)}`;
    expect(parse(text)).toHaveProperty('pools.1999.health.path', '/ready');
  });

  it('is refused if its aliases expand to a billion values', () => {
    const levels = Array.from({ length: 9 }, (_, at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(10)}]`);
    expect(() => parse(['a0: &a0 x', ...levels].join('\n'))).toThrow(/too large when its aliases are expanded/);
  });

  it('is refused if it contains itself or has a key twice', () => {
    expect(() => parse('a: &a [*a]')).toThrow(/nested levels|invalid YAML/);
    expect(() => parse('a: 1\nb: 2\na: 3')).toThrow(/invalid YAML/);
  });

  it('follows YAML 1.2', () => {
    const expected = { on: ['no', 'yes', '2026-01-01', '1:30', 10, null, true], intervalMs: 2_000 };
    expect(parse('on: [no, yes, 2026-01-01, 1:30, 010, ~, true]\nintervalMs: 2s')).toEqual(expected);
  });

  it('is read back as it was written', () => {
    const value = { padding, texts: ['1.2', 'null', '*.example.com', 'a\nb\n', '502', '', 'a: b', '0x1f'], empty: {} };
    expect(parseYaml(yamlText(value))).toEqual(value);
  });
});
