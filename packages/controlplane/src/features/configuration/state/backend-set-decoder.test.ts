/** Tests that the shortcut for changed weights agrees with the general decoder, which older nodes use for them. */
import { LEVEL_OF } from '@flotilla/shared';
import { pack, unpack } from '@flotilla/shared/packed';
import { expect, test } from 'vitest';
import { decodeCommand } from '../../../state-machine/codec.ts';
import { decodeWeightChange } from './backend-set-decoder.ts';

const USUAL = { v: 1, type: 'backend.set', pool: 'api', id: 'b1', weight: 1_000, author: 'admin', source: '::1' };
const encode = (fields: object): Uint8Array => Uint8Array.from(pack({ ...USUAL, ...fields }) ?? []);

/** Compares text, so that the order of the fields counts too. JSON commands never take the shortcut. */
function expectAgreement(bytes: Uint8Array): void {
  const command = decodeWeightChange(bytes);
  if (command === null) return;
  const unpacked = unpack(bytes, 1);
  const json = Buffer.from(JSON.stringify(unpacked.ok ? unpacked.value : null));
  for (const level of [LEVEL_OF.packedLog, undefined])
    expect(JSON.stringify({ ok: true, command })).toBe(JSON.stringify(decodeCommand(json, level)));
}

test('the shortcut decodes usual changes of weight as the general decoder does', () => {
  const weights = [0, 127, 128, 255, 256, 1_000].map((weight) => ({ weight }));
  for (const fields of [...weights, { id: 'b'.repeat(63) }, { author: '' }, { author: 'a'.repeat(255) }]) {
    expect(decodeWeightChange(encode(fields))).toEqual({ ...USUAL, ...fields });
    expectAgreement(encode(fields));
  }
});

test('the shortcut leaves invalid and unusual changes of weight to the general decoder', () => {
  const invalid = [{ weight: 1_001 }, { weight: -1 }, { weight: 1.5 }, { pool: '' }, { id: 'b'.repeat(64) }];
  // The repetition would find an invalid value that has been cached.
  for (const fields of [...invalid, { author: 'é' }, { ifMatch: 1 }].flatMap((each) => [each, each]))
    expect(decodeWeightChange(encode(fields))).toBeNull();
});

test('the shortcut agrees with the general decoder if a byte is changed, missing or added', () => {
  const bytes = encode({});
  for (let at = 0; at < bytes.length; at++) {
    for (let byte = 0; byte < 256; byte++) expectAgreement(bytes.with(at, byte));
    expect(decodeWeightChange(bytes.subarray(0, at))).toBeNull();
  }
  expect(decodeWeightChange(Uint8Array.of(...bytes, 0))).toBeNull();
});
