/**
 * Streams a point-in-time backup of the state as JSON while writes continue. The file contains table rows, pin records,
 * and a digest that detects truncation or modification.
 *
 * The cookie signing key and whatever the features declare as secret are omitted unless requested. The digest always
 * covers exactly what the file contains.
 */
import { readConfig, redactConfig, servedCertificate } from '../features/configuration/state/index.ts';
import { hex } from '../state/hash.ts';
import { SNAPSHOT_CHUNK_BYTES } from '../state/limits.ts';
import type { Meta, ReadonlyState, State, TableName } from '../state/state.ts';
import { rowText, Table } from '../state/table.ts';
import { metaLanes, sumOfHashes } from './digest.ts';
import { emptyState, rebuildDerived, RELEASED_TABLE_ORDER, SECRECY, TABLE_NAMES } from './registry.ts';

export const BACKUP_KIND = 'flotilla-backup';
export const BACKUP_VERSION = 2;

/** A parsed backup file. */
export interface Backup {
  readonly kind: typeof BACKUP_KIND;
  readonly version: typeof BACKUP_VERSION;
  readonly index: number;
  readonly revision: number;
  /** Log time at which the backup was taken. */
  readonly at: number;
  readonly secrets: boolean;
  /** The number of private keys and secrets that were omitted. */
  readonly keysLeftOut: number;
  /** The configuration document, for reference only. A restore uses `tables`. */
  readonly config: unknown;
  readonly meta: Meta;
  readonly tables: Readonly<Partial<Record<TableName, readonly (readonly [key: string, row: unknown])[]>>>;
  /** Base64-encoded pin records. */
  readonly pins: readonly string[];
  /** The digest of the state in this file. */
  readonly digest: string;
}

/** A piece of JSON text, or raw pin records that the caller must write as base64. */
export type BackupPart = string | Uint8Array;

/** Captures the current state and serializes it lazily, one bounded slice per iteration. */
export function captureBackup(readonly: ReadonlyState, secrets: boolean): Iterable<BackupPart> {
  // The cast is safe: `ReadonlyState` is only a narrower view of `State`.
  const state = readonly as State;
  const meta: Meta = { ...state.meta, ...(secrets ? {} : { affinityKey: '' }) };
  // Released versions reject a backup with an unknown table, even if it is empty.
  const names = TABLE_NAMES.filter((name) => state[name].size > 0 || RELEASED_TABLE_ORDER.includes(name));
  const included = secrets ? names : names.filter((name) => SECRECY[name] !== 'secret');
  const tables = included.map((name) => {
    const { lo, hi, isHashedAsText } = state[name];
    return { name, lo, hi, isHashedAsText, ...state[name].capture() };
  });
  const captured = { meta, tables, pins: state.pins.capture(), lanes: { lo: state.pins.lo, hi: state.pins.hi } };
  const config = readConfig(state);
  const keysCount = [...state.certificates.keys()].filter(
    (name) => servedCertificate(state, name) !== undefined,
  ).length;
  const keysLeftOut = secrets ? 0 : keysCount + state.secrets.size;
  const { index, revision, logTimeMs: at } = meta;
  const head = { kind: BACKUP_KIND, version: BACKUP_VERSION, index, revision, at, secrets, keysLeftOut };
  return write({ ...head, config: secrets ? config : redactConfig(config) }, captured, secrets);
}

interface Captured {
  readonly meta: Meta;
  readonly tables: readonly {
    readonly name: TableName;
    readonly lo: number;
    readonly hi: number;
    readonly isHashedAsText: boolean;
    readonly keys: readonly string[];
    readonly valueAt: (position: number) => unknown;
  }[];
  readonly pins: { readonly slices: Iterable<Uint8Array> };
  readonly lanes: { readonly lo: number; readonly hi: number };
}

function* write(head: object, captured: Captured, secrets: boolean): Generator<BackupPart> {
  const { meta, tables, pins } = captured;
  yield `${JSON.stringify(head).slice(0, -1)},"meta":${JSON.stringify(meta)},"tables":{`;
  const sum = { ...captured.lanes };
  const add = (lanes: { readonly lo: number; readonly hi: number }): void => {
    sum.lo = (sum.lo + lanes.lo) >>> 0;
    sum.hi = (sum.hi + lanes.hi) >>> 0;
  };
  add(metaLanes(meta));
  let first = true;
  for (const { name, keys, valueAt, lo, hi, isHashedAsText } of tables) {
    const redact = redactionOf(name, secrets);
    // The digest of a backup covers the text of the rows as they are written.
    const isKnown = redact === undefined && isHashedAsText;
    const rest = isKnown ? { lo, hi } : new Table<unknown>(name);
    let text = `${first ? '' : ','}"${name}":[`;
    first = false;
    for (const [at, key] of keys.entries()) {
      const row = redact === undefined ? valueAt(at) : redact(valueAt(at));
      if (rest instanceof Table) rest.set(key, row);
      text += `${at === 0 ? '' : ','}${rowText(key, row)}`;
      if (text.length < SNAPSHOT_CHUNK_BYTES) continue;
      yield text;
      text = '';
    }
    yield `${text}]`;
    add(rest);
  }
  yield '},"pins":[';
  let between = '"';
  for (const slice of pins.slices) {
    yield between;
    yield slice;
    between = '","';
  }
  yield `${between === '"' ? '' : '"'}],"digest":"${hex(sum.lo, sum.hi)}"}\n`;
}

/** Returns the function that prepares a table's rows for a backup, or undefined if they are written as they are. */
function redactionOf(name: TableName, secrets: boolean): ((row: unknown) => unknown) | undefined {
  const secrecy = SECRECY[name];
  if (typeof secrecy === 'string') return undefined;
  const { redact, invalidate } = secrecy;
  if (secrets || redact === undefined) return invalidate;
  return invalidate === undefined ? redact : (row) => redact(invalidate(row));
}

/** Rebuilds the state from a backup and its decoded pin records. Throws if the digest does not match. */
export function restoreBackup(backup: Backup, pins: Iterable<Uint8Array>): State {
  const state = emptyState();
  Object.assign(state.meta, backup.meta);
  for (const name of Object.keys(backup.tables))
    if (!TABLE_NAMES.includes(name as TableName))
      throw new Error(`the backup has an unknown table "${name}"; it may be from a newer version`);
  for (const name of TABLE_NAMES)
    for (const [key, row] of backup.tables[name] ?? []) state[name].set(key, row as never);
  for (const records of pins) state.pins.addRecords(records);
  const digest = sumOfHashes(state);
  if (digest !== backup.digest)
    throw new Error(`the backup was truncated or modified: its digest is ${digest}, expected ${backup.digest}`);
  rebuildDerived(state);
  return state;
}
