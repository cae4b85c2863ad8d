/** Checks that the fast `backend.set` codec agrees with the general codec and the schema. */
import { pack, unpack } from '@flotilla/shared/packed';
import { checkShape, ErrorCollector } from '@flotilla/shared/schema';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { encodeCommand } from '../../../../state-machine/codec.ts';
import { COMMAND_SCHEMAS } from '../../../../state-machine/registry.ts';
import { PACKED_LEVEL } from '../../../../state/feature-level.ts';
import type { BackendSet } from '../commands.ts';
import { decodeBackendSet, packBackendSet, unpackBackendSet } from './codec.ts';

const mostly = <T>(good: fc.Arbitrary<T>, invalid: fc.Arbitrary<unknown>) =>
  fc.oneof({ arbitrary: good, weight: 9 }, { arbitrary: invalid, weight: 1 });
const id = mostly(
  fc.constantFrom('api', 'b1', '0', 'a-b', 'a'.repeat(63)),
  fc.constantFrom('', '-a', 'A', 'a'.repeat(64), 'ä'),
);
const text = mostly(
  fc.constantFrom('', 'alice', '127.0.0.1', '::1', 'a b~', 'x'.repeat(1_024)),
  fc.oneof(fc.constantFrom('x'.repeat(1_025), 'ä', '"', '\\', '\u007f', '\n'), fc.string({ unit: 'binary' })),
);
const integer = mostly(
  fc.constantFrom(0, 1, 10, 999, 1_000),
  fc.constantFrom(-1, -0, 1_001, 1e15, 1e21, 0.5, Number.MAX_SAFE_INTEGER, null, '1'),
);
const ifMatch = mostly(fc.nat(), integer);
const state = mostly(fc.constantFrom('enabled', 'draining', 'maintenance'), fc.constantFrom('up', '', null));
const fields = { pool: id, id, weight: integer, state, author: text, source: text, ifMatch };
const command = fc.oneof(
  fc.record(fields, { requiredKeys: ['pool', 'id', 'author', 'source'] }),
  fc.record({ ...fields, key: text, extra: text }, { requiredKeys: [] }),
);

/** Replaces or inserts one byte, and sometimes truncates the input after it. */
const damaged = (bytes: fc.Arbitrary<Uint8Array>, units: string) =>
  fc
    .tuple(bytes, fc.nat(), fc.constantFrom(...Array.from(units)), fc.constantFrom(0, 1), fc.boolean())
    .map(([whole, position, unit, removed, isCut]) => {
      const at = position % whole.length;
      const rest = isCut ? [] : whole.subarray(at + removed);
      return Uint8Array.from([...whole.subarray(0, at), unit.charCodeAt(0), ...rest]);
    });

const FORMS = [
  {
    form: 'JSON text',
    level: 1,
    units: '0129 eE+-.,:"\\{}ax\0\x80',
    frequent: decodeBackendSet,
    parse: (data: Uint8Array): unknown => JSON.parse(new TextDecoder().decode(data)),
  },
  {
    form: 'MessagePack',
    level: PACKED_LEVEL,
    units: '\0\x01a\x7f\x84\x85\x86\x87\xa0\xa1\xc0\xcc\xcd\xce\xd0\xd9\xda\xff',
    frequent: unpackBackendSet,
    parse: (data: Uint8Array): unknown => {
      const unpacked = unpack(data, 32);
      if (!unpacked.ok) throw new Error(unpacked.error);
      return unpacked.value;
    },
  },
];

function checked(parsed: unknown): unknown {
  const errors = new ErrorCollector();
  const value = checkShape(COMMAND_SCHEMAS.get('backend.set')!, parsed, errors);
  return { value, errors: errors.all() };
}

it.each(FORMS)(
  'decodes only valid commands and agrees with the general parser: $form',
  ({ level, units, frequent, parse }) => {
    let decodedCount = 0;
    const bytes = command.map((draft) =>
      encodeCommand({ v: 1, type: 'backend.set', ...draft } as unknown as BackendSet, level),
    );
    fc.assert(
      fc.property(fc.oneof(bytes, damaged(bytes, units)), (data) => {
        const value = frequent(data);
        if (value === null) return;
        decodedCount += 1;
        expect({ value, errors: [] }).toEqual(checked(parse(data)));
      }),
      { numRuns: 5_000 },
    );
    expect(decodedCount).toBeGreaterThan(500);
  },
);

it.each<Partial<BackendSet>>([
  { weight: 0, author: '', source: '127.0.0.1' },
  { weight: 1_000, state: 'draining', author: 'token:alice', source: '::1', ifMatch: 123_456_789 },
  { state: 'maintenance' },
  {},
])('decodes a command proposed by the API on the fast path: %j', (draft) => {
  const original: BackendSet = { v: 1, type: 'backend.set', pool: 'api', id: 'b1', ...draft };
  // The second pass reads the strings from the cache.
  for (let time = 0; time < 2; time++)
    for (const { level, frequent } of FORMS) expect(frequent(encodeCommand(original, level))).toEqual(original);
});

it('encodes the same bytes as the general encoder, and never overwrites an earlier result', () => {
  const edges = fc.constantFrom(0x7f, 0x80, 0xff, 0x100, 0xffff, 0x1_0000, 2 ** 32 - 1, 2 ** 32);
  const sized = fc.constantFrom(31, 32, 255, 256).map((length) => 'x'.repeat(length));
  const atLimits = fc.record({ pool: sized, id: sized, weight: edges, author: sized, source: sized, ifMatch: edges });
  const results: [Uint8Array, string][] = [];
  const hex = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString('hex');
  fc.assert(
    fc.property(fc.oneof(command, atLimits), (draft) => {
      const original = { v: 1, type: 'backend.set', ...draft } as unknown as BackendSet;
      const bytes = packBackendSet(original);
      if (bytes !== null) results.push([bytes, hex(pack(original))]);
    }),
    { numRuns: 2_000 },
  );
  expect(results.length).toBeGreaterThan(200);
  for (const [bytes, expected] of results) expect(hex(bytes)).toBe(expected);
});

it('returns null for input that needs the general parser', () => {
  const original = { v: 1, type: 'backend.set', pool: 'api', id: 'b1' } as const;
  for (const more of [{ key: 'k' }, { author: 'ä' }, { author: '\n' }, { weight: 1_001 }, { ifMatch: 1e15 }])
    for (const { level, frequent } of FORMS)
      expect(frequent(encodeCommand({ ...original, ...more }, level))).toBeNull();
  for (const invalid of ['', '{', '{"v":1,"type":"tick"}', `${JSON.stringify(original)} `])
    expect(decodeBackendSet(new TextEncoder().encode(invalid))).toBeNull();
});
