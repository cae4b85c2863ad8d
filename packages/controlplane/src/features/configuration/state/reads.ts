/** Reads the configuration from the replicated state. Lists have a fixed order. */
import {
  type BackendConfig,
  type Config,
  KIND_OF,
  LIST_NAMES,
  type ListName,
  type SettingsConfig,
  type StoredSettings,
  type StoredSteering,
} from '@flotilla/shared';
import {
  complete,
  ConfigSchema,
  KEPT_KEY,
  LEASE_DEFAULT_MS,
  NEWEST_LEVEL,
  schemaAt,
  SettingsSchema,
  SteeringSchema,
} from '@flotilla/shared/schema';
import { callHooks } from '../../../state/feature.ts';
import { DRAIN_PROPAGATION_DEFAULT_MS } from '../../../state/limits.ts';
import type { HistoryRow, ListRows, UndoRow } from '../../../state/rows.ts';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { isListKnownAt, KINDS, ownerOf, rowsOf, servedRowsOf } from './kinds.ts';
import type { ConfigPlan } from './plan-result.ts';
import { withoutStrayKey } from './secrecy.ts';
import { completeBackend } from './stored.ts';
import type { ServedCertificate } from './tables.ts';

export const DEFAULT_SETTINGS: StoredSettings = {
  readyWithoutQuorum: true,
  viaName: 'flotilla',
  drainPropagationMs: DRAIN_PROPAGATION_DEFAULT_MS,
};

const DEFAULT_STEERING: StoredSteering = {
  addresses: [],
  takeWithoutQuorum: false,
  leaseMs: LEASE_DEFAULT_MS,
  bgp: null,
  dns: null,
};

/** Rows that take the place of the stored ones: those of a plan, or of undo records. A null row is a deleted one. */
export type Overlay = Omit<UndoRow, 'settings' | 'steering'> & Partial<Pick<ConfigPlan, 'settings' | 'steering'>>;

function rowIn<V>(rows: Readonly<Record<string, V | null>> | undefined, key: string, stored: V | undefined) {
  return rows !== undefined && Object.hasOwn(rows, key) ? (rows[key] ?? undefined) : stored;
}

export function readSettings(state: ReadonlyState, level = NEWEST_LEVEL, overlay: Overlay = {}): SettingsConfig {
  const row = overlay.settings ?? state.settings.get('settings') ?? DEFAULT_SETTINGS;
  return complete(schemaAt(SettingsSchema, level), row);
}

export const STEERING_ROW = 'steering';

export function steeringOf(state: ReadonlyState): StoredSteering {
  return state.steering.get(STEERING_ROW) ?? DEFAULT_STEERING;
}

/** Returns the `steering` part of a document, or an empty object if the feature level predates it. */
export function steeringPart(row: StoredSteering, level: number): Pick<Config, 'steering'> {
  const isKnown = Object.hasOwn(schemaAt(ConfigSchema, level).properties, 'steering');
  return (isKnown ? { steering: complete(schemaAt(SteeringSchema, level), row) } : {}) as Pick<Config, 'steering'>;
}

/** Reads one listener, pool, certificate or secret of the document by name. */
export function readItem<L extends ListName>(
  state: ReadonlyState,
  list: L,
  name: string,
  level = NEWEST_LEVEL,
): Config[L][number] | undefined {
  return rowsOf(state, list).get(name) === undefined ? undefined : readServedItem(state, list, name, level);
}

/** Like `readItem`, but also finds provided items. A listener does not include provided routes. */
export function readServedItem<L extends ListName>(
  state: ReadonlyState,
  list: L,
  name: string,
  level = NEWEST_LEVEL,
): Config[L][number] | undefined {
  const found = servedRowsOf(state, list).get(name);
  return found && KINDS[list].complete(found, level, (key) => state.backends.get(key)?.config);
}

/** Returns the names of the configured items in document order, followed by those of the provided items. */
export function servedNames(state: ReadonlyState, list: ListName): readonly string[] {
  const configured = state.order.get(list) ?? [];
  if (configured.length === state[list].size) return configured;
  const isProvided = (name: string): boolean => ownerOf(state, { kind: KIND_OF[list], name }) !== undefined;
  return [...configured, ...[...state[list].keys()].filter(isProvided)];
}

export function readServedList<L extends ListName>(
  state: ReadonlyState,
  list: L,
  level = NEWEST_LEVEL,
): Config[L][number][] {
  return servedNames(state, list).flatMap((name) => readServedItem(state, list, name, level) ?? []);
}

export function readList<L extends ListName>(
  state: ReadonlyState,
  list: L,
  level = NEWEST_LEVEL,
  overlay: Overlay = {},
) {
  const stored = rowsOf(state, list);
  const backendOf = (key: string) => rowIn(overlay.backends, key, state.backends.get(key)?.config);
  return (overlay.order?.[list] ?? state.order.get(list) ?? []).flatMap((name): Config[L][number][] => {
    const row = rowIn<unknown>(overlay[list], name, stored.get(name)) as ListRows[L] | undefined;
    return row === undefined ? [] : [KINDS[list].complete(row, level, backendOf)];
  });
}

/** Reads the whole document for validation or rollback. It contains private keys and must not be sent in a response. */
export function readConfig(state: ReadonlyState, level = NEWEST_LEVEL, overlay: Overlay = {}): Config {
  const known = LIST_NAMES.filter((list) => isListKnownAt(list, level));
  const lists: unknown = Object.fromEntries(known.map((list) => [list, readList(state, list, level, overlay)]));
  return {
    ...(lists as Pick<Config, ListName>),
    settings: readSettings(state, level, overlay),
    ...steeringPart(overlay.steering ?? steeringOf(state), level),
  };
}

/** Returns the certificate and key of an entry, or undefined if it has none yet or is a CA bundle. */
export function servedCertificate(state: ReadonlyState, name: string): ServedCertificate | undefined {
  const entry = state.certificates.get(name);
  if (entry === undefined) return undefined;
  const { acme, certPem, keyPem } = entry;
  if (acme !== undefined) return callHooks(state, 'issuedCertificate', state, name).find(Boolean);
  return keyPem === '' ? undefined : { certPem, keyPem, sealedFor: name };
}

/** Returns the total number of pools, backends, certificates and routes. */
export function configItemsCount({ pools, backends, certificates, listeners }: ReadonlyState): number {
  let count = pools.size + backends.size + certificates.size;
  for (const [, { routes }] of listeners.entries()) count += routes.length;
  return count;
}

/** Replaces private keys and secrets with a placeholder. Writing the placeholder back keeps the stored value. */
export function redactConfig(config: Config): Config {
  // A document that was read below feature level 5 has no such list.
  const secrets = Object.hasOwn(config, 'secrets') ? { secrets: config.secrets.map(redactItem) } : {};
  return { ...config, certificates: config.certificates.map(redactCertificate), ...secrets };
}

/** Redacts the private key of a certificate, or the value of a secret. */
export function redactItem<T extends object>(item: T): T {
  if ('value' in item) return { ...item, value: KEPT_KEY };
  return 'keyPem' in item ? redactCertificate(item as T & Pems) : item;
}

type Pems = Pick<Config['certificates'][number], 'certPem' | 'keyPem'>;

function redactCertificate<T extends Pems>(stored: T): T {
  const certificate = withoutStrayKey(stored);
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

/** Returns the configuration history, newest first. */
export function readHistory(state: ReadonlyState): HistoryRow[] {
  const rows = [...state.history.entries()].map(([, row]) => row);
  return rows.sort((a, b) => b.revision - a.revision);
}
