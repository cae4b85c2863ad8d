/** Turns configuration values into text, and objects into lists of the fields that differ from their defaults. */
import { certificateBlocks, hasOnlyCertificates } from './pem.ts';

/** The part of JSON Schema that is needed to recognize default values. */
export interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly const?: unknown;
  readonly default?: unknown;
  /** The property whose constant value selects one of `anyOf`. */
  readonly 'x-tag'?: string;
}

/** Text to show, or a certificate that the view describes once it is shown. */
export type Value = string | { readonly pem: string };

export interface Field {
  readonly path: string;
  readonly value: Value;
}

/** Matches strings that are unambiguous without quotes. */
const PLAIN = /^(?!(none|true|false|[\d.]+)$)[\w./*:@+-]+( [\w./*:@+-]+)*$|^\d+(\.\d+){3}$/;

export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const isEqual = (a: unknown, b: unknown): boolean => a === b || JSON.stringify(a) === JSON.stringify(b);

export const isPem = (path: string, value: unknown): value is string =>
  typeof value === 'string' && (path.endsWith('certPem') || hasOnlyCertificates(value));

export function valueText(value: unknown): string {
  if (value === undefined || value === null) return 'none';
  if (Array.isArray(value)) return `[${value.map(valueText).join(', ')}]`;
  return typeof value === 'string' && PLAIN.test(value) ? value : JSON.stringify(value);
}

/** Selects the alternative of a schema that describes a value. */
export function choose(schema: Schema | undefined, value: unknown): Schema | undefined {
  if (schema?.anyOf === undefined) return schema;
  const tag = schema['x-tag'];
  if (tag === undefined) return choose(schema.anyOf[0], value);
  return schema.anyOf.find(({ properties }) => isObject(value) && properties?.[tag]?.const === value[tag]);
}

const alternatives = (schema: Schema): Schema[] => schema.anyOf?.flatMap(alternatives) ?? [schema];

/** Returns the schema at a path such as `pools.api.backends.b1`, or undefined if it is unknown or ambiguous. */
export function schemaAt(root: Schema | undefined, path: string): Schema | undefined {
  let nodes = root === undefined ? [] : [root];
  let isInName = false;
  for (const part of path.split('.')) {
    const choices = nodes.flatMap(alternatives);
    const next = choices.flatMap(({ items, properties }) => items ?? properties?.[part] ?? []);
    // The names of DNS zones and records contain dots.
    if (next.length === 0 && isInName) continue;
    isInName = choices.some(({ items }) => items !== undefined);
    nodes = next;
  }
  return nodes.every((node) => isEqual(node.default, nodes[0]?.default)) ? nodes[0] : undefined;
}

export function isDefault(schema: Schema | undefined, value: unknown): boolean {
  if (schema?.default === undefined) return false;
  if (!isObject(schema.default) || !isObject(value)) return isEqual(schema.default, value);
  return isEqual(fieldsOf(schema, schema.default), fieldsOf(schema, value));
}

/** Returns one field for each certificate of a chain. */
export function pemFields(path: string, pem: string): Field[] {
  const blocks = certificateBlocks(pem);
  return blocks.map((block, at) => ({ path: blocks.length === 1 ? path : `${path}[${at}]`, value: { pem: block } }));
}

/** Lists the values in an object or list that are not defaults, with paths relative to it. */
export function fieldsOf(schema: Schema | undefined, value: unknown, path = ''): Field[] {
  const chosen = choose(schema, value);
  if (isPem(path, value)) return pemFields(path, value);
  if (Array.isArray(value) && value.some(isObject))
    return value.flatMap((item, at) => fieldsOf(chosen?.items, item, `${path}[${at}]`));
  if (!isObject(value)) return [{ path, value: valueText(value) }];
  const fields = Object.entries(value).flatMap(([key, inner]) => {
    const property = chosen?.properties?.[key];
    return isDefault(property, inner) ? [] : fieldsOf(property, inner, path === '' ? key : `${path}.${key}`);
  });
  // An object without settings still switches a feature on.
  return fields.length === 0 && path !== '' ? [{ path, value: '{}' }] : fields;
}
