/** Applies a change of apps: one ordinary plan for the configuration, and the rows of the apps. */
import { isObject, isSame } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { callHooks } from '../../../state/feature.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { Ownership } from '../../../state/rows.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import {
  appOwner,
  commitPlan,
  type ConfigPlan,
  isEmptyPlan,
  ownersOfPlan,
  planConfigCommand,
  planDelta,
  recordInput,
  revisionMismatchOf,
} from '../../configuration/state/index.ts';
import { basisOf, keysOfChange } from './basis.ts';
import type { AppChange, AppRecord } from './commands.ts';
import { withExpansion } from './expansions.ts';
import { recordUses } from './item-owners.ts';
import { evictRemoved } from './lifecycle.ts';
import { keyOf, type KeyKind, liveApp, namesIn, withVersion, writeApps } from './rows.ts';
import { followRenaming, startOver } from './succession.ts';
import type { AppRow } from './tables.ts';

declare module '../../../state/feature.ts' {
  interface StateHooks {
    /** Called after a rollback of an app, with the pools that it has now or had before. */
    readonly onAppRolledBack?: (context: Context, pools: readonly string[]) => void;
  }
}

export function applyAppChange(context: Context, command: AppChange): CommandResult {
  const result = changeApps(context, command);
  if (result.ok && command.input !== undefined) recordInput(context, command.input);
  return result;
}

function changeApps(context: Context, command: AppChange): CommandResult {
  const { state } = context;
  const { records, delta, document, guard } = command;
  const mismatch = revisionMismatchOf(state, command.ifMatch);
  if (mismatch !== null) return refuse(context, mismatch.code, mismatch.message, mismatch.details);
  // The node has checked all of this on its own state, so a failure means that it must compute the command again.
  const obstacle =
    basisOf(state, command) === command.basis ? ownershipObstacle(state, command) : 'the app has changed';
  if (obstacle !== null) return refuse(context, 'VERSION_MISMATCH', obstacle);
  context.changes.beforeLongStep();
  const planned =
    document === undefined
      ? planDelta(state, delta)
      : planConfigCommand(state, { v: 1, type: 'config.replace', document });
  if (!planned.ok) return refuse(context, 'VERSION_MISMATCH', planned.message, planned.details);
  const hasPlan = !isEmptyPlan(planned.plan);
  const isNew = ({ name, owns, version, expansion }: AppRecord) =>
    (version ?? expansion) !== undefined || !isSame(owns, liveApp(state, name)?.owns);
  if (!hasPlan && !records.some(isNew)) return ok(context, false, false);
  const summary = [command.summary, hasPlan ? planned.summary : ''].filter((text) => text !== '').join('; ');
  const change = { type: 'delta', guard } as const;
  const refusal = hasPlan && callHooks(state, 'beforeChange', context, { ...planned, summary }, change).find(Boolean);
  if (refusal) return refuse(context, 'CONFLICT', refusal);
  const created = records.length > 0 && records.every(({ name }) => liveApp(state, name) === undefined);
  const restoredPools = records.flatMap(({ name, owns, version }) =>
    version?.restores === undefined ? [] : namesIn([...(owns ?? []), ...(liveApp(state, name)?.owns ?? [])], 'pool'),
  );
  const ownership = ownershipOf(state, command, planned.plan);
  for (const { name, startsOver } of records) if (startsOver === true) startOver(state, name);
  writeApps(
    state,
    records.map((record) => rowAfter(context, record)),
  );
  const target = records.length === 1 ? `app ${records[0]?.name}` : 'config';
  commitPlan(context, planned.plan, { target, summary, ownership });
  for (const { name, uses = [], renamedFrom } of records) {
    if (renamedFrom !== undefined) followRenaming(context, renamedFrom, name);
    recordUses(context, name, uses);
  }
  if (restoredPools.length > 0) callHooks(state, 'onAppRolledBack', context, restoredPools);
  if (records.some(({ owns }) => owns === null)) evictRemoved(state);
  return ok(context, true, created);
}

/** A record that only changes operational state, such as maintenance, makes no version. */
function ownershipOf(state: ReadonlyState, { records, document }: AppChange, plan: ConfigPlan): Ownership {
  const ofApps = records
    .filter(({ owns, version, discardsAfter }) => owns === null || (version ?? discardsAfter) !== undefined)
    .map(({ name }) => appOwner(name));
  const claimed = records.flatMap(({ name, owns }) => (owns ?? []).map((key) => [key, appOwner(name)] as const));
  const ofDocument = document === undefined ? [] : ownersOfPlan(state, plan, new Map(claimed));
  const discards = records.flatMap(({ name, discardsAfter }) =>
    discardsAfter === undefined ? [] : [[appOwner(name), discardsAfter] as const],
  );
  return {
    owners: [...new Set([...ofApps, ...ofDocument])].sort(byCodeUnit),
    ...(discards.length > 0 && { discardsAfter: Object.fromEntries(discards) }),
  };
}

function ownershipObstacle(state: ReadonlyState, command: AppChange): string | null {
  const { records, delta } = command;
  const names = new Set(records.map(({ name }) => name));
  const claimed = records.flatMap(({ owns }) => owns ?? []);
  if (names.size < records.length || new Set(claimed).size < claimed.length) return 'an app or a claim is repeated';
  const absent = records.find(({ name, version }) => version === undefined && liveApp(state, name) === undefined);
  if (absent !== undefined) return `there is no app ${absent.name}`;
  const written = (kind: KeyKind, items: readonly unknown[]): string[] =>
    items.flatMap((item) => (isObject(item) && typeof item['name'] === 'string' ? keyOf(kind, item['name']) : []));
  const keys = [
    ...keysOfChange(state, command),
    ...written('listener', delta.listeners),
    ...written('pool', delta.pools),
    ...written('certificate', delta.certificates),
  ];
  for (const key of keys) {
    const owner = state.appClaims.get(key);
    if (owner !== undefined && !names.has(owner)) return `${key.replace('/', ' ')} belongs to app ${owner}`;
  }
  return null;
}

function rowAfter(context: Context, { name, owns, version, expansion }: AppRecord): AppRow {
  const { state, index } = context;
  const row = state.apps.get(name) ?? { name, index, owns: [], versions: [] };
  const isFirst = liveApp(state, name) === undefined;
  const updated =
    expansion === undefined || isFirst ? row : withExpansion(context, row, { expansion, owns: owns ?? [] });
  const next = version
    ? withVersion(context, row, { ...version, owns: owns ?? [], ...(isFirst && { isFirst }) })
    : updated;
  return { ...next, index, ...(owns === null ? { removedRevision: index } : { owns }) };
}
