/**
 * Summarizes the state as a digest per table, plus a digest per row for small tables. Every node computes this at the
 * entry that fences a replica, so that the states are compared at the same log index.
 */
import { hashRow, hex, newLanes } from '../state/hash.ts';
import {
  DIFFERING_KEYS_MAX_COUNT,
  INSPECTED_ROWS_MAX_COUNT,
  INSPECTED_SECTIONS_MAX_COUNT,
  TEXT_MAX_CHARS,
} from '../state/limits.ts';
import type { SectionDigest } from '../state/result.ts';
import type { State } from '../state/state.ts';
import { byCodeUnit, type Section } from '../state/table.ts';
import { metaLanes } from './digest.ts';
import { SECRECY, TABLE_NAMES } from './registry.ts';

const scratch = newLanes();

export function inspect(state: State): readonly SectionDigest[] {
  const { lo, hi } = metaLanes(state.meta);
  const meta = { name: 'meta', digest: hex(lo, hi), rows: rowsOf(Object.entries(state.meta)) };
  const tables = TABLE_NAMES.map((name) => {
    const table: Section<unknown> = state[name];
    const secrecy = SECRECY[name];
    const hidesKeys = secrecy === 'secret' || (secrecy !== 'public' && secrecy.hidesKeys === true);
    const isShown = table.size <= INSPECTED_ROWS_MAX_COUNT && !hidesKeys;
    const shown = isShown ? Array.from(table.entries(), ([key, row]) => [key, table.digested(row)] as const) : [];
    return { name, digest: hex(table.lo, table.hi), rows: rowsOf(shown) };
  });
  return [meta, ...tables, { name: 'pins', digest: hex(state.pins.lo, state.pins.hi), rows: [] }];
}

/** A command has room for fewer sections than the state has tables, so some of the empty ones are left out. */
export function reportedSections(sections: readonly SectionDigest[]): readonly SectionDigest[] {
  const isEmpty = ({ digest }: SectionDigest): number => Number(digest === hex(0, 0));
  return sections.toSorted((a, b) => isEmpty(a) - isEmpty(b)).slice(0, INSPECTED_SECTIONS_MAX_COUNT);
}

function rowsOf(entries: Iterable<readonly [string, unknown]>): SectionDigest['rows'] {
  return Array.from(entries, ([key, value]) => {
    hashRow(key, value, 0, scratch);
    return { key, digest: hex(scratch.lo, scratch.hi) };
  });
}

/** Lists the tables and keys that differ, e.g. `backends (api/b1), pins`, or returns ''. Values are never included. */
export function differences(ours: readonly SectionDigest[], theirs: readonly SectionDigest[]): string {
  const others = new Map(theirs.map((section) => [section.name, section]));
  const named = ours.flatMap((section) => {
    const other = others.get(section.name);
    if (other === undefined || other.digest === section.digest) return [];
    const keys = differingKeys(section.rows, other.rows);
    const shown = keys.slice(0, DIFFERING_KEYS_MAX_COUNT).join(', ');
    if (shown === '') return [section.name];
    return [`${section.name} (${shown}${keys.length > DIFFERING_KEYS_MAX_COUNT ? ' …' : ''})`];
  });
  return named.join(', ').slice(0, TEXT_MAX_CHARS);
}

function differingKeys(ours: SectionDigest['rows'], theirs: SectionDigest['rows']): string[] {
  // Without row digests from both sides, as for a large table, keys cannot be compared.
  if (ours.length === 0 || theirs.length === 0) return [];
  const digests = new Map(theirs.map(({ key, digest }) => [key, digest]));
  const keys = new Set(ours.filter(({ key, digest }) => digests.get(key) !== digest).map(({ key }) => key));
  const known = new Set(ours.map(({ key }) => key));
  for (const { key } of theirs) if (!known.has(key)) keys.add(key);
  return [...keys].sort(byCodeUnit);
}
