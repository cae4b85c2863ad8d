/**
 * The binary encoding of `pins.put`. It is the only handwritten command codec: a busy cluster commits tens of thousands
 * of pins per second, and msgpackr is more than 20 times slower (`bench/encoding.ts`).
 *
 * The format is a type byte, a version byte and two bytes of padding, followed by six little-endian words per pin: the
 * hash of the pool name, four words of the key, and the slot of the backend. Decoding never throws.
 */
import { PINS_PUT_MAX_COUNT } from '../../../state/limits.ts';
import type { PinsPut } from './commands.ts';

/** The type byte. No other command starts with it, whether encoded as JSON or MessagePack. */
export const PINS_PUT_BYTE = 0x50;
const VERSION = 1;
const HEAD_BYTES = 4;
const WORD_BYTES = 4;

/** Number of words per pin in `PinsPut.items`. */
export const PIN_WORDS = 6;

export function encodePinsPut({ items }: PinsPut): Uint8Array {
  const bytes = new Uint8Array(HEAD_BYTES + items.length * WORD_BYTES);
  bytes[0] = PINS_PUT_BYTE;
  bytes[1] = VERSION;
  const view = new DataView(bytes.buffer);
  for (let at = 0; at < items.length; at++) view.setInt32(HEAD_BYTES + at * WORD_BYTES, items[at] ?? 0, true);
  return bytes;
}

/** Returns the command, or an error message if the bytes are invalid. */
export function decodePinsPut(bytes: Uint8Array): PinsPut | string {
  if (bytes[1] !== VERSION) return 'pins of a version that this one does not know';
  const body = bytes.length - HEAD_BYTES;
  const count = body / (PIN_WORDS * WORD_BYTES);
  if (body < 0 || !Number.isInteger(count)) return 'the pins are cut short';
  if (count > PINS_PUT_MAX_COUNT) return `more than ${PINS_PUT_MAX_COUNT} pins at once`;
  const view = new DataView(bytes.buffer, bytes.byteOffset + HEAD_BYTES, body);
  const items = new Int32Array(count * PIN_WORDS);
  for (let at = 0; at < items.length; at++) items[at] = view.getInt32(at * WORD_BYTES, true);
  return { v: 1, type: 'pins.put', items };
}
