/** Tests that YAML is limited by its expanded size, and that the parsers for small and large documents agree. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { longYamlText, parseYaml, Positions, yamlText } from './index.ts';

const PADDING = `# ${'x'.repeat(1_100_000)}\n`;

describe.each([
  ['small', ''],
  ['large', PADDING],
])('a %s document', (_size, padding) => {
  const parse = (text: string): unknown => parseYaml(padding + text);

  it('accepts many aliases of one YAML anchor', () => {
    const text = `health: &h { path: /ready }\npools:\n${'  - health: *h\n'.repeat(2_000)}`;
    expect(parse(text)).toHaveProperty('pools.1999.health.path', '/ready');
  });

  it('resolves an alias to the latest anchor with its name', () => {
    expect(parse('[&a 1, *a, &a [2], *a]')).toEqual([1, 1, [2], [2]]);
  });

  it('needs about as long for aliases as for plain values', () => {
    const cpuMsOf = (item: string): number => {
      const start = process.threadCpuUsage();
      parse(`a: &a x\nb: [${`${item}, `.repeat(15_000)}]`);
      return process.threadCpuUsage(start).user / 1_000;
    };
    const plainMs = cpuMsOf('aa');
    expect(cpuMsOf('*a')).toBeLessThan(4 * plainMs + 200);
  });

  it('rejects YAML whose aliases expand to a billion values', () => {
    const levels = Array.from({ length: 9 }, (_, at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(10)}]`);
    expect(() => parse(['a0: &a0 x', ...levels].join('\n'))).toThrow(/too large when its aliases are expanded/);
  });

  it('rejects YAML with a circular alias or a duplicate key', () => {
    expect(() => parse('a: &a [*a]')).toThrow(/nested levels|invalid YAML/);
    expect(() => parse('a: 1\nb: 2\na: 3')).toThrow(/invalid YAML/);
  });

  it('parses scalars according to YAML 1.2', () => {
    const expected = { on: ['no', 'yes', '2026-01-01', '1:30', 10, null, true], intervalMs: '2s' };
    expect(parse('on: [no, yes, 2026-01-01, 1:30, 010, ~, true]\nintervalMs: 2s')).toEqual(expected);
  });

  it('merges maps, with precedence for own keys and then for earlier sources', () => {
    const anchors = 'a: &a { x: 1, y: 1 }\nb: &b { <<: *a, y: 2, z: 2 }\n';
    expect(parse(`${anchors}c: { x: 3, <<: [*a, *b] }\nd: { <<: *b, <<: *a, z: 4 }\ne: { "<<": *a }`)).toMatchObject({
      c: { x: 3, y: 1, z: 2 },
      d: { x: 1, y: 2, z: 4 },
      e: { '<<': { x: 1, y: 1 } },
    });
    expect(() => parse('a: { <<: 1 }')).toThrow(/merge/);
  });

  it('resolves deeply nested merges without repeating work', () => {
    const levels = Array.from({ length: 30 }, (_, at) => `a${at + 1}: &a${at + 1} { <<: [${`*a${at},`.repeat(10)}] }`);
    expect(parse(['a0: &a0 { x: 1 }', ...levels].join('\n'))).toHaveProperty('a30', { x: 1 });
  });

  it('reports the position of a syntax error without quoting the source', () => {
    const position = { line: padding === '' ? 2 : 3, column: expect.any(Number) };
    const error = expect.objectContaining({ position, reason: expect.not.stringContaining('hunter2') });
    for (const line of ['b: *hunter2', 'a: hunter2', 'b: c: hunter2'])
      expect(() => parse(`a: 1\n${line}`)).toThrow(error);
  });

  it('round-trips values through YAML', () => {
    const value = {
      padding,
      texts: ['1.2', 'null', '*.example.com', 'a\nb\n', '502', '', 'a: b', '0x1f'],
      empty: {},
      '<<': { a: 1 },
    };
    expect(parseYaml(yamlText(value))).toEqual(value);
  });
});

it('preserves whitespace-only strings', () => {
  const values = [' \n', { key: '\n \n' }];
  expect(parseYaml(yamlText(values))).toEqual(values);
});

it('parses generated documents to the same values, whether they are small or large', () => {
  const text = fc.oneof(
    fc
      .string({ unit: fc.constantFrom(...'a1e.x -:#,"\'{}[]|>*&!%@~\n\t\\é'.split('')) })
      // The libraries disagree about a last line of spaces in a block with an indentation indicator.
      .filter((text) => !/\n +\n*$/.test(text)),
    fc.constantFrom('null', 'yes', 'True', '0o17', '1_000', '.inf', '2026-01-01'),
  );
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof({ maxDepth: 3 }, fc.oneof(text, fc.integer(), fc.boolean()), fc.array(tie('value')), tie('map')),
    map: fc.dictionary(text, tie('value'), { noNullPrototype: true }),
  }));
  fc.assert(
    fc.property(fc.array(value, { minLength: 20 }), (values) => {
      for (const written of [yamlText(values), longYamlText(values)])
        for (const padding of ['', PADDING]) expect(parseYaml(padding + written)).toEqual(values);
    }),
    { numRuns: 10 },
  );
});

it.each([
  ['a:\n  - name:\u00a0shop\n    port: 1\n', 'line 2 has a no-break space (U+00A0) in column 10'],
  ['a:\u2003b\nc: 1\n', 'Unicode space'],
  ['a:\u200b b\nc: 1\n', 'zero-width character (U+200B)'],
  ['a:\n\tb: 1\n', 'tab in its indentation'],
  ['a: \u201cb: c\u201d\n', 'typographic quote'],
  ['a: 1\rb: 2\r', 'CR line ends'],
  ['# Shop\ra: 1\r', 'CR line ends'],
])('names the invisible cause of the error in %j', (text, cause) => {
  expect(() => parseYaml(text)).toThrow(cause);
});

it('quotes the keys and values that YAML 1.1 reads as booleans', () => {
  expect(yamlText({ on: ['no', 'Y', 'none', true] })).toBe('"on":\n  - "no"\n  - "Y"\n  - none\n  - true\n');
});

describe('comments in JSON', () => {
  it('ignores comments between any two lines, and keeps those inside strings', () => {
    const string = fc.string({ unit: fc.constantFrom('//', '/*', '*/', '"', '\\', ' ', 'a') });
    const comment = fc.constantFrom('// a: "b\n', '/* " \n // */', '/**/', ' // */\r\n');
    fc.assert(
      fc.property(fc.array(fc.oneof(string, fc.integer())), comment, (list, between) => {
        const text = `\n${JSON.stringify({ list }, null, 2)}\n`.replaceAll('\n', between);
        expect(parseYaml(text)).toEqual({ list });
      }),
    );
    expect(parseYaml(`// ${PADDING}{"a": 1 // one\n}`)).toEqual({ a: 1 });
  });

  it('keeps the positions of the values after a comment', () => {
    expect(new Positions('/* a\nb */ {\n/* c */ "d": 1 }').of(['d'])).toEqual({ line: 3, column: 9 });
  });

  it('leaves unquoted URLs and paths in YAML unchanged', () => {
    expect(parseYaml('{ a: http://b, c: /*, d: x*/ }')).toEqual({ a: 'http://b', c: '/*', d: 'x*/' });
  });

  it.each(['// shop\npools: []', '/* shop\n{\n"pools": []}'])('names the comment in %j', (text) => {
    expect(() => parseYaml(text)).toThrow('line 1 has a // or /* comment');
  });
});
