/**
 * TypeBox helpers for Flotilla's schemas, which follow two rules. Every optional property has a default (`null` if "not
 * set" is meaningful), so a normalized document has every property except those declared with `sparse`. Everything added
 * after the first release declares its feature level: see `levels.ts`.
 */
import Type, { type Static, type TOptional, type TSchema, type TUnsafe } from 'typebox';
import { BEFORE, ENUM_SINCE, SINCE, TAG } from '../../traversal.ts';

/** IDs and names are lower-case DNS labels, so they are valid in host names, metric labels and URL paths. */
export const ID_PATTERN = '^[a-z0-9][a-z0-9-]{0,62}$';
/** An HTTP field name (RFC 9110 token). */
const TOKEN_PATTERN = "^[!#$%&'*+.^_`|~0-9A-Za-z-]{1,128}$";

export function id(description: string) {
  return Type.String({ pattern: ID_PATTERN, description });
}

export function token(description: string) {
  return Type.String({ pattern: TOKEN_PATTERN, description });
}

/** Builds an enum. `later` maps values that were added later to their feature level, such as `{ exec: 4 }`. */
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

/** Makes a property optional, with a default that normalization fills in. */
export function withDefault<T extends TSchema>(schema: T, value: unknown) {
  return Type.Optional<T>({ ...schema, default: value });
}

/** Makes a property optional and nullable, with a default of `null`. */
export function orNull<T extends TSchema>(schema: T) {
  return withDefault(Type.Union([schema, Type.Null()]), null);
}

/**
 * Marks a property as added at a feature level: `since(4, withDefault(…))`. It cannot be set until the cluster reaches
 * that level. The state omits it if it has the default value, so the default must never change after a release.
 */
export function since<T extends TSchema>(level: number, property: T): TOptional<TUnsafe<Later<Static<T>>>> {
  return Type.Optional(Type.Unsafe<Later<Static<T>>>({ ...property, [SINCE]: level }));
}

/**
 * Declares a property that was added at a feature level and stays absent unless it is set. Use it for rarely used
 * properties of objects that occur thousands of times, such as routes.
 */
export function sparse<T extends TSchema>(level: number, schema: T): TOptional<TUnsafe<Sparse<Static<T>>>> {
  return Type.Optional(Type.Unsafe<Sparse<Static<T>>>({ ...schema, [SINCE]: level }));
}

/** Builds a union of objects that differ in the constant property `tag`. A choice may have its own feature level. */
export function taggedUnion<const T extends readonly TSchema[]>(tag: string, choices: T, description: string) {
  return Type.Unsafe<Static<T[number]>>({ anyOf: choices, [TAG]: tag, description });
}

/**
 * Marks a property as accepting more values from a feature level on, such as a wider range. `before` is the previous
 * schema.
 */
export function widened<T extends TSchema>(level: number, schema: T, before: TSchema): T {
  return { ...schema, [BEFORE]: { level, schema: before } };
}

/** Builds an array whose length limit rose from `before` to `maxItems` at feature level 5. */
export function longerList<T extends TSchema>(items: T, maxItems: number, before: number, description?: string) {
  const options = description === undefined ? {} : { description };
  return widened(5, Type.Array(items, { maxItems, ...options }), Type.Array(items, { maxItems: before, ...options }));
}

/** A map of strings; keys match `keyPattern`. */
export function stringMap(keyPattern: string, valueMaxLength: number, maxProperties: number, description: string) {
  return Type.Unsafe<Record<string, string>>({
    type: 'object',
    patternProperties: { [keyPattern]: { type: 'string', maxLength: valueMaxLength } },
    additionalProperties: false,
    maxProperties,
    description,
  });
}

export function headerMap(valueMaxLength: number, maxProperties: number, description: string) {
  return stringMap(TOKEN_PATTERN, valueMaxLength, maxProperties, description);
}

export function closed<P extends Record<string, TSchema>>(properties: P, description?: string) {
  return Type.Object(properties, {
    additionalProperties: false,
    ...(description === undefined ? {} : { description }),
  });
}

/** Marks the type of a property declared with `since`. It exists only for the types below, never at runtime. */
export interface Later<T> {
  readonly '~later': T;
}

/** Marks the type of a property declared with `sparse`. */
export interface Sparse<T> extends Later<T> {
  readonly '~sparse': true;
}

/** The input type, in which optional properties may be omitted. */
export type Given<T> =
  T extends Later<infer U>
    ? Given<U>
    : T extends readonly (infer U)[]
      ? readonly Given<U>[]
      : T extends object
        ? { readonly [K in keyof T]: Given<T[K]> }
        : T;

/** Makes every property required, except those whose type has the mark `Omitted`. */
type Filled<T, Omitted> =
  T extends Later<infer U>
    ? Filled<U, Omitted>
    : T extends readonly (infer U)[]
      ? readonly Filled<U, Omitted>[]
      : T extends object
        ? string extends keyof T
          ? Readonly<T>
          : {
              readonly [K in keyof T as Defined<T[K]> extends Omitted ? never : K]-?: Filled<Defined<T[K]>, Omitted>;
            } & {
              readonly [K in keyof T as Defined<T[K]> extends Omitted ? K : never]?: Filled<Defined<T[K]>, Omitted>;
            }
        : T;

type Defined<T> = Exclude<T, undefined>;

/** The normalized type, in which every optional property is filled in. */
export type Complete<T> = Filled<T, Sparse<unknown>>;
/** The type in the replicated state, which omits properties of later levels if they have the default value. */
export type Stored<T> = Filled<T, Later<unknown>>;

export type GivenStatic<S extends TSchema> = Given<Static<S>>;
export type CompleteStatic<S extends TSchema> = Complete<Static<S>>;
export type StoredStatic<S extends TSchema> = Stored<Static<S>>;
