/**
 * Measures how much of a node's memory a part of the configuration takes. A file and its stored form, which has all
 * defaults, get nearly the same size, so a write can be measured before it is validated or expanded.
 */

const MIB = 1_048_576;
/** What an entry of these lists counts, besides its texts. */
export const ITEM_BYTES = { apps: 2_048, pools: 1_024, routes: 512, backends: 256 } as const;
/** The same for a map in any other list, such as a filter or a certificate. */
const OTHER_ITEM_BYTES = 256;
/** What a text, or a number in a list, counts besides its characters. */
const VALUE_BYTES = 16;
/** Names of fields are shorter. Longer keys are the user's, such as the names of headers. */
const FIELD_NAME_MAX_CHARS = 32;

/** The smallest supported node, and the part of it that a node needs for itself and for some traffic. */
const MEMORY_MIN_BYTES = 256 * MIB;
const MEMORY_BASE_BYTES = 216 * MIB;
/** A change exists as a request, a plan, a log entry, a row, its history, and a routing table, all at the same time. */
const MEMORY_PER_BYTE = 20;

/** Returns the largest size of a configuration that fits into a node with this much memory. */
export const sizeLimitBytes = (memoryBytes: number): number =>
  (Math.max(memoryBytes, MEMORY_MIN_BYTES) - MEMORY_BASE_BYTES) / MEMORY_PER_BYTE;

/** `value` can be any JSON. `field` is its key in the map that holds it. */
export function sizeOf(value: unknown, field = ''): number {
  if (typeof value === 'string') return VALUE_BYTES + value.length;
  if (typeof value !== 'object' || value === null) return 0;
  let bytes = 0;
  if (Array.isArray(value)) for (const item of value) bytes += itemBytes(field, item) + sizeOf(item);
  else
    for (const key in value)
      bytes += (key.length > FIELD_NAME_MAX_CHARS ? key.length : 0) + sizeOf(Reflect.get(value, key), key);
  return bytes;
}

function itemBytes(list: string, item: unknown): number {
  if (Object.hasOwn(ITEM_BYTES, list)) return ITEM_BYTES[list as keyof typeof ITEM_BYTES];
  if (typeof item === 'string') return 0;
  return typeof item === 'object' ? OTHER_ITEM_BYTES : VALUE_BYTES;
}

/** Returns the path of the largest field, and below that of the innermost one that makes up most of it. */
export function largestField(value: unknown, path = ''): string {
  if (typeof value !== 'object' || value === null) return path;
  const isList = Array.isArray(value);
  let [totalBytes, largestBytes, largest] = [0, 0, ''];
  for (const [key, item] of Object.entries(value)) {
    const bytes = sizeOf(item, key);
    totalBytes += bytes;
    if (bytes > largestBytes) [largestBytes, largest] = [bytes, key];
  }
  if (largest === '' || (path !== '' && largestBytes <= totalBytes / 2)) return path;
  const step = isList ? `[${largest}]` : `${path === '' ? '' : '.'}${largest}`;
  return largestField(Reflect.get(value, largest), path + step);
}
