/**
 * Checks the invariants of the state. Property tests and the simulator run it after every step. It is too slow for a
 * running node, which relies on digests instead.
 */
import { validateConfig } from '@flotilla/shared/schema';
import { backendIds, readConfig } from '../features/configuration/state/index.ts';
import { emptyDerived } from '../state/derived.ts';
import { callHooks } from '../state/feature.ts';
import { backendKey, type ReadonlyState, type State, type TableName } from '../state/state.ts';
import { byCodeUnit, type Section, Table } from '../state/table.ts';
import { stateDigest } from './digest.ts';
import { rebuildDerived, TABLE_NAMES } from './registry.ts';

/** Returns a message for each violated invariant. */
export function checkState(readonly: ReadonlyState): string[] {
  // The cast is safe: `ReadonlyState` is only a narrower view of `State`.
  const state = readonly as State;
  const violations: string[] = [];
  // The copy computes its digest from the rows, as a restore would.
  if (stateDigest(state) !== stateDigest(copyState(state))) violations.push('the digest does not match the rows');
  const { lo, hi } = state.pins.recomputed();
  if (lo !== state.pins.lo || hi !== state.pins.hi) violations.push('the pin digest does not match the pins');
  const validated = validateConfig(readConfig(state));
  if (!validated.ok) violations.push(`the configuration is not valid: ${JSON.stringify(validated.errors)}`);
  else if (JSON.stringify(validated.config) !== JSON.stringify(readConfig(state)))
    violations.push('the configuration is not normalized');
  checkBackends(state, violations);
  checkNodes(state, violations);
  checkDerived(state, violations);
  return [...violations, ...callHooks(state, 'check', state).flat()];
}

function copyState(state: State): State {
  const tables = Object.fromEntries(TABLE_NAMES.map((name) => [name, copyTable(state, name)]));
  return { ...state, ...tables };
}

function copyTable(state: State, name: TableName): Table<unknown> {
  const original: Section<unknown> = state[name];
  const table = new Table<unknown>(name, (row) => original.digested(row));
  for (const [key, value] of original.entries()) table.set(key, value);
  return table;
}

function checkBackends(state: State, violations: string[]): void {
  const listed = new Set<string>();
  for (const [name, pool] of state.pools.entries())
    for (const id of backendIds(state, pool)) listed.add(backendKey(name, id));
  const slots = new Set<number>();
  for (const [key, row] of state.backends.entries()) {
    if (!listed.has(key)) violations.push(`backend ${key} is in no pool`);
    if (!state.verdicts.has(key)) violations.push(`backend ${key} has no verdict`);
    if (slots.has(row.slot)) violations.push(`slot ${row.slot} is used twice`);
    slots.add(row.slot);
  }
  if (listed.size !== state.backends.size) violations.push('a pool lists a backend that does not exist');
  for (const table of [state.verdicts, state.observations]) {
    for (const key of table.keys())
      if (!state.backends.has(key)) violations.push(`${table.name}: there is no backend ${key}`);
  }
}

function checkNodes(state: State, violations: string[]): void {
  for (const table of [state.observers, state.drains]) {
    for (const id of table.keys())
      if (!state.members.has(id)) violations.push(`${table.name}: there is no member ${id}`);
  }
  for (const [key, row] of state.observations.entries()) {
    const nodes = row.map((observation) => observation.node);
    if ([...nodes].sort(byCodeUnit).join() !== nodes.join()) violations.push(`observations of ${key} are not in order`);
    for (const node of nodes)
      if (!state.members.has(node)) violations.push(`${key} is observed by unknown node ${node}`);
  }
}

/** Checks that the incrementally maintained derived state equals a full rebuild. */
function checkDerived(state: State, violations: string[]): void {
  const rebuilt: State = { ...copyState(state), derived: emptyDerived() };
  rebuildDerived(rebuilt);
  const serialize = ({ derived }: State) =>
    JSON.stringify({
      slots: countOf(derived.usedSlots),
      owners: derived.slotOwners.flatMap((owner, slot) => (owner === undefined ? [] : `${slot} ${owner.key}`)),
      voters: [...derived.voters],
      observerSets: derived.observerSets?.signature,
      participants: [...derived.participants],
      disputed: counts(derived.disputed),
      observed: counts(derived.observed),
      contested: [...derived.contested].sort(byCodeUnit),
      timed: [...derived.timed].sort(byCodeUnit),
      dependents: [...derived.dependents].flatMap(([need, keys]) => [...keys].map((key) => `${need} ${key}`)).sort(),
    });
  if (serialize(rebuilt) !== serialize(state))
    violations.push(`derived: ${serialize(state)}, rebuilt: ${serialize(rebuilt)}`);
}

/** A Buffer skips the unused slots much faster than a loop, and tests run this after every entry. */
function countOf(usedSlots: Uint8Array): number {
  const bytes = Buffer.from(usedSlots.buffer, usedSlots.byteOffset, usedSlots.length);
  let count = 0;
  for (let slot = bytes.indexOf(1); slot !== -1; slot = bytes.indexOf(1, slot + 1)) count++;
  return count;
}

function counts(map: ReadonlyMap<string, number>): string[] {
  const rows = [...map].filter(([, count]) => count !== 0).map(([node, count]) => `${node} ${count}`);
  return rows.sort(byCodeUnit);
}
