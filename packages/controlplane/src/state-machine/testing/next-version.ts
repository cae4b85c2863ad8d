/**
 * Source edits that simulate a future version, with one example of each kind of schema extension at the next feature
 * level.
 */
import { FEATURE_LEVEL } from '../../limits.ts';
import type { TestCommand } from './log.ts';
import type { Edit } from '../../testing/versions.ts';

const NEXT = FEATURE_LEVEL + 1;

/**
 * Helper code appended to the edited files. It relies only on released names, which are stable. `insert` adds a
 * property before another one, because schemas also grow in the middle.
 */
const TOOLS = `
import NextType from 'typebox';
function insert(schema, next, name, property) {
  const all = Object.entries(schema.properties);
  const at = all.findIndex(([key]) => key === next);
  for (const [key] of all.slice(at)) delete schema.properties[key];
  Object.assign(schema.properties, { [name]: property }, Object.fromEntries(all.slice(at)));
}
`;

export const NEXT_VERSION: readonly Edit[] = [
  { file: 'shared/src/feature-levels.ts', from: 'FEATURE_LEVEL: number = ', to: 'FEATURE_LEVEL: number = 1 + ' },
  {
    file: 'shared/src/schema/pools/pool.ts',
    more: grown(
      '..',
      `
      insert(BackendSchema, 'tags', 'share', since(${NEXT}, withDefault(NextType.Integer({ minimum: 0, maximum: 9 }), 1)));
      insert(HealthSchema, 'port', 'answer', since(${NEXT}, withDefault(
        closed({ text: orNull(NextType.String()), bytes: withDefault(NextType.Integer(), 0) }), {})));
      const { algorithm, slowStartMs } = PoolSchema.properties;
      Object.assign(algorithm, {
        enum: ['nearest', ...algorithm.enum],
        'x-enum-since': { ...algorithm['x-enum-since'], nearest: ${NEXT} },
      });
      PoolSchema.properties.slowStartMs = withDefault(widened(${NEXT}, NextType.Integer({ minimum: -1 }), slowStartMs), 0);`,
    ),
  },
  {
    file: 'shared/src/schema/listeners/listener.ts',
    more: grown(
      '..',
      `
      insert(ListenerSchema, 'routes', 'errorPages', since(${NEXT}, orNull(
        NextType.Array(closed({ status: NextType.Integer(), body: withDefault(NextType.String(), 'sorry') })))));`,
    ),
  },
  {
    file: 'shared/src/schema/config.ts',
    more: grown(
      '.',
      `insert(SettingsSchema, 'viaName', 'quiet', since(${NEXT}, withDefault(NextType.Boolean(), false)));`,
    ),
  },
  // Adds a validation rule that relates a new field to an existing one.
  {
    file: 'shared/src/schema/relations.ts',
    from: 'export function checkRelations(',
    to: 'function checkExistingRelations(',
    more: `
export function checkRelations(config, context) {
  checkExistingRelations(config, context);
  if (config.settings.quiet && config.listeners.length > 1) context.errors.add('settings.quiet', 'is for one listener');
}`,
  },
  // Adds a field to a command.
  {
    file: 'controlplane/src/features/membership/state/index.ts',
    more: `
import { since as sinceNext } from '@flotilla/shared/schema';
membershipState.commands['drain.cancel'].schema.properties.why = sinceNext(${NEXT}, Type.Optional(textField));`,
  },
];

/** Wraps the code in a block, because the edited file may declare the same names. */
function grown(schemaFolder: string, lines: string): string {
  return `import * as nextBuild from '${schemaFolder}/language/build.ts';${TOOLS}{ const { since, withDefault, orNull, closed, widened } = nextBuild; ${lines} }`;
}

const FIELDS: readonly (readonly [name: string, value: unknown])[] = [
  ['share', 1],
  ['share', 2],
  ['health', { answer: {} }],
  ['health', { answer: { bytes: 4 } }],
  ['algorithm', 'nearest'],
  ['slowStartMs', -1],
  ['errorPages', null],
  ['errorPages', [{ status: 500 }]],
  ['quiet', true],
  ['quiet', false],
  ['why', 'tired'],
];

/**
 * For odd seeds, adds a field or value that only the next version supports. For even seeds, returns the command
 * unchanged.
 */
export function withLater(command: TestCommand, seed: number): TestCommand {
  const [name, value] = FIELDS[(seed >>> 1) % FIELDS.length] ?? ['', null];
  if (seed % 2 === 0) return command;
  const add = (to: unknown) =>
    typeof to === 'object' && to !== null && !Array.isArray(to) ? { ...to, [name]: value } : to;
  switch (command.type) {
    case 'config.replace': {
      const { pools = [], listeners = [], ...rest } = command.document as { pools?: unknown[]; listeners?: unknown[] };
      const document = { ...rest, pools, listeners, ...(name === 'quiet' ? { settings: { quiet: value } } : {}) };
      if (name === 'errorPages') return { ...command, document: { ...document, listeners: listeners.map(add) } };
      if (name === 'quiet' || name === 'why') return { ...command, document };
      return { ...command, document: { ...document, pools: pools.map(add) } };
    }
    case 'resource.put':
      return { ...command, value: add(command.value) };
    case 'resource.patch':
      return { ...command, patch: add(command.patch) };
    case 'drain.cancel':
      return add(command) as TestCommand;
    default:
      return command;
  }
}
