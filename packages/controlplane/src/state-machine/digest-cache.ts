/** Keeps what was computed from the state for as long as the digest of its inputs stays the same. */
export class DigestCache<T> {
  readonly #entries = new WeakMap<object, { readonly digest: string; readonly value: T }>();

  /** `owner` is the table or row that the value belongs to. The value is released with it. */
  get(owner: object, inputs: readonly (string | number)[], compute: () => T): T {
    const digest = inputs.join();
    const known = this.#entries.get(owner);
    if (known?.digest === digest) return known.value;
    const value = compute();
    this.#entries.set(owner, { digest, value });
    return value;
  }
}
