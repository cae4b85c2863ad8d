/**
 * Generates commands from the schemas of a feature level, so that every field and command is covered without being
 * listed. Most have a valid shape, and so reach the rules between fields.
 */
import { ConfigSchema, schemaAt } from '@flotilla/shared/schema';
import fc from 'fast-check';
import type { CommandType } from '../../state/commands.ts';
import { COMMAND_SCHEMAS, commandLevel } from '../registry.ts';
import type { TestCommand } from './log.ts';

interface Schema {
  readonly type?: string;
  readonly anyOf?: readonly Schema[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minItems?: number;
  readonly items?: Schema;
  readonly required?: readonly string[] | undefined;
  readonly properties?: Readonly<Record<string, Schema>>;
}

const TEXTS = [
  ...['api', 'web', 'n1', 'GET', 'X-User', 'shop.test', '*.shop.test', '10.0.0.0/8', '10.0.0.1:80', '0'.repeat(64)],
  ...['/', '/a', '/a/../%2e', '^/a/(.*)$', '/b/%{1}?%{query}', 'https://id.test', 'http://id.test/a', ''],
];
const NUMBERS = [1, 80, 404, 1_000, 60_000];
/** The mean number of optional fields in an object. With more, nearly every object would break some rule. */
const OPTIONAL_COUNT = 2;

function valueOf(schema: Schema): fc.Arbitrary<unknown> {
  const { type, minimum = 0, maximum = Number.MAX_SAFE_INTEGER, minItems = 0, pattern = '' } = schema;
  if (schema.anyOf !== undefined) return fc.oneof(...schema.anyOf.map(valueOf));
  if (schema.const !== undefined) return fc.constant(schema.const);
  if (schema.enum !== undefined) return fc.constantFrom(...schema.enum);
  if (schema.properties !== undefined) return objectOf(schema);
  if (schema.items !== undefined)
    return fc.array(valueOf(schema.items), { minLength: minItems, maxLength: minItems + 2 });
  if (type === 'null') return fc.constant(null);
  if (type === 'boolean') return fc.boolean();
  if (type === 'integer' || type === 'number')
    return fc.constantFrom(minimum, ...NUMBERS.filter((value) => value > minimum && value <= maximum));
  if (type !== 'string') return fc.constantFrom({}, { 'x-user': 'api' });
  const matching = TEXTS.filter((text) => new RegExp(pattern).test(text));
  return fc.constantFrom(...(matching.length === 0 ? TEXTS : matching));
}

function objectOf({ properties = {}, required = [] }: Schema): fc.Arbitrary<object> {
  const fields = Object.entries(properties).map(([name, child]) => ({
    isRequired: required.includes(name) && !('default' in child),
    entry: valueOf(child).map((value) => [name, value] as const),
  }));
  const always = fields.filter(({ isRequired }) => isRequired).map(({ entry }) => entry);
  const optional = fields.filter(({ isRequired }) => !isRequired).map(({ entry }) => entry);
  const some =
    optional.length === 0 ? fc.constant([]) : fc.array(fc.oneof(...optional), { maxLength: 2 * OPTIONAL_COUNT });
  return fc.tuple(fc.tuple(...always), some).map((entries) => Object.fromEntries(entries.flat()));
}

/** Returns the schema of the items of a list in an object. */
function itemsOf({ properties }: Schema, list: string): Schema {
  const items = properties?.[list]?.items;
  if (items === undefined) throw new Error(`the schema has no list ${list}`);
  return items;
}

/** The commands refer to the resources of `SETUP_COMMANDS`. `level` must be at least 5. */
export function commandsAt(level: number): fc.Arbitrary<TestCommand> {
  const config = schemaAt(ConfigSchema, level) as Schema;
  const listener = itemsOf(config, 'listeners');
  const route = fc.oneof(
    objectOf(itemsOf(listener, 'routes')).map((fields) => ({ ...fields, pool: 'api' })),
    objectOf(itemsOf(listener, 'routes')),
    valueOf(itemsOf(listener, 'filters')).map((filter) => ({ pool: 'api', filters: [filter] })),
  );
  const put = (kind: string, name: string, values: fc.Arbitrary<object>) =>
    values.map((value) => ({ type: 'resource.put', kind, name, value: { ...value, name } }));
  const provide = (kind: string, values: fc.Arbitrary<object>) =>
    fc.tuple(fc.constantFrom('a', 'b'), values).map(([name, value]) => ({
      type: 'provider.update',
      provider: 'docker',
      put: [{ kind, name, object: name, value, fingerprint: JSON.stringify(value).slice(-100) }],
      remove: [],
    }));
  const others = [...COMMAND_SCHEMAS]
    .filter(([type]) => commandLevel(type as CommandType) >= 5 && commandLevel(type as CommandType) <= level)
    .map(([type, schema]) => objectOf(schemaAt(schema, level) as Schema).map((fields) => ({ ...fields, type, v: 1 })));
  const withRoute = route.map((item) => ({ port: 80, protocol: 'http', routes: [item] }));
  return fc.oneof(
    { weight: 6, arbitrary: put('listener', 'l1', withRoute) },
    put('listener', 'l2', objectOf(listener)),
    put('pool', 'web', objectOf(itemsOf(config, 'pools'))),
    put('certificate', 'web', objectOf(itemsOf(config, 'certificates'))),
    put('secret', 'api', objectOf(itemsOf(config, 'secrets'))),
    provide(
      'route',
      route.map((item) => ({ listener: 'l1', order: '', route: item })),
    ),
    { weight: 2, arbitrary: fc.oneof(...others) },
  ) as fc.Arbitrary<TestCommand>;
}
