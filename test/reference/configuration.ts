/** Generates the configuration reference from the schema: one section per object, one table row per field. */
import { AppSchema } from '@flotilla/shared/apps';
import { ConfigSchema, FilterSchema, ID_PATTERN, PoolSchema } from '@flotilla/shared/schema';
import { EXAMPLES } from './examples.ts';
import { anchor, code, escapeText, page, table } from './markdown.ts';

/** The JSON Schema keywords that the reference shows. */
interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly enum?: readonly unknown[];
  readonly const?: string;
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly maxProperties?: number;
  readonly 'x-tag'?: string;
}

const INTRODUCTION = `Every field of the cluster configuration. [Configuration](../configuration.md) explains how to change it.
The examples are excerpts: each heading shows where its object belongs. [Recipes](../recipes.md) has complete files.

- Unknown fields are errors. A field whose default is \`null\` is not set by default, and accepts \`null\`.
- A *name* has up to 63 characters (\`a\`–\`z\`, \`0\`–\`9\` and \`-\`) and does not start with \`-\`.
- A *duration* is a number of milliseconds, or a string with units: \`500ms\`, \`30s\`, \`1h30m\`, \`2d\`.
- Sizes, booleans, lists and backends also have [short forms](../configuration.md#short-forms).
- During an [upgrade](../upgrades.md), the API refuses a field or value that needs a newer cluster, and names the outdated members.
- Rules that involve several fields are not listed here. \`./flotilla validate\` checks them.`;

/** Unwraps a nullable schema. Keywords on the wrapper, such as the default, take precedence. */
function withoutNull(schema: Schema): Schema {
  const { anyOf, ...outer } = schema;
  const [choice, ...others] = anyOf?.filter(({ type }) => type !== 'null') ?? [];
  if (others.length > 0) throw new Error(`the reference cannot describe this union: ${JSON.stringify(schema)}`);
  return { ...choice, ...outer };
}

/** Finds the object that a field contains, either directly or as the items of a list. */
function nestedObject(path: string, schema: Schema): { path: string; schema: Schema } | null {
  if (schema.items !== undefined) return nestedObject(`${path}[]`, schema.items);
  return schema.properties === undefined ? null : { path, schema };
}

/** Returns the heading of a section that describes the field once for all places in which it occurs, or null. */
function sharedSection(name: string, schema: Schema): string | null {
  if (schema.items?.['x-tag'] !== undefined) return 'Filters';
  return name === 'when' || name === 'not' ? 'Conditions' : null;
}

function typeName(name: string, schema: Schema): string {
  if (schema.items !== undefined) return `list of ${typeName(name, schema.items)}s`;
  if (schema['x-tag'] !== undefined) return 'filter';
  if (schema.patternProperties !== undefined) return name === 'config' ? 'object' : 'map of strings';
  if (schema.pattern === ID_PATTERN) return 'name';
  if (schema.type === 'integer' && name.endsWith('Ms')) return 'duration';
  return schema.type ?? (schema.enum?.every(Number.isInteger) === true ? 'integer' : 'value');
}

const formatNumber = (value: number): string => value.toLocaleString('en-US');

function formatDuration(ms: number): string {
  const units = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 };
  const [unit, size] = Object.entries(units).find(([, unitMs]) => ms % unitMs === 0) ?? ['ms', 1];
  return ms === 0 ? '0' : `${ms / size}${unit}`;
}

function bounds(min: number | undefined, max: number | undefined, unit = '', format = formatNumber): string {
  if (max === undefined) return min === undefined ? '' : `at least ${format(min)}${unit}`;
  return `${min === undefined ? 'up to' : `${format(min)} to`} ${format(max)}${unit}`;
}

function range(name: string, schema: Schema): string {
  if (schema.enum !== undefined) return schema.enum.map((value) => code(String(value))).join(', ');
  if (schema.items !== undefined) {
    const count = bounds(schema.minItems, schema.maxItems, ' items');
    const each = range(name, schema.items);
    return [count, each === '' ? '' : `each: ${each}`].filter((part) => part !== '').join('; ');
  }
  if (schema.type === 'object') return bounds(undefined, schema.maxProperties, ' entries');
  if (schema.type === 'string') return bounds(schema.minLength, schema.maxLength, ' characters');
  return bounds(schema.minimum, schema.maximum, '', name.endsWith('Ms') ? formatDuration : formatNumber);
}

function defaultValue(name: string, { default: value }: Schema): string {
  if (value === undefined) return '';
  if (typeof value === 'number' && name.endsWith('Ms')) return code(formatDuration(value));
  if (Array.isArray(value)) return code(`[${value.join(', ')}]`);
  return code(typeof value === 'string' && /^[a-z/]/i.test(value) ? value : JSON.stringify(value));
}

function example(path: string): string {
  const text = EXAMPLES.get(path);
  if (text === undefined) throw new Error(`add an example of ${path} to test/reference/examples`);
  return `\`\`\`yaml\n${text}\`\`\``;
}

interface Field {
  readonly name: string;
  readonly schema: Schema;
  /** The heading of the section that describes the field's own fields. */
  readonly target: string | undefined;
}

function fieldTable(object: Schema, fields: readonly Field[]): string {
  const rows = fields.map(({ name, schema, target }) => [
    target === undefined ? code(name) : `[${code(name)}](#${anchor(target)})`,
    typeName(name, schema),
    object.required?.includes(name) === true ? 'required' : defaultValue(name, schema),
    range(name, schema),
    escapeText(schema.description ?? schema.items?.description ?? ''),
  ]);
  return table(['field', 'type', 'default', 'range', 'description'], rows);
}

/** For these fields, the schema has the default of the log, and not that of a user's file: see docs/versions.md. */
const CHANGED_DEFAULTS: Readonly<Record<string, Schema>> = {
  'pools[].health.expectStatus': { default: undefined },
  'pools[].upstream.maxConnectionsScope': { default: 'cluster' },
  'pools[].affinity.ttlMs': { default: undefined },
  'pools[].affinity.cookie.sameSite': { default: 'auto' },
  'pools[].discover.removeAfterMs': { default: null },
};

/** Renders the section of an object, followed by the sections of the objects nested in it. */
function sections(path: string, object: Schema, heading = headingOf(path)): string[] {
  const fields = Object.entries(object.properties ?? {}).map(([name, property]) => {
    const schema = { ...withoutNull(property), ...CHANGED_DEFAULTS[`${path}.${name}`] };
    const shared = sharedSection(name, schema);
    const nested = shared === null ? nestedObject(path === '' ? name : `${path}.${name}`, schema) : null;
    return { name, schema, nested, target: shared ?? nested?.path };
  });
  return [
    heading,
    example(path),
    fieldTable(object, fields),
    ...fields.flatMap(({ nested }) => (nested === null ? [] : sections(nested.path, nested.schema))),
  ];
}

function headingOf(path: string): string {
  return path === '' ? '## Top level' : `${path.includes('.') ? '###' : '##'} ${code(path)}`;
}

/** The fields that every filter has. The page lists them once, before the sections of the filters. */
const COMMON_FILTER_FIELDS = ['when', 'forPool'];

function filterSections(): string[] {
  const { anyOf: filters = [] }: Schema = FilterSchema as object;
  const own = filters.flatMap((filter) => {
    const { type, ...all } = filter.properties ?? {};
    const name = type?.const ?? '';
    const properties = Object.fromEntries(Object.entries(all).filter(([key]) => !COMMON_FILTER_FIELDS.includes(key)));
    const heading = `### ${code(name)}\n\n${escapeText(filter.description ?? '')} See [its page](../filters/${name}.md).`;
    return sections(name, { ...filter, properties }, heading);
  });
  const first = filters[0]?.properties ?? {};
  const common = COMMON_FILTER_FIELDS.map((name) => {
    const schema = withoutNull(first[name] ?? {});
    return { name, schema, target: sharedSection(name, schema) ?? undefined };
  });
  const conditions = first['when'] ?? {};
  return [
    '## Filters',
    'A [filter](../filters.md) belongs to a listener or a route. It has a `type`, the fields of that type, and these:',
    fieldTable({}, common),
    ...own,
    ...sections('when', conditions, "## Conditions\n\nThe fields of a filter's `when`, and of each entry of `not`."),
  ];
}

/** The sections that describe the objects which an app reuses. */
const APP_TARGETS: Readonly<Record<string, string>> = {
  filters: 'Filters',
  routes: 'listeners[].routes[]',
  pools: 'pools[]',
  certificates: 'certificates[]',
  acme: 'certificates[].acme',
  listener: 'listeners[]',
};

function appSections(): string[] {
  const app: Schema = AppSchema as object;
  const own = Object.entries(app.properties ?? {}).filter(([name]) => !(name in PoolSchema.properties));
  const fields = own.map(([name, schema]) => ({ name, schema: withoutNull(schema), target: APP_TARGETS[name] }));
  return [
    '## Apps',
    `The file of an [app](../apps.md) has these fields, and those of [a pool](#${anchor('pools[]')}) except \`name\`, such as \`backends\`.`,
    fieldTable(app, fields),
  ];
}

export const configurationPage = (): string =>
  page('Configuration reference', [
    INTRODUCTION,
    ...sections('', ConfigSchema as object),
    ...filterSections(),
    ...appSections(),
  ]);
