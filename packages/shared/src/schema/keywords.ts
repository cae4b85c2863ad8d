/** The JSON Schema keywords that Flotilla uses, and three extensions for feature levels (see `levels.ts`). */

/** The feature level at which a property was added. The OpenAPI document includes these keywords unchanged. */
export const SINCE = 'x-since';
/** The feature levels of enum values that were added later. */
export const ENUM_SINCE = 'x-enum-since';
/** The schema that applied before a feature level. */
export const BEFORE = 'x-before';

export interface SchemaNode {
  readonly type?: 'object' | 'array' | 'string' | 'integer' | 'number' | 'boolean' | 'null';
  readonly properties?: Readonly<Record<string, SchemaNode>>;
  readonly required?: readonly string[];
  readonly patternProperties?: Readonly<Record<string, SchemaNode>>;
  readonly maxProperties?: number;
  readonly items?: SchemaNode;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly anyOf?: readonly SchemaNode[];
  readonly default?: unknown;
  readonly [SINCE]?: number;
  readonly [ENUM_SINCE]?: Readonly<Record<string, number>>;
  readonly [BEFORE]?: { readonly level: number; readonly schema: SchemaNode };
}
