/** Tests the codec against examples from the Protocol Buffers specification. */
import { expect, it } from 'vitest';
import { encode, Message } from './protobuf.ts';

it('encodes and decodes numbers, strings and nested messages', () => {
  // 150 in field 1 and "testing" in field 2: the examples of the specification.
  expect(encode([[1, 150]]).toString('hex')).toBe('089601');
  expect(encode([[2, 'testing']]).toString('hex')).toBe('120774657374696e67');
  const largest = Number.MAX_SAFE_INTEGER;
  const message = new Message(
    encode([
      [1, largest],
      [16, encode([[3, 'a']])],
      [16, encode([[3, 'b']])],
    ]),
  );
  expect(message.number(1)).toBe(largest);
  expect(message.messages(16).map((inner) => inner.bytes(3).toString())).toEqual(['a', 'b']);
  expect([message.number(5), message.bytes(5).length]).toEqual([0, 0]);
});

it('skips fixed-width fields and rejects truncated messages', () => {
  const fixed = Buffer.from('0d01020304' + '110102030405060708' + '1807', 'hex');
  expect(new Message(fixed).number(3)).toBe(7);
  for (const length of [1, 4, 8, fixed.length - 1]) expect(() => new Message(fixed.subarray(0, length))).toThrow();
});
