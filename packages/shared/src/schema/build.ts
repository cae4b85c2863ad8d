/**
 * How our schemas are written: TypeBox, with two rules. Every optional property has a default, `null` where "not set" means
 * something, so that a complete document has every property and nobody downstream tests for absence. And what came after the
 * first release says with which feature level it came: see `levels.ts`.
 */
import Type, { type Static, type TOptional, type TSchema, type TUnsafe } from 'typebox';
import { BEFORE, ENUM_SINCE, SINCE } from './keywords.ts';

/** Every id and name of a configuration: a label of DNS in lower case, so that it may be a host name, a label of a metric, a part of a path. */
export const ID_PATTERN = '^[a-z0-9][a-z0-9-]{0,62}$';
/** A field name of HTTP (RFC 9110 token). */
const TOKEN_PATTERN = "^[!#$%&'*+.^_`|~0-9A-Za-z-]{1,128}$";

export function id(description: string) {
  return Type.String({ pattern: ID_PATTERN, description });
}

export function token(description: string) {
  return Type.String({ pattern: TOKEN_PATTERN, description });
}

/** `later`: the feature levels of values that came after the others, e.g. `{ exec: 4 }`. */
export function oneOf<const T extends readonly (string | number)[]>(
  values: T,
  description?: string,
  later?: Readonly<Partial<Record<T[number], number>>>,
) {
  const allStrings = values.every((value) => typeof value === 'string');
  return Type.Unsafe<T[number]>({
    ...(allStrings ? { type: 'string' } : {}),
    enum: [...values],
    ...(description === undefined ? {} : { description }),
    ...(later === undefined ? {} : { [ENUM_SINCE]: later }),
  });
}

/** Optional, with the default that normalisation fills in. */
export function withDefault<T extends TSchema>(schema: T, value: unknown) {
  return Type.Optional<T>({ ...schema, default: value });
}

/** Optional, and `null` where it is not given. */
export function orNull<T extends TSchema>(schema: T) {
  return withDefault(Type.Union([schema, Type.Null()]), null);
}

/**
 * A property that came with this feature level: `since(4, withDefault(…))`. Until the cluster has the level nobody can set it;
 * the state holds it only where it is not the default, which is therefore frozen once it is released.
 */
export function since<T extends TSchema>(level: number, property: T): TOptional<TUnsafe<Later<Static<T>>>> {
  return Type.Optional(Type.Unsafe<Later<Static<T>>>({ ...property, [SINCE]: level }));
}

/** A property that takes more since this feature level: a wider range, a looser pattern. `before`: what it took until then. */
export function widened<T extends TSchema>(level: number, schema: T, before: TSchema): T {
  return { ...schema, [BEFORE]: { level, schema: before } };
}

/** A list that may be longer since feature level 5. */
export function longerList<T extends TSchema>(items: T, maxItems: number, before: number, description?: string) {
  const options = description === undefined ? {} : { description };
  return widened(5, Type.Array(items, { maxItems, ...options }), Type.Array(items, { maxItems: before, ...options }));
}

/** A map of strings; keys match `keyPattern`. */
export function stringMap(keyPattern: string, valueMaxLength: number, maxProperties: number) {
  return Type.Unsafe<Record<string, string>>({
    type: 'object',
    patternProperties: { [keyPattern]: { type: 'string', maxLength: valueMaxLength } },
    additionalProperties: false,
    maxProperties,
  });
}

export function headerMap(valueMaxLength: number, maxProperties: number) {
  return stringMap(TOKEN_PATTERN, valueMaxLength, maxProperties);
}

export function closed<P extends Record<string, TSchema>>(properties: P, description?: string) {
  return Type.Object(properties, {
    additionalProperties: false,
    ...(description === undefined ? {} : { description }),
  });
}

/** Marks the type of a property that is `since` a later level. There is no such value: the mark is for the types below. */
export interface Later<T> {
  readonly '~later': T;
}

/** What people write: every optional property may be left out. */
export type Given<T> =
  T extends Later<infer U>
    ? Given<U>
    : T extends readonly (infer U)[]
      ? readonly Given<U>[]
      : T extends object
        ? { readonly [K in keyof T]: Given<T[K]> }
        : T;

/** With every optional property filled in: what everybody works with. */
export type Complete<T> =
  T extends Later<infer U>
    ? Complete<U>
    : T extends readonly (infer U)[]
      ? readonly Complete<U>[]
      : T extends object
        ? string extends keyof T
          ? Readonly<T>
          : { readonly [K in keyof T]-?: Complete<Exclude<T[K], undefined>> }
        : T;

/** As the replicated state has it: what came with a later level is there only where it is not the default. */
export type Stored<T> =
  T extends Later<infer U>
    ? Stored<U>
    : T extends readonly (infer U)[]
      ? readonly Stored<U>[]
      : T extends object
        ? string extends keyof T
          ? Readonly<T>
          : {
              readonly [K in keyof T as IsLater<T[K]> extends true ? never : K]-?: Stored<Exclude<T[K], undefined>>;
            } & {
              readonly [K in keyof T as IsLater<T[K]> extends true ? K : never]?: Stored<Exclude<T[K], undefined>>;
            }
        : T;

type IsLater<T> = [Exclude<T, undefined>] extends [Later<unknown>] ? true : false;

export type GivenStatic<S extends TSchema> = Given<Static<S>>;
export type CompleteStatic<S extends TSchema> = Complete<Static<S>>;
export type StoredStatic<S extends TSchema> = Stored<Static<S>>;
