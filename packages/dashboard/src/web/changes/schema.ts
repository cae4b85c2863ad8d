/** Finds the default values of configuration fields in the JSON Schema of `GET /v1/config/schema`. */

export interface Schema {
  readonly default?: unknown;
  /** For the property that tells the alternatives of an object apart, such as the `type` of a filter. */
  readonly tag?: unknown;
  /** The properties of each alternative that is an object. */
  readonly objects: readonly ReadonlyMap<string, Schema>[];
  readonly items?: Schema | undefined;
}

type Json = Readonly<Record<string, unknown>>;

export const isObject = (value: unknown): value is Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const isEqual = (a: unknown, b: unknown): boolean => a === b || JSON.stringify(a) === JSON.stringify(b);

const objectOf = (value: unknown): Json => (isObject(value) ? value : {});

export function readSchema(root: Json): Schema {
  const definitions = objectOf(root['definitions']);
  const known = new Map<string, Schema>();
  const read = (value: unknown): Schema => {
    const { $ref: reference, anyOf, properties, items, const: tag, default: given } = objectOf(value);
    if (typeof reference === 'string') {
      const schema = known.get(reference) ?? read(definitions[reference.replace('#/definitions/', '')]);
      known.set(reference, schema);
      return schema;
    }
    const choices = Array.isArray(anyOf) ? anyOf.map(read) : [];
    const own = Object.entries(objectOf(properties)).map(([name, property]) => [name, read(property)] as const);
    return {
      default: given,
      tag: tag ?? choices[0]?.tag,
      objects: own.length > 0 ? [new Map(own)] : choices.flatMap(({ objects }) => objects),
      items: items === undefined ? choices.find((choice) => choice.items !== undefined)?.items : read(items),
    };
  };
  return read(root);
}

/** Returns the schemas of the properties of an object. */
export function propertiesOf(schema: Schema | undefined, value: Json): ReadonlyMap<string, Schema> | undefined {
  return schema?.objects.find((properties) =>
    [...properties].every(([name, { tag }]) => tag === undefined || tag === value[name]),
  );
}

/** Returns the schema at a path such as `pools.api.backends.b1`, or undefined if it is unknown or ambiguous. */
export function schemaAt(root: Schema | undefined, path: string): Schema | undefined {
  let nodes = root === undefined ? [] : [root];
  let isInName = false;
  for (const part of path.split('.')) {
    const next = nodes.flatMap(({ items, objects }) => items ?? objects.flatMap((object) => object.get(part) ?? []));
    // The names of DNS zones and records contain dots.
    if (next.length === 0 && isInName) continue;
    isInName = nodes.some(({ items }) => items !== undefined);
    nodes = next;
  }
  return nodes.every((node) => isEqual(node.default, nodes[0]?.default)) ? nodes[0] : undefined;
}
