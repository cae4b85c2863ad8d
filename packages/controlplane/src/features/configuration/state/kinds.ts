/**
 * What the state does with each kind of resource that the configuration lists by name: the one table that reading, planning,
 * history and the commands on single resources go by. Backends belong to their pools, and settings are alone: neither is here.
 */
import { type Config, LIST_NAMES, type ListName, type StoredBackend } from '@flotilla/shared';
import {
  CertificateSchema,
  compact,
  complete,
  ConfigSchema,
  ListenerSchema,
  PoolSchema,
  schemaAt,
  type Validated,
  validateCertificate,
  validateItem,
  validatePool,
} from '@flotilla/shared/schema';
import type { TSchema } from 'typebox';
import type { ListRows } from '../../../state/rows.ts';
import type { ReadonlyState, ReadonlyTable } from '../../../state/state.ts';
import { completePool, poolRow } from './stored.ts';

/** By `pool/id`. */
type BackendOf = (key: string) => StoredBackend | undefined;

interface Kind<L extends ListName> {
  readonly schema: TSchema;
  readonly row: (item: Config[L][number]) => ListRows[L];
  readonly complete: (row: ListRows[L], level: number, backendOf: BackendOf) => Config[L][number];
  readonly validate: (value: unknown, level: number, state: ReadonlyState) => Validated<Config[L][number]>;
}

export const KINDS: { readonly [L in ListName]: Kind<L> } = {
  listeners: plain(ListenerSchema),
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
    validate: (value, level, state) => validateCertificate(value, privateKeys(state), level),
  },
};

/** For a kind whose rows are its items, and whose schema says all that one alone must fulfil. */
function plain<L extends ListName>(schema: TSchema): Kind<L> {
  return {
    schema,
    row: (item) => compact(schema, item) as ListRows[L],
    complete: (row, level) => complete(schemaAt(schema, level), row) as Config[L][number],
    validate: (value, level) => validateItem<Config[L][number]>(schema, level, value),
  };
}

/** Private keys by certificate, for those that are written back unread. */
export function privateKeys(state: ReadonlyState): Pick<ReadonlyMap<string, string>, 'get'> {
  return { get: (name) => state.certificates.get(name)?.keyPem };
}

export function rowsOf<L extends ListName>(state: ReadonlyState, list: L): ReadonlyTable<ListRows[L]> {
  return state[list] as unknown as ReadonlyTable<ListRows[L]>;
}

/** Where the rows of a document stand: in the state, or in what history makes of it. */
export interface Rows {
  readonly names: (list: ListName) => readonly string[] | undefined;
  readonly row: <L extends ListName>(list: L, name: string) => ListRows[L] | undefined;
  readonly backend: BackendOf;
}

/** All lists that the level knows, in the order of the document. */
export function listsOf(rows: Rows, level: number): Pick<Config, ListName> {
  const { properties } = schemaAt(ConfigSchema, level);
  const known = LIST_NAMES.filter((list) => Object.hasOwn(properties, list));
  const lists: unknown = Object.fromEntries(known.map((list) => [list, itemsOf(rows, list, level)]));
  return lists as Pick<Config, ListName>;
}

export function itemsOf<L extends ListName>(rows: Rows, list: L, level: number): Config[L][number][] {
  return (rows.names(list) ?? []).flatMap((name) => {
    const row = rows.row(list, name);
    return row === undefined ? [] : [KINDS[list].complete(row, level, rows.backend)];
  });
}
