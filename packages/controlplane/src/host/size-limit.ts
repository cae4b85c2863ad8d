/**
 * Keeps the configuration small enough for the memory of the smallest member. Only the node that proposes a write checks
 * this, so a stored configuration always loads. Rollbacks, and writes that only replace values, are accepted above the limit.
 */
import { type ErrorDetail, FlotillaError, type StoredListener } from '@flotilla/shared';
import { readMemory } from '@flotilla/shared/runtime';
import { ITEM_BYTES, largestField, sizeLimitBytes, sizeOf } from '@flotilla/shared/schema';
import { callHooks, type ReadonlyState } from '../state-machine/index.ts';

const MIB = 1_048_576;
/** The size of a file is only an estimate of its stored size, so a write near the limit is planned and measured exactly. */
const ESTIMATE_RATIO = 0.9;
const BODY_RATIO = 4;
/** By how much a write may lengthen existing values above the limit. It covers the renewal of dozens of certificates. */
const REPLACEMENT_MAX_BYTES = 65_536;

let ownBytes: number | undefined;

/** The memory limit of this process, which is read once. */
export const ownMemoryBytes = (): number => (ownBytes ??= readMemory().limitBytes);

/** Members announce their memory since feature level 12. Until then, this node stands for all. */
function smallestMember({ members }: ReadonlyState): { readonly name: string; readonly memoryBytes: number } {
  let smallest = { name: 'this node', memoryBytes: ownMemoryBytes() };
  for (const [id, { memoryBytes = Infinity }] of members.entries())
    if (memoryBytes <= smallest.memoryBytes) smallest = { name: `node ${id}`, memoryBytes };
  return smallest;
}

export const limitOf = (state: ReadonlyState): number => sizeLimitBytes(smallestMember(state).memoryBytes);

/** The length that the body of a request may have. It can hold a configuration twice, and with indentation. */
export const bodyMaxBytesOf = (state: ReadonlyState): number =>
  Math.floor(BODY_RATIO * Math.max(limitOf(state), sizeOfState(state)));

const rowSizes = new WeakMap<object, number>();

const sizeOfRow = (row: object): number => rowSizes.getOrInsertComputed(row, sizeOf);

function sizeOfRows(table: { entries(): Iterable<readonly [string, object]> }, itemBytes = 0): number {
  let bytes = 0;
  for (const [, row] of table.entries()) bytes += itemBytes + sizeOfRow(row);
  return bytes;
}

/** A change of one route makes a new row for its listener, but the other routes in it need not be measured again. */
function measureListener({ routes, ...settings }: StoredListener): number {
  let bytes = sizeOf(settings);
  for (const route of routes) bytes += ITEM_BYTES.routes + sizeOfRow(route);
  return bytes;
}

/** Includes what providers have added, and the versions of apps. */
export function sizeOfState(state: ReadonlyState): number {
  let bytes = sizeOfRows(state.certificates) + sizeOfRows(state.secrets);
  for (const [, row] of state.listeners.entries())
    bytes += rowSizes.getOrInsertComputed(row, () => measureListener(row));
  bytes += sizeOfRows(state.steering) + sizeOfRows(state.providedRoutes, ITEM_BYTES.routes);
  bytes += sizeOfRows(state.pools, ITEM_BYTES.pools) + sizeOfRows(state.backends);
  // A listed backend is counted as an entry of its pool's row.
  for (const [, { discovered }] of state.backends.entries()) if (discovered) bytes += ITEM_BYTES.backends;
  for (const ofFeature of callHooks(state, 'configurationBytes', state)) bytes += ofFeature;
  return bytes;
}

const rowEntries = new WeakMap<object, number>();

function entriesIn(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;
  let count = Array.isArray(value) ? value.length : 0;
  for (const item of Object.values(value)) count += entriesIn(item);
  return count;
}

/** Counts the resources, and the entries of all lists in them. */
function entriesOfState({ listeners, pools, backends, certificates, secrets, steering }: ReadonlyState): number {
  let count = 0;
  for (const table of [listeners, pools, backends, certificates, secrets, steering])
    for (const [, row] of table.entries()) count += 1 + rowEntries.getOrInsertComputed(row, () => entriesIn(row));
  return count;
}

/** Returns the field of a write that contributes most to its size. */
export type Cause = () => ErrorDetail;

export const largestIn =
  (value: unknown): Cause =>
  () => ({ path: largestField(value), message: 'is the largest part of this change' });

/**
 * Throws INVALID_CONFIG if a write would enlarge the configuration beyond the limit. Slightly longer values are allowed if
 * no entries are added. Repeating that cannot add much, because each value has a maximum length.
 * `pendingBytes` is what the write adds besides the rows of `after`.
 */
export function refuseSize(state: ReadonlyState, after: ReadonlyState, cause: Cause, pendingBytes = 0): void {
  const bytes = sizeOfState(after) + pendingBytes;
  if (bytes <= limitOf(state)) return;
  const addedBytes = bytes - sizeOfState(state);
  if (addedBytes <= 0) return;
  if (addedBytes > REPLACEMENT_MAX_BYTES || entriesOfState(after) > entriesOfState(state))
    throw tooLarge(state, bytes, cause());
}

/** Like `refuseSize`, for a size that was estimated from a file. */
export function refuseEstimate(state: ReadonlyState, bytes: number, cause: Cause): void {
  const leastBytes = bytes * ESTIMATE_RATIO;
  if (leastBytes > limitOf(state) && leastBytes > sizeOfState(state)) throw tooLarge(state, bytes, cause());
}

/** Says by how much the configuration is above the limit and what to do, or returns null if it fits. */
export function describeExcess(state: ReadonlyState): string | null {
  const bytes = sizeOfState(state);
  if (bytes <= limitOf(state)) return null;
  const remedy = 'Give that node more memory, or make the configuration smaller';
  return `The configuration has ${inMiB(bytes)}; ${describeLimit(state)}. ${remedy}`;
}

function describeLimit(state: ReadonlyState): string {
  const { name, memoryBytes } = smallestMember(state);
  return `the limit is ${inMiB(sizeLimitBytes(memoryBytes))}, because ${name} has ${inMiB(memoryBytes)} of memory`;
}

const SIZE_HINT = 'Make the configuration smaller, or give the nodes more memory: see docs/memory.md.';

const inMiB = (bytes: number): string => `${Number((bytes / MIB).toFixed(2))} MiB`;

/** `what` is the part of a request that exceeds `bodyMaxBytesOf`. */
export const bodyTooLarge = (state: ReadonlyState, what: string): FlotillaError =>
  new FlotillaError('TOO_LARGE', `${what} is far larger than the configuration may be; ${describeLimit(state)}`, {
    hint: SIZE_HINT,
  });

function tooLarge(state: ReadonlyState, bytes: number, { path, message }: ErrorDetail): FlotillaError {
  return new FlotillaError('INVALID_CONFIG', 'the configuration would be too large; nothing was changed', {
    details: [{ path, message: `${message}. The configuration would have ${inMiB(bytes)}; ${describeLimit(state)}` }],
    hint: SIZE_HINT,
  });
}
