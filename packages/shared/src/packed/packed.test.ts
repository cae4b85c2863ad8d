/** What is packed comes back as JSON text would bring it back; any other bytes are refused, and never reach msgpackr's extensions. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { rounds } from '../testing/rounds.ts';
import { isPacked, pack, unpack } from './index.ts';

const DEPTH = 32;
const viaJson = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** All that commands and rows can hold, and what they hold by mistake. */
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

describe('a packed value', () => {
  it('comes back as JSON text brings it back, or is left to JSON', () => {
    let left = 0;
    let packed = 0;
    fc.assert(
      fc.property(fc.array(anything, { maxLength: 5 }), (value) => {
        const bytes = pack(value);
        if (bytes === null) {
          left++;
          return;
        }
        packed++;
        expect(isPacked(bytes)).toBe(true);
        const unpacked = unpack(bytes, 64);
        expect(unpacked.ok).toBe(true);
        const back = (unpacked as { readonly value: unknown }).value;
        expect(back).toEqual(viaJson(value));
        // The order of fields too.
        expect(JSON.stringify(back)).toBe(JSON.stringify(value));
      }),
      { numRuns: rounds(1_000, 10_000) },
    );
    expect(Math.min(left, packed)).toBeGreaterThan(100);
  });

  it('has fields by the thousand, and long texts', () => {
    const value = Object.fromEntries(Array.from({ length: 70_000 }, (_, at) => [`key ${at}`, at]));
    const texts = [1, 31, 32, 255, 256, 65_535, 65_536, 300_000].flatMap((length) => [
      'a'.repeat(length),
      'ü'.repeat(length),
    ]);
    for (const one of [value, texts])
      expect(unpack(pack(one) ?? new Uint8Array(), DEPTH)).toEqual({ ok: true, value: one });
  });

  it('has the classes that JSON gives it', () => {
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

  it('is not changed by the next one', () => {
    const [first, second] = [pack({ a: 1 }), pack({ b: 2 })];
    expect([first, second].map((bytes) => unpack(bytes ?? new Uint8Array(), DEPTH))).toEqual([
      { ok: true, value: { a: 1 } },
      { ok: true, value: { b: 2 } },
    ]);
  });
});

const bytes = (hex: string): Uint8Array => Buffer.from(hex.replaceAll(' ', ''), 'hex');
const faultOf = (hex: string): string => {
  const unpacked = unpack(bytes(hex), DEPTH);
  return unpacked.ok ? `value ${JSON.stringify(unpacked.value)}` : unpacked.fault;
};

describe('other bytes', () => {
  it.each([
    ['a definition of a record', '91 d4 72 40 91 a1 61 01', 'has a type that is never written: 0xd4'],
    ['a date', '91 d6 ff 00 00 00 00', 'has a type that is never written: 0xd6'],
    ['bytes', '91 c4 01 00', 'has a type that is never written: 0xc4'],
    ['a 64-bit integer', '91 cf 00 00 00 00 00 00 00 01', 'has a type that is never written: 0xcf'],
    ['a 32-bit float', '91 ca 3f 80 00 00', 'has a type that is never written: 0xca'],
    ['undefined', '91 d4 00 00', 'has a type that is never written: 0xd4'],
    ['no number', '91 cb 7f f8 00 00 00 00 00 00', 'has a number that JSON has not'],
    ['infinity', '91 cb ff f0 00 00 00 00 00 00', 'has a number that JSON has not'],
    ['a key twice', '82 a1 61 01 a1 61 02', 'has a key twice'],
    ['a key twice, of another length', '82 a1 61 01 d9 01 61 02', 'has a key twice'],
    ['a number as a key', '81 01 02', 'has a key that is no text'],
    ['the prototype', '81 a9 5f 5f 70 72 6f 74 6f 5f 5f 80', 'has the key __proto__'],
    ['the prototype, of another length', '81 d9 09 5f 5f 70 72 6f 74 6f 5f 5f 80', 'has the key __proto__'],
    ['a text that is not UTF-8', '91 a1 ff', 'has a text that is not UTF-8'],
    ['half of a surrogate pair', '91 a3 ed a0 80', 'has a text that is not UTF-8'],
    ['a byte order mark', '91 a3 ef bb bf', 'has a text with a byte order mark'],
    ['something behind the end', '90 00', 'has more behind its end'],
    ['too little', '92 01', 'is cut short'],
    ['a text longer than all', '91 db ff ff ff ff 61', 'is cut short'],
    ['a list longer than all', 'dd ff ff ff ff', 'is cut short'],
    ['a map longer than all', 'df ff ff ff ff', 'is cut short'],
    ['a length that is cut', 'dc 00', 'is cut short'],
    ['a number alone', '07', 'is neither a packed map nor a packed array'],
    ['nothing', '', 'is neither a packed map nor a packed array'],
  ])('%s', (_name, hex, fault) => {
    expect(faultOf(hex)).toBe(fault);
  });

  it('are refused beyond a depth, however deep they are', () => {
    const nested = (levels: number): Uint8Array => Buffer.concat([Buffer.alloc(levels - 1, 0x91), Buffer.from([0x90])]);
    expect(unpack(nested(DEPTH), DEPTH).ok).toBe(true);
    for (const levels of [DEPTH + 1, 1_000_000]) {
      expect(unpack(nested(levels), DEPTH)).toEqual({ ok: false, fault: 'is nested too deep' });
    }
  });

  it('never throw, and leave nothing behind that changes the next value', () => {
    const value = [{ a: 1, b: [64, 65, 127], c: 'text' }];
    const good = pack(value) ?? new Uint8Array();
    const changed = fc.record({ at: fc.nat(), byte: fc.nat(255), cut: fc.nat(5) }).map(({ at, byte, cut }) => {
      const copy = Uint8Array.from(good);
      copy[at % copy.length] = byte;
      return copy.subarray(0, copy.length - (cut === 0 ? at % copy.length : 0));
    });
    fc.assert(
      fc.property(fc.oneof(fc.uint8Array({ maxLength: 60 }), changed), (some) => {
        expect(() => JSON.stringify(unpack(some, DEPTH))).not.toThrow();
        expect(unpack(good, DEPTH)).toEqual({ ok: true, value });
      }),
      { numRuns: rounds(5_000, 50_000) },
    );
  });
});
