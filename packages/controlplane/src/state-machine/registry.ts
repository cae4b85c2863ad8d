/** Combines the core and the features into one set of tables and commands. */
import { FIRST_RELEASE_LEVEL } from '@flotilla/shared';
import type { TSchema } from 'typebox';
import { STATE_FEATURES } from '../features/state.ts';
import type { Command, CommandType } from '../state/commands.ts';
import { emptyDerived } from '../state/derived.ts';
import { FIRST_LEVEL } from '../state/feature-level.ts';
import { callHooks, type CommandDefinition } from '../state/feature.ts';
import { PinStore } from '../state/pin-store.ts';
import type { Secrecy } from '../state/secrecy.ts';
import type { State, TableName, Tables } from '../state/state.ts';
import { coreState } from './core.ts';

const FEATURES = [coreState, ...STATE_FEATURES] as const;

/**
 * The order of tables in snapshots, backups and inspections, as released. Tables that are not listed here follow in the order of
 * their features.
 */
export const RELEASED_TABLE_ORDER: readonly TableName[] = [
  'listeners',
  'pools',
  'backends',
  'certificates',
  'settings',
  'order',
  'history',
  'audit',
  'observations',
  'verdicts',
  'observers',
  'members',
  'drains',
  'outcomes',
  'restingSlots',
  'pinSweeps',
  'features',
  'discoveries',
  'absentees',
  'steering',
  'leases',
  'steerers',
  'serials',
];

function emptyTables(): Tables {
  return Object.assign({}, ...FEATURES.map((feature) => feature.tables())) as Tables;
}

export const TABLE_NAMES: readonly TableName[] = [
  ...new Set([...RELEASED_TABLE_ORDER, ...(Object.keys(emptyTables()) as TableName[])]),
];

/** The declaration of every table, by name. */
export const SECRECY = Object.assign({}, ...FEATURES.map((feature) => feature.secrecy)) as Readonly<
  Record<TableName, Secrecy<unknown>>
>;

const HOOKS = new Map<string, (() => unknown)[]>();
for (const [name, hook] of FEATURES.flatMap((feature) => Object.entries(feature)))
  if (typeof hook === 'function') HOOKS.set(name, [...(HOOKS.get(name) ?? []), hook as () => unknown]);

/** `pinsMaxCount` must be the same on every node. */
export function emptyState(pinsMaxCount?: number): State {
  return {
    meta: { index: 0, logTimeMs: 0, revision: 0, tickMs: 0, slotCursor: 0, affinityKey: '' },
    derived: emptyDerived(),
    hooks: HOOKS,
    pins: new PinStore(pinsMaxCount),
    ...emptyTables(),
  };
}

/** Recomputes `state.derived` from the tables, after a restore. */
export function rebuildDerived(state: State): void {
  callHooks(state, 'rebuildDerived', state);
}

/** The definition of every command, by type. */
export const COMMANDS = Object.fromEntries(FEATURES.flatMap((feature) => Object.entries(feature.commands))) as Readonly<
  Record<CommandType, CommandDefinition<Command>>
>;

const COMMANDS_NEAR_SECRETS: ReadonlySet<string> = new Set(
  FEATURES.filter(({ secrecy }) => Object.values(secrecy).some((table) => table !== 'public')).flatMap(({ commands }) =>
    Object.keys(commands),
  ),
);

/** Removes the secrets that the command's feature knows of. */
export function redactCommand(command: Command): object {
  const { redact } = COMMANDS[command.type];
  if (redact !== undefined) return redact(command);
  const { v, type, author } = command;
  return COMMANDS_NEAR_SECRETS.has(type) ? { v, type, ...(author === undefined ? {} : { author }) } : command;
}

/** The schema of every command that has one, by type. */
export const COMMAND_SCHEMAS: ReadonlyMap<string, TSchema> = new Map(
  Object.entries(COMMANDS).flatMap(([type, { schema }]) => (schema === null ? [] : [[type, schema] as const])),
);

/** The feature level that the cluster needs for this command. */
export function commandLevel(type: CommandType): number {
  return COMMANDS[type].level ?? FIRST_LEVEL;
}

/** Whether a version that supports at most `level` knows the command. If not, newer versions must reject it with the same error. */
export function isKnownAt(level: number, type: CommandType): boolean {
  return commandLevel(type) <= Math.max(level, FIRST_RELEASE_LEVEL);
}
