/**
 * Finds the parts of an object that Flotilla does not know. A newer version of an API can add a field or a value that
 * restricts access, so translators refuse what such a part could concern.
 */
import { isObject } from '@flotilla/shared';

/** `true` accepts any value, an array lists the known values, and an object the known fields. A list has the shape of its items. */
export type Shape = true | readonly string[] | { readonly [field: string]: Shape };

/** Builds the shape of an object whose fields can have any value. */
export const fields = (...names: string[]): Record<string, Shape> =>
  Object.fromEntries(names.map((name) => [name, true]));

/** Describes the first unknown field or value, or returns null. Null and empty lists count as absent. */
export function unknownIn(value: unknown, shape: Shape | undefined, path = ''): string | null {
  if (shape === true || value === undefined || value === null) return null;
  if (Array.isArray(value)) return firstOf(value.entries(), ([at, item]) => unknownIn(item, shape, `${path}[${at}]`));
  if (shape === undefined) return `the field ${path} is not supported`;
  if (Array.isArray(shape) && shape.includes(value)) return null;
  if (Array.isArray(shape) || !isObject(value)) return `the value of ${path} is not supported`;
  const known = shape as Readonly<Record<string, Shape>>;
  return firstOf(Object.entries(value), ([name, item]) =>
    unknownIn(item, Object.hasOwn(known, name) ? known[name] : undefined, path === '' ? name : `${path}.${name}`),
  );
}

function firstOf<T>(items: Iterable<T>, describe: (item: T) => string | null): string | null {
  for (const item of items) {
    const description = describe(item);
    if (description !== null) return description;
  }
  return null;
}

/** Turns a result of `unknownIn` into the message of a condition. */
export const refusalMessage = (unknown: string): string =>
  `Not served: ${unknown}, and may restrict access. Remove it.`;
