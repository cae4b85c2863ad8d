/**
 * Describes how each kind of named resource is stored, completed and validated. Reads, plans, the history and resource
 * commands all use this table. Backends (part of their pools) and settings (a singleton) are not listed.
 */
import { type Config, KIND_OF, type ListName, type StoredBackend } from '@flotilla/shared';
import {
  CertificateSchema,
  compact,
  complete,
  ConfigSchema,
  type KeptValues,
  ListenerSchema,
  PoolSchema,
  schemaAt,
  SecretSchema,
  type Validated,
  validateCertificate,
  validateItem,
  validatePool,
  validateSecret,
} from '@flotilla/shared/schema';
import type { TSchema } from 'typebox';
import type { ListRows } from '../../../state/rows.ts';
import type { ReadonlyState, ReadonlyTable } from '../../../state/state.ts';
import { completeListener, completePool, poolRow } from './stored.ts';
import type { Owner } from './tables.ts';

/** Looks up a backend by `pool/id`. */
type BackendOf = (key: string) => StoredBackend | undefined;

interface Kind<L extends ListName> {
  readonly schema: TSchema;
  readonly row: (item: Config[L][number]) => ListRows[L];
  readonly complete: (row: ListRows[L], level: number, backendOf: BackendOf) => Config[L][number];
  readonly validate: (value: unknown, level: number, state: ReadonlyState) => Validated<Config[L][number]>;
}

export const KINDS: { readonly [L in ListName]: Kind<L> } = {
  listeners: { ...plain(ListenerSchema), complete: completeListener },
  pools: {
    schema: PoolSchema,
    row: poolRow,
    complete: (row, level, backendOf) => {
      const backends = row.backends.flatMap((id) => backendOf(`${row.name}/${id}`) ?? []);
      return completePool(row, backends, level);
    },
    validate: validatePool,
  },
  certificates: {
    ...plain(CertificateSchema),
    validate: (value, level, state) => validateCertificate(value, keptValues(state), level),
  },
  secrets: {
    ...plain(SecretSchema),
    validate: (value, level, state) => validateSecret(value, keptValues(state), level),
  },
};

/** Describes a kind whose items are stored as they are and validated by their schema alone. */
function plain<L extends ListName>(schema: TSchema): Kind<L> {
  return {
    schema,
    row: (item) => compact(schema, item) as ListRows[L],
    complete: (row, level) => complete(schemaAt(schema, level), row) as Config[L][number],
    validate: (value, level) => validateItem<Config[L][number]>(schema, level, value),
  };
}

/** Looks up stored private keys and secrets, to restore those that are written back redacted. */
export function keptValues({ certificates, secrets }: ReadonlyState): KeptValues {
  return { get: (name, list) => (list === 'secrets' ? secrets.get(name)?.value : certificates.get(name)?.keyPem) };
}

export function isListKnownAt(list: ListName, level: number): boolean {
  return Object.hasOwn(schemaAt(ConfigSchema, level).properties, list);
}

/** Returns the rows of configured and provided items. */
export function servedRowsOf<L extends ListName>(state: ReadonlyState, list: L): ReadonlyTable<ListRows[L]> {
  return state[list] as unknown as ReadonlyTable<ListRows[L]>;
}

/** Returns only the rows of the document. */
export function rowsOf<L extends ListName>(
  state: ReadonlyState,
  list: L,
): Pick<ReadonlyTable<ListRows[L]>, 'get' | 'keys' | 'entries'> {
  const table = servedRowsOf(state, list);
  if (state.owners.size === 0) return table;
  const isConfigured = (name: string): boolean => ownerOf(state, { kind: KIND_OF[list], name }) === undefined;
  return {
    get: (name) => (isConfigured(name) ? table.get(name) : undefined),
    keys: () => [...table.keys()].filter(isConfigured).values(),
    entries: () => [...table.entries()].filter(([name]) => isConfigured(name)).values(),
  };
}

/** Returns undefined for a configured resource. */
export function ownerOf(state: ReadonlyState, { kind, name }: Record<'kind' | 'name', string>): Owner | undefined {
  return state.owners.get(`${kind}/${name}`);
}
