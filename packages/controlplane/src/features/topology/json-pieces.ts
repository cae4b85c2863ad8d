/** Serializes long lists lazily, so that the caller can pause between their items. */

/** Yields the JSON of an array. */
export function* arrayJson<T>(items: readonly T[], itemJson: (item: T) => Iterable<string>): Generator<string> {
  yield '[';
  for (const [position, item] of items.entries()) {
    if (position > 0) yield ',';
    yield* itemJson(item);
  }
  yield ']';
}

/** Yields the JSON of an object with at least one of `fields`, followed by the property `name`. */
export function* objectJson(fields: object, name: string, valueJson: Iterable<string>): Generator<string> {
  yield `${JSON.stringify(fields).slice(0, -1)},"${name}":`;
  yield* valueJson;
  yield '}';
}
