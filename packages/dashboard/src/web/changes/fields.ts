/** Turns configuration values into text, and objects into lists of the fields that differ from their defaults. */
import { certificateBlocks, hasOnlyCertificates } from './pem.ts';
import { isEqual, isObject, propertiesOf, type Schema } from './schema.ts';

/** Text to show, or a certificate that the view describes once it is shown. */
export type Value = string | { readonly pem: string };

export interface Field {
  readonly path: string;
  readonly value: Value;
}

/** Matches strings that are unambiguous without quotes. */
const PLAIN = /^(?!(none|true|false|[\d.]+)$)[\w./*:@+-]+( [\w./*:@+-]+)*$|^\d+(\.\d+){3}$/;

export const isPem = (path: string, value: unknown): value is string =>
  typeof value === 'string' && (path.endsWith('certPem') || hasOnlyCertificates(value));

export function valueText(value: unknown): string {
  if (value === undefined || value === null) return 'none';
  if (Array.isArray(value)) return `[${value.map(valueText).join(', ')}]`;
  return typeof value === 'string' && PLAIN.test(value) ? value : JSON.stringify(value);
}

export function isDefault(schema: Schema | undefined, value: unknown): boolean {
  if (schema?.default === undefined) return false;
  if (!isObject(schema.default) || !isObject(value)) return isEqual(schema.default, value);
  return isEqual(fieldsOf(schema, schema.default), fieldsOf(schema, value));
}

/** Returns one field for each certificate of a chain. */
function pemFields(path: string, pem: string): Field[] {
  const blocks = certificateBlocks(pem);
  return blocks.map((block, at) => ({ path: blocks.length === 1 ? path : `${path}[${at}]`, value: { pem: block } }));
}

/** Lists the values in an object or list that are not defaults, with paths relative to it. */
export function fieldsOf(schema: Schema | undefined, value: unknown, path = ''): Field[] {
  if (isPem(path, value)) return pemFields(path, value);
  if (Array.isArray(value) && value.some(isObject))
    return value.flatMap((item, at) => fieldsOf(schema?.items, item, `${path}[${at}]`));
  if (!isObject(value)) return [{ path, value: valueText(value) }];
  const properties = propertiesOf(schema, value);
  const fields = Object.entries(value).flatMap(([key, inner]) => {
    const property = properties?.get(key);
    return isDefault(property, inner) ? [] : fieldsOf(property, inner, path === '' ? key : `${path}.${key}`);
  });
  // An object without settings still switches a feature on.
  return fields.length === 0 && path !== '' ? [{ path, value: '{}' }] : fields;
}
