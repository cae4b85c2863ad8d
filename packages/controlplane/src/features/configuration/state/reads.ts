/** What others read from the state. Pure; lists are in a fixed order. */
import {
  type BackendConfig,
  type Config,
  type ListName,
  type SettingsConfig,
  type StoredSettings,
  type StoredSteering,
  type Verdict,
} from '@flotilla/shared';
import { ConfigSchema, KEPT_KEY, LEASE_MIN_MS, NEWEST_LEVEL, schemaAt } from '@flotilla/shared/schema';
import { itemsOf, KINDS, listsOf, type Rows, rowsOf } from './kinds.ts';
import { DRAIN_PROPAGATION_DEFAULT_MS } from '../../../state/limits.ts';
import type { HistoryRow, Observation, VerdictRow } from '../../../state/rows.ts';
import { backendIds, backendKey, type ReadonlyState } from '../../../state/state.ts';
import { completeBackend, completeSettings, completeSteering } from './stored.ts';

/** As they are before anybody sets them. */
export const DEFAULT_SETTINGS: StoredSettings = {
  readyWithoutQuorum: true,
  viaName: 'flotilla',
  drainPropagationMs: DRAIN_PROPAGATION_DEFAULT_MS,
};

const DEFAULT_STEERING: StoredSteering = {
  addresses: [],
  takeWithoutQuorum: false,
  leaseMs: LEASE_MIN_MS,
  bgp: null,
  dns: null,
};

export function readSettings(state: ReadonlyState, level = NEWEST_LEVEL): SettingsConfig {
  return completeSettings(state.settings.get('settings') ?? DEFAULT_SETTINGS, level);
}

export const STEERING_ROW = 'steering';

export function steeringOf(state: ReadonlyState): StoredSteering {
  return state.steering.get(STEERING_ROW) ?? DEFAULT_STEERING;
}

/** Of a document, at a level that knows it. */
export function steeringPart(row: StoredSteering, level: number): Pick<Config, 'steering'> {
  const isKnown = Object.hasOwn(schemaAt(ConfigSchema, level).properties, 'steering');
  return (isKnown ? { steering: completeSteering(row, level) } : {}) as Pick<Config, 'steering'>;
}

function rowsIn(state: ReadonlyState): Rows {
  return {
    names: (list) => state.order.get(list),
    row: (list, name) => rowsOf(state, list).get(name),
    backend: (key) => state.backends.get(key)?.config,
  };
}

/** An item of a list of the document. */
export function readItem<L extends ListName>(
  state: ReadonlyState,
  list: L,
  name: string,
  level = NEWEST_LEVEL,
): Config[L][number] | undefined {
  const { row, backend } = rowsIn(state);
  const found = row(list, name);
  return found === undefined ? undefined : KINDS[list].complete(found, level, backend);
}

export function readList<L extends ListName>(state: ReadonlyState, list: L, level = NEWEST_LEVEL): Config[L][number][] {
  return itemsOf(rowsIn(state), list, level);
}

/** The document with its private keys: for validation and rollback, never for an answer. */
export function readConfig(state: ReadonlyState, level = NEWEST_LEVEL): Config {
  return {
    ...listsOf(rowsIn(state), level),
    settings: readSettings(state, level),
    ...steeringPart(steeringOf(state), level),
  };
}

/** Pools, backends, certificates and routes together. */
export function configItemsCount({ pools, backends, certificates, listeners }: ReadonlyState): number {
  let count = pools.size + backends.size + certificates.size;
  for (const [, { routes }] of listeners.entries()) count += routes.length;
  return count;
}

/** The document as it may be shown: private keys replaced by a mark that keeps them when written back. */
export function redactConfig(config: Config): Config {
  return { ...config, certificates: config.certificates.map(redactCertificate) };
}

/** An item of any list as it may be shown. */
export function redactItem(item: object): object {
  return 'keyPem' in item ? redactCertificate(item as { readonly keyPem: string }) : item;
}

function redactCertificate<T extends { readonly keyPem: string }>(certificate: T): T {
  return certificate.keyPem === '' ? certificate : { ...certificate, keyPem: KEPT_KEY };
}

export function readBackend(
  state: ReadonlyState,
  pool: string,
  id: string,
  level = NEWEST_LEVEL,
): BackendConfig | undefined {
  const row = state.backends.get(backendKey(pool, id));
  return row === undefined ? undefined : completeBackend(row.config, level);
}

export interface HealthItem {
  readonly pool: string;
  readonly backend: string;
  readonly verdict: Verdict;
  /** Log time, ms. */
  readonly since: number;
  readonly reason: string;
  readonly observers: readonly {
    readonly node: string;
    readonly ok: boolean;
    readonly at: number;
    readonly latencyMs: number;
    readonly detail: string;
    /** Counts towards the verdict; where not, `why` says it. */
    readonly counts: boolean;
    readonly why: string;
  }[];
  /** Log time until which flapping holds it down; 0: not held. */
  readonly holdUntilMs: number;
  readonly flapCount: number;
  readonly ejectedUntilMs: number;
}

/** For GET /v1/health, in the order of the document. */
export function readHealth(state: ReadonlyState): HealthItem[] {
  const items: HealthItem[] = [];
  for (const pool of state.order.get('pools') ?? []) {
    const row = state.pools.get(pool);
    for (const id of row === undefined ? [] : backendIds(state, row)) {
      const item = readBackendHealth(state, pool, id);
      if (item !== undefined) items.push(item);
    }
  }
  return items;
}

export function readBackendHealth(state: ReadonlyState, pool: string, id: string): HealthItem | undefined {
  const key = backendKey(pool, id);
  const verdict = state.verdicts.get(key);
  if (verdict === undefined) return undefined;
  const observers = (state.observations.get(key) ?? []).map((observation) => observerItem(state, observation));
  return { pool, backend: id, ...verdictItem(verdict), observers };
}

function verdictItem(row: VerdictRow) {
  return {
    verdict: row.verdict,
    since: row.sinceMs,
    reason: row.reason,
    holdUntilMs: row.holdUntilMs,
    flapCount: row.flapCount,
    ejectedUntilMs: row.ejectedUntilMs,
  };
}

function observerItem(state: ReadonlyState, observation: Observation): HealthItem['observers'][number] {
  const why = noVoteReason(state, observation.node);
  const { node, ok, atMs, latencyMs, detail } = observation;
  return { node, ok, at: atMs, latencyMs, detail, counts: why === '', why };
}

/** Why a node has no vote on health; '' where it has one. */
export function noVoteReason(state: ReadonlyState, node: string): string {
  const member = state.members.get(node);
  if (member === undefined) return 'not a member';
  if (!member.alive) return 'not alive';
  if (state.drains.has(node)) return 'draining';
  const observer = state.observers.get(node);
  if (observer?.isolated === true) return 'isolated: alone in seeing most backends down';
  if (observer?.fresh !== true) return 'silent';
  return '';
}

/** Is this node an isolated observer, which must take itself out of rotation? */
export function isIsolated(state: ReadonlyState, node: string): boolean {
  return state.observers.get(node)?.isolated === true;
}

/** Newest first. */
export function readHistory(state: ReadonlyState): HistoryRow[] {
  const rows = [...state.history.entries()].map(([, row]) => row);
  return rows.sort((a, b) => b.revision - a.revision);
}
