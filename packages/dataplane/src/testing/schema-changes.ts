/** Derives changes of single fields from a JSON schema, so that a property test also covers fields that are added later. */

interface Schema {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly enum?: readonly unknown[];
  readonly default?: unknown;
  readonly maximum?: number;
}

/** A configuration change: the dot-separated path of a field, and the value to give it. */
export type Change = readonly [path: string, value: unknown];

/** No test lasts this long, so the result does not depend on the speed of the machine. */
const LONG_MS = 900_000;

/** `samples` has the values of the paths for which none can be derived. An empty list excludes a path. */
export function changesOf(node: object, path: string, samples: Readonly<Record<string, readonly unknown[]>>): Change[] {
  const schema: Schema = node;
  const to = (values: readonly unknown[]): Change[] => values.map((value) => [path, value]);
  if (samples[path] !== undefined) return to(samples[path]);
  if (schema.anyOf !== undefined) return schema.anyOf.flatMap((choice) => changesOf(choice, path, samples));
  if (schema.properties !== undefined)
    return Object.entries(schema.properties).flatMap(([name, field]) => changesOf(field, `${path}.${name}`, samples));
  if (schema.enum !== undefined) return to(schema.enum);
  if (schema.items?.enum !== undefined) return to([schema.items.enum.slice(-1)]);
  // A test reaches null by reverting a change.
  if (schema.type === 'null') return [];
  if (schema.type === 'boolean') return to([schema.default !== true]);
  if (schema.maximum !== undefined) return to([Math.min(schema.maximum, path.endsWith('Ms') ? LONG_MS : Infinity)]);
  throw new Error(`cannot derive values for ${path}; add some to the samples of the test`);
}

/** Returns a copy of a configuration with one nested field set, creating any missing parent objects. */
export function withChange<T extends object>(document: T, [path, value]: Change): T {
  const [name = '', ...rest] = path.split('.');
  const child = (document as Record<string, object | null>)[name] ?? {};
  return { ...document, [name]: rest.length === 0 ? value : withChange(child, [rest.join('.'), value]) };
}
