/** A version that is yet to come: one of each thing that a schema can gain, at the next feature level, and commands that use them. */
import { featureLevel } from '../../limits.ts';
import type { TestCommand } from './log.ts';
import type { Edit } from '../../testing/versions.ts';

const NEXT = featureLevel + 1;

/**
 * Added at the end of the files, by names that are released and therefore stay. `insert` puts a property in front of another:
 * schemas grow in the middle, too.
 */
const TOOLS = `
import * as nextBuild from './build.ts';
import NextType from 'typebox';
function insert(schema, next, name, property) {
  const all = Object.entries(schema.properties);
  const at = all.findIndex(([one]) => one === next);
  for (const [one] of all.slice(at)) delete schema.properties[one];
  Object.assign(schema.properties, { [name]: property }, Object.fromEntries(all.slice(at)));
}
`;

export const NEXT_VERSION: readonly Edit[] = [
  { file: 'controlplane/src/limits.ts', from: `featureLevel = ${featureLevel};`, to: `featureLevel = ${NEXT};` },
  {
    file: 'shared/src/schema/pool.ts',
    more: grown(`
      insert(BackendSchema, 'tags', 'share', since(${NEXT}, withDefault(NextType.Integer({ minimum: 0, maximum: 9 }), 1)));
      insert(HealthSchema, 'port', 'answer', since(${NEXT}, withDefault(
        closed({ text: orNull(NextType.String()), bytes: withDefault(NextType.Integer(), 0) }), {})));
      const { algorithm, slowStartMs } = PoolSchema.properties;
      Object.assign(algorithm, {
        enum: ['nearest', ...algorithm.enum],
        'x-enum-since': { ...algorithm['x-enum-since'], nearest: ${NEXT} },
      });
      PoolSchema.properties.slowStartMs = withDefault(widened(${NEXT}, NextType.Integer({ minimum: -1 }), slowStartMs), 0);`),
  },
  {
    file: 'shared/src/schema/listener.ts',
    more: grown(`
      insert(ListenerSchema, 'routes', 'errorPages', since(${NEXT}, orNull(
        NextType.Array(closed({ status: NextType.Integer(), body: withDefault(NextType.String(), 'sorry') })))));`),
  },
  {
    file: 'shared/src/schema/config.ts',
    more: grown(`insert(SettingsSchema, 'viaName', 'quiet', since(${NEXT}, withDefault(NextType.Boolean(), false)));`),
  },
  // A relation between a new field and what was there.
  {
    file: 'shared/src/schema/relations.ts',
    from: 'export function checkRelations(',
    to: 'function checkFormerRelations(',
    more: `
export function checkRelations(config, context) {
  checkFormerRelations(config, context);
  if (config.settings.quiet && config.listeners.length > 1) context.errors.add('settings.quiet', 'is for one listener');
}`,
  },
  // A field of a command.
  {
    file: 'controlplane/src/features/membership/state/index.ts',
    more: `
import { since as sinceNext } from '@flotilla/shared/schema';
membershipState.commands['drain.cancel'].schema.properties.why = sinceNext(${NEXT}, Type.Optional(textField));`,
  },
];

/** In a scope of its own: the file may have the same names. */
function grown(lines: string): string {
  return `${TOOLS}{ const { since, withDefault, orNull, closed, widened } = nextBuild; ${lines} }`;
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

/** Half of the commands as they are; the others with something that only the next version knows, somewhere in them. */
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
