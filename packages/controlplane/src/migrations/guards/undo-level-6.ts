/**
 * Plans the undo of a guarded change at feature level 6. Old logs are replayed with it, so it must not change.
 * It is a three-way merge: a field gets its earlier value only if it still has the value that the change gave it.
 */
import { type Config, type Guard, isSame, type PoolConfig } from '@flotilla/shared';
import type { ReadonlyState } from '../../state/state.ts';
import {
  isEmptyPlan,
  planConfigCommand,
  type Planned,
  readConfig,
  readDocument,
  readHistory,
} from '../../features/configuration/state/index.ts';
import { merge } from './merge-level-6.ts';
import { clusterLevel } from '../../state/feature-level.ts';
import type { ChangeRow, GuardRow } from '../../features/guards/state/tables.ts';

export interface PlannedUndo {
  readonly planned: Planned;
  /** The paths that keep their current value. */
  readonly kept: readonly string[];
}

interface Options {
  /** Whether to keep the certificates that the change renewed, and the backends that it drained. */
  readonly keepsRenewals: boolean;
  readonly keepsDrains: boolean;
  /** Whether to keep the pools, certificates and secrets that the change added, because later changes use them. */
  readonly keepsAdded: boolean;
}

export function planUndoAtLevel6(state: ReadonlyState, row: GuardRow, cause: Guard['cause']): PlannedUndo {
  const change = state.guardedChanges.get(String(row.revision)) as ChangeRow;
  const attempt = (options: Options): PlannedUndo => {
    const { document, kept } = undoneDocument(state, row.revision, change, options);
    const planned = planConfigCommand(state, { v: 1, type: 'config.replace', document });
    return planned.ok || options.keepsAdded ? { planned, kept } : attempt({ ...options, keepsAdded: true });
  };
  const careful = attempt({ keepsRenewals: cause !== 'connections', keepsDrains: true, keepsAdded: false });
  if (!careful.planned.ok || !isEmptyPlan(careful.planned.plan)) return careful;
  // The change has nothing else, so the renewal or the drain is what the guard was for.
  return attempt({ keepsRenewals: false, keepsDrains: false, keepsAdded: false });
}

function undoneDocument(state: ReadonlyState, revision: number, change: ChangeRow, options: Options) {
  const level = clusterLevel(state);
  const withoutKeys = ({ certificates: _certificates, secrets: _secrets, ...rest }: Config) => rest;
  const current = readConfig(state, level);
  const after = withoutKeys(readDocument(state, [change.after], level));
  const before = withoutKeys(readDocument(state, [change.before], level));
  const { value, conflicts } = merge(after, before, withoutKeys(current));
  const kept = [...conflicts];
  const currentPools = new Map(current.pools.map((pool) => [pool.name, pool]));
  const pools = value.pools.map((pool) =>
    options.keepsDrains ? withDrains(pool, currentPools.get(pool.name), kept) : pool,
  );
  for (const { name } of pools) currentPools.delete(name);
  for (const [name, pool] of options.keepsAdded ? currentPools : []) {
    pools.push(pool);
    kept.push(`pools.${name}`);
  }
  const restored = (list: KeyList) => {
    const items = restoredKeys(state, { revision, list, names: change[list], options, kept }, current);
    const order = isSame(state.order.get(list) ?? [], change.after.order?.[list]) ? change.before.order?.[list] : [];
    return [...new Set([...(order ?? []), ...items.keys()])].flatMap((name) => items.get(name) ?? []);
  };
  return { document: { ...value, pools, certificates: restored('certificates'), secrets: restored('secrets') }, kept };
}

/** Leaves drained backends out of service, unless the pool would have no other. */
function withDrains(pool: PoolConfig, current: PoolConfig | undefined, kept: string[]): PoolConfig {
  const states = new Map(current?.backends.map(({ id, state }) => [id, state]));
  const paths: string[] = [];
  const backends = pool.backends.map((backend) => {
    const state = states.get(backend.id) ?? 'enabled';
    if (state === 'enabled' || state === backend.state) return backend;
    paths.push(`pools.${pool.name}.backends.${backend.id}.state`);
    return { ...backend, state };
  });
  if (!backends.some(({ state }) => state === 'enabled')) return pool;
  kept.push(...paths);
  return { ...pool, backends };
}

type KeyList = 'certificates' | 'secrets';

interface Restoration {
  readonly revision: number;
  readonly list: KeyList;
  readonly names: readonly string[];
  readonly options: Options;
  readonly kept: string[];
}

/** Certificates and secrets are restored as a whole from the history, which a rotation of the key encrypts again. */
function restoredKeys(state: ReadonlyState, { revision, list, names, options, kept }: Restoration, current: Config) {
  const items = new Map<string, object>(current[list].map((item) => [item.name, item]));
  const history = names.length === 0 ? [] : readHistory(state).filter((row) => row.revision >= revision);
  const own = history.at(-1)?.revision === revision ? history.pop() : undefined;
  for (const name of names) {
    const previous = own?.undo[list]?.[name];
    const isKept =
      previous === undefined ||
      history.some(({ undo }) => Object.hasOwn(undo[list] ?? {}, name)) ||
      (previous === null ? options.keepsAdded : options.keepsRenewals && hasKey(previous) && hasKey(items.get(name)));
    if (isKept) kept.push(`${list}.${name}`);
    else if (previous === null) items.delete(name);
    else items.set(name, previous);
  }
  return items;
}

const hasKey = (item: object | undefined): boolean => item !== undefined && 'keyPem' in item && item.keyPem !== '';
