/** Writes the MessagePack map of the fast `backend.set` encoder, with the same tokens as msgpackr. */

/** Results are views of a slab of this size, so that a command needs no buffer of its own. */
const SLAB_BYTES = 16_384;
/** More than the keys and numbers of a command, plus five strings of the maximum length. */
const COMMAND_MAX_BYTES = 2_048;
const TEXT_MAX_BYTES = 0xff;

export class PackedWriter {
  #bytes = new Uint8Array(0);
  #first = 0;
  #at = 0;
  /** False once a value was given that this writer does not support. */
  #isValid = true;

  begin(fieldsCount: number): void {
    if (this.#bytes.length - this.#first < COMMAND_MAX_BYTES) {
      this.#bytes = new Uint8Array(SLAB_BYTES);
      this.#first = 0;
    }
    this.#at = this.#first;
    this.#isValid = true;
    this.#bytes[this.#at++] = 0x80 + fieldsCount;
  }

  /** Writes the encoded `key` and a short ASCII string. */
  text(key: Uint8Array, value: unknown): void {
    if (typeof value !== 'string' || value.length > TEXT_MAX_BYTES) return void (this.#isValid = false);
    const bytes = this.#bytes;
    let at = this.#key(key);
    if (value.length >= 0x20) bytes[at++] = 0xd9;
    bytes[at++] = value.length >= 0x20 ? value.length : 0xa0 + value.length;
    for (let index = 0; index < value.length; index++) {
      const unit = value.charCodeAt(index);
      if (unit > 0x7f) this.#isValid = false;
      bytes[at++] = unit;
    }
    this.#at = at;
  }

  /** Writes the encoded `key` and an unsigned 32-bit integer. */
  integer(key: Uint8Array, value: unknown): void {
    if (typeof value !== 'number' || value >>> 0 !== value) return void (this.#isValid = false);
    const bytes = this.#bytes;
    let at = this.#key(key);
    const size = value < 0x100 ? 1 : value < 0x1_0000 ? 2 : 4;
    if (value >= 0x80) bytes[at++] = 0xcc + (size >> 1);
    for (let shift = 8 * (size - 1); shift >= 0; shift -= 8) bytes[at++] = value >>> shift;
    this.#at = at;
  }

  /** Returns the map, or null if one of its values was not supported. */
  end(): Uint8Array | null {
    if (!this.#isValid) return null;
    const result = this.#bytes.subarray(this.#first, this.#at);
    this.#first = this.#at;
    return result;
  }

  /** Returns the position after the key. */
  #key(key: Uint8Array): number {
    const bytes = this.#bytes;
    let at = this.#at;
    for (let index = 0; index < key.length; index++) bytes[at++] = key[index] as number;
    return at;
  }
}
