/**
 * Describes a public interface as flat facts: one entry per route, parameter, field, option or metric. The flat form is
 * easy to read and to compare between versions.
 */
import { dereference } from '@flotilla/controlplane/testing';

export interface Fact {
  readonly types?: readonly string[];
  /** The allowed values. */
  readonly values?: readonly unknown[];
  readonly required?: true;
  readonly default?: unknown;
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  /** The label names of a metric. */
  readonly labels?: readonly string[];
}

export type Facts = Record<string, Fact>;

/** The subset of JSON Schema that the API uses. */
export interface Schema extends Omit<Fact, 'required' | 'types' | 'values' | 'labels'> {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly 'x-default'?: unknown;
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
}

const BOUNDS = ['pattern', 'minimum', 'maximum', 'minLength', 'maxLength', 'minItems', 'maxItems'] as const;

/** Adds a fact for every field of a schema, named by its path, such as `listeners[].timeouts.idleMs`. */
function addSchema(facts: Facts, name: string, schema: Schema, required = false): void {
  const alternatives = schema.anyOf ?? [schema];
  if (name.endsWith('.filters[]')) return addFilters(facts, name, alternatives);
  const types = new Set<string>();
  const values = new Set<unknown>();
  const bounds: Record<string, unknown> = {};
  for (const variant of alternatives) {
    if (variant.type !== undefined) types.add(variant.type);
    for (const value of variant.enum ?? (variant.const === undefined ? [] : [variant.const])) values.add(value);
    for (const bound of BOUNDS) if (variant[bound] !== undefined) bounds[bound] = variant[bound];
    if (variant.items !== undefined) addSchema(facts, `${name}[]`, variant.items);
    for (const [field, child] of Object.entries(variant.properties ?? {}))
      addSchema(facts, `${name}.${field}`, child, variant.required?.includes(field));
  }
  const { default: fallback = schema['x-default'] } = schema;
  facts[name] = {
    ...(types.size === 0 ? {} : { types: [...types].sort() }),
    ...(values.size === 0 ? {} : { values: [...values] }),
    ...(required ? { required: true } : {}),
    ...(fallback === undefined ? {} : { default: fallback }),
    ...bounds,
  };
}

/** Records each type of filter by itself, because they share field names, and only once, because many routes take them. */
function addFilters(facts: Facts, name: string, filters: readonly Schema[]): void {
  const values = filters.map((filter) => {
    const { const: constant, enum: [type = constant] = [] } = filter.properties?.['type'] ?? {};
    addSchema(facts, `filter ${String(type)}`, filter);
    return type;
  });
  facts[name] = { types: ['object'], values };
}

/** Adds every field of a response with its type. Repeated calls merge the types seen in different responses. */
export function addResponse(facts: Facts, name: string, value: unknown): void {
  const type = value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
  facts[name] = { types: [...new Set([...(facts[name]?.types ?? []), type])].sort() };
  if (Array.isArray(value)) for (const item of value) addResponse(facts, `${name}[]`, item);
  else if (value !== null && typeof value === 'object')
    for (const [field, child] of Object.entries(value)) addResponse(facts, `${name}.${field}`, child);
}

interface Operation {
  readonly parameters?: readonly { readonly name: string; readonly required?: boolean; readonly schema: Schema }[];
  readonly requestBody?: {
    readonly required?: boolean;
    readonly content: Readonly<Record<string, { schema: Schema }>>;
  };
}

/** Returns the routes of an OpenAPI document with their parameters and bodies. */
export function requestFacts(description: {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}): Facts {
  const facts: Facts = {};
  for (const [path, operations] of Object.entries(dereference(description).paths)) {
    for (const [method, { parameters = [], requestBody }] of Object.entries(operations)) {
      // The names of path parameters are not visible to clients.
      const name = `${method.toUpperCase()} ${path.replace(/\{\w+\}/g, '{}')}`;
      facts[name] = {};
      for (const parameter of parameters)
        if (!path.includes(`{${parameter.name}}`))
          addSchema(facts, `${name} ?${parameter.name}`, parameter.schema, parameter.required);
      for (const { schema } of Object.values(requestBody?.content ?? {}).slice(0, 1))
        addSchema(facts, `${name} body`, schema, requestBody?.required);
    }
  }
  return facts;
}

/**
 * Returns the flotilla_* metric families, with labels if there is a sample. Node.js metrics vary by version and
 * platform.
 */
export function metricFacts(text: string): Facts {
  const labels = new Map<string, Set<string>>();
  for (const [, name = '', inner = ''] of text.matchAll(/^(\w+?)(?:_bucket|_sum|_count)?(?:\{(.*)\})? \S+$/gm)) {
    const known = labels.get(name) ?? new Set();
    for (const [, label = ''] of inner.matchAll(/(\w+)="/g)) known.add(label);
    labels.set(name, known);
  }
  const families = [...text.matchAll(/^# TYPE (flotilla_\w+) (\w+)$/gm)];
  return Object.fromEntries(
    families.map(([, name = '', type = '']) => {
      const known = labels.get(name);
      return [name, { types: [type], ...(known === undefined ? {} : { labels: [...known].sort() }) }];
    }),
  );
}

/** Returns the access log fields in a node's output, or null if it has no access log line yet. */
export function accessLogFacts(output: string): Facts | null {
  const facts: Facts = {};
  for (const line of output.split('\n'))
    if (line.startsWith('{') && line.includes('"access":{')) addResponse(facts, 'line', JSON.parse(line));
  return Object.keys(facts).length === 0 ? null : facts;
}
