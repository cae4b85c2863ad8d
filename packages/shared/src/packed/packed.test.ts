/**
 * Tests that packed values round-trip like JSON, and that other input is rejected before it reaches msgpackr's
 * extensions.
 */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { rounds } from '../testing/rounds.ts';
import { isPacked, pack, unpack } from './index.ts';

const DEPTH = 32;
const viaJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** Generators for all values that commands and rows can contain, including accidental ones. */
const text = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.string({ unit: 'grapheme', maxLength: 80 }),
  fc.string({ minLength: 60, maxLength: 300 }),
  fc.constantFrom('', '__proto__', 'constructor', 'toJSON', 'hasOwnProperty', '\uFEFFmark', `\uFEFF${'a'.repeat(70)}`),
  fc.constantFrom('\ud800', `${'a'.repeat(70)}\udc00`, '\u0000', '7', '10'),
);
const number = fc.oneof(
  fc.double(),
  fc.integer(),
  fc.maxSafeInteger(),
  fc.constantFrom(-0, 2 ** 32, 2 ** 32 - 1, 2 ** 53, -(2 ** 31), -(2 ** 31) - 1, 1e21, 5e-324, NaN, Infinity),
);
const { value: anything } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 5 },
    text,
    number,
    fc.boolean(),
    fc.constant(null),
    fc.constant(undefined),
    tie('list'),
    tie('map'),
  ),
  list: fc.array(tie('value'), { maxLength: 20 }),
  map: fc.dictionary(text, tie('value'), { maxKeys: 20, noNullPrototype: false }),
}));

describe('pack', () => {
  it('round-trips a value like JSON, or returns null to fall back to JSON', () => {
    let fallbacks = 0;
    let packed = 0;
    fc.assert(
      fc.property(fc.array(anything, { maxLength: 5 }), (value) => {
        const bytes = pack(value);
        if (bytes === null) {
          fallbacks++;
          return;
        }
        packed++;
        expect(isPacked(bytes)).toBe(true);
        const unpacked = unpack(bytes, 64);
        expect(unpacked.ok).toBe(true);
        const decoded = (unpacked as { readonly value: unknown }).value;
        expect(decoded).toEqual(viaJson(value));
        // The order of fields must be preserved too.
        expect(JSON.stringify(decoded)).toBe(JSON.stringify(value));
      }),
      { numRuns: rounds(1_000, 10_000) },
    );
    expect(Math.min(fallbacks, packed)).toBeGreaterThan(100);
  });

  it('round-trips thousands of fields and long strings', () => {
    const value = Object.fromEntries(Array.from({ length: 70_000 }, (_, at) => [`key ${at}`, at]));
    const texts = [1, 31, 32, 255, 256, 65_535, 65_536, 300_000].flatMap((length) => [
      'a'.repeat(length),
      'ü'.repeat(length),
    ]);
    for (const input of [value, texts])
      expect(unpack(pack(input) ?? new Uint8Array(), DEPTH)).toEqual({ ok: true, value: input });
  });

  it('converts dates, maps and buffers as JSON does', () => {
    const date = new Date(0);
    const value = {
      date,
      map: new Map([[1, 2]]),
      bytes: [Buffer.from('a')],
      own: { toJSON: () => 7 },
      none: undefined,
    };
    expect(unpack(pack(value) ?? new Uint8Array(), DEPTH)).toEqual({ ok: true, value: viaJson(value) });
    expect(pack(JSON.parse('{"__proto__":1}') as object)).toBeNull();
  });

  it('does not overwrite a packed value when packing the next one', () => {
    const [first, second] = [pack({ a: 1 }), pack({ b: 2 })];
    expect([first, second].map((bytes) => unpack(bytes ?? new Uint8Array(), DEPTH))).toEqual([
      { ok: true, value: { a: 1 } },
      { ok: true, value: { b: 2 } },
    ]);
  });
});

const bytes = (hex: string): Uint8Array => Buffer.from(hex.replaceAll(' ', ''), 'hex');
const errorOf = (hex: string): string => {
  const unpacked = unpack(bytes(hex), DEPTH);
  return unpacked.ok ? `value ${JSON.stringify(unpacked.value)}` : unpacked.error;
};

describe('unpack', () => {
  it.each([
    ['a definition of a record', '91 d4 72 40 91 a1 61 01', 'has a type that is never written: 0xd4'],
    ['a date', '91 d6 ff 00 00 00 00', 'has a type that is never written: 0xd6'],
    ['bytes', '91 c4 01 00', 'has a type that is never written: 0xc4'],
    ['a 64-bit integer', '91 cf 00 00 00 00 00 00 00 01', 'has a type that is never written: 0xcf'],
    ['a 32-bit float', '91 ca 3f 80 00 00', 'has a type that is never written: 0xca'],
    ['undefined', '91 d4 00 00', 'has a type that is never written: 0xd4'],
    ['NaN', '91 cb 7f f8 00 00 00 00 00 00', 'has a number that JSON has not'],
    ['infinity', '91 cb ff f0 00 00 00 00 00 00', 'has a number that JSON has not'],
    ['a duplicate key', '82 a1 61 01 a1 61 02', 'has a key twice'],
    ['a duplicate key in str8 format', '82 a1 61 01 d9 01 61 02', 'has a key twice'],
    ['a number as a key', '81 01 02', 'has a key that is no text'],
    ['the key __proto__', '81 a9 5f 5f 70 72 6f 74 6f 5f 5f 80', 'has the key __proto__'],
    ['__proto__ in str8 format', '81 d9 09 5f 5f 70 72 6f 74 6f 5f 5f 80', 'has the key __proto__'],
    ['invalid UTF-8', '91 a1 ff', 'has a text that is not UTF-8'],
    ['a lone surrogate', '91 a3 ed a0 80', 'has a text that is not UTF-8'],
    ['a byte order mark', '91 a3 ef bb bf', 'has a text with a byte order mark'],
    ['trailing bytes', '90 00', 'has more behind its end'],
    ['a truncated array', '92 01', 'is cut short'],
    ['a string longer than the input', '91 db ff ff ff ff 61', 'is cut short'],
    ['an array longer than the input', 'dd ff ff ff ff', 'is cut short'],
    ['a map longer than the input', 'df ff ff ff ff', 'is cut short'],
    ['a truncated length', 'dc 00', 'is cut short'],
    ['a top-level number', '07', 'is neither a packed map nor a packed array'],
    ['empty input', '', 'is neither a packed map nor a packed array'],
  ])('rejects MessagePack with %s', (_name, hex, error) => {
    expect(errorOf(hex)).toBe(error);
  });

  it('rejects input that is nested too deeply', () => {
    const nested = (levels: number): Uint8Array => Buffer.concat([Buffer.alloc(levels - 1, 0x91), Buffer.from([0x90])]);
    expect(unpack(nested(DEPTH), DEPTH).ok).toBe(true);
    for (const levels of [DEPTH + 1, 1_000_000]) {
      expect(unpack(nested(levels), DEPTH)).toEqual({ ok: false, error: 'is nested too deep' });
    }
  });

  it('never throws on corrupt input, and decodes the next value correctly', () => {
    const value = [{ a: 1, b: [64, 65, 127], c: 'text' }];
    const good = pack(value) ?? new Uint8Array();
    const changed = fc.record({ at: fc.nat(), byte: fc.nat(255), cut: fc.nat(5) }).map(({ at, byte, cut }) => {
      const copy = Uint8Array.from(good);
      copy[at % copy.length] = byte;
      return copy.subarray(0, copy.length - (cut === 0 ? at % copy.length : 0));
    });
    fc.assert(
      fc.property(fc.oneof(fc.uint8Array({ maxLength: 60 }), changed), (input) => {
        expect(() => JSON.stringify(unpack(input, DEPTH))).not.toThrow();
        expect(unpack(good, DEPTH)).toEqual({ ok: true, value });
      }),
      { numRuns: rounds(5_000, 50_000) },
    );
  });
});
