/** Builders for response schemas. Each yields JSON Schema and a read-only TypeScript type. */
import Type, { type Static, type TObject, type TProperties, type TSchema } from 'typebox';

const described = (description?: string) => (description === undefined ? {} : { description });

export const string = (description?: string) => Type.String(described(description));
export const number = (description?: string) => Type.Number(described(description));
export const integer = (description?: string) => Type.Integer(described(description));
export const boolean = (description?: string) => Type.Boolean(described(description));
export const optional = Type.Optional;

/** A point in time on the clock of the replicated log, which stays close to the leader's wall clock. */
export const logTime = (description: string) => number(`${description} Log time, in milliseconds since 1970.`);

export function nullable<T extends TSchema>(schema: T, description?: string) {
  return Type.Union([schema, Type.Null()], described(description));
}

export function array<T extends TSchema>(items: T, description?: string) {
  return Type.Unsafe<readonly Static<T>[]>(Type.Array(items, described(description)));
}

export const strings = (description?: string) => array(string(), description);

/** Allows unknown properties, because later versions add fields. */
export function object<P extends TProperties>(properties: P, description?: string) {
  return Type.Unsafe<Readonly<Static<TObject<P>>>>(Type.Object(properties, described(description)));
}

export function map<T extends TSchema>(values: T, description?: string) {
  const schema = { type: 'object', additionalProperties: values, ...described(description) };
  return Type.Unsafe<Readonly<Record<string, Static<T>>>>(schema);
}

/** A collection that was read from the replicated state. */
export const listFields = <T extends TSchema>(item: T) => ({
  items: array(item),
  revision: integer('Revision of the configuration at the time of the read.'),
  staleMs: optional(nullable(number(), 'Only with `consistency=local`: time since the last contact with a leader.')),
});

export const listOf = <T extends TSchema>(item: T) => object(listFields(item));
