/**
 * How a change of the routing reaches the proxy threads. It contains only what has changed. A large one travels as encoded parts in
 * shared memory, so that a thread can serve requests between reading one part and the next.
 */
import type { BackendSpec, CertificateSpec, PoolSpec, RouteSpec, RoutingSnapshot } from './snapshot.ts';

export type RemovedNames = Readonly<Record<'listeners' | 'pools' | 'certificates', readonly string[]>>;

export interface RoutingUpdate {
  /** The items that are new or changed, except for what is in `parts`. */
  readonly snapshot: RoutingSnapshot;
  /** Absent: the update is complete, and everything that it does not contain is removed. */
  readonly removed?: RemovedNames;
  /** Each is a {@link RoutingPart} as JSON. */
  readonly parts?: readonly Uint8Array[];
}

/** Backends come before their pool. Routes come after all pools, and belong to a listener of the snapshot. */
export type RoutingPart =
  | { readonly type: 'certificates'; readonly items: readonly CertificateSpec[] }
  | { readonly type: 'backends'; readonly pool: string; readonly items: readonly BackendSpec[] }
  | { readonly type: 'pools'; readonly items: readonly PoolSpec[] }
  | { readonly type: 'routes'; readonly listener: string; readonly items: readonly RouteSpec[] };

/** Certificates, pools, backends or routes that a thread handles in a few milliseconds. */
const PART_ITEMS_COUNT = 128;

export function routingUpdate(snapshot: RoutingSnapshot, removed?: RemovedNames): RoutingUpdate {
  const { listeners, pools, certificates } = snapshot;
  const routesCount = listeners.reduce((sum, { routes }) => sum + routes.length, 0);
  const count = pools.reduce((sum, pool) => sum + sizeOf(pool), routesCount + certificates.length);
  if (count <= PART_ITEMS_COUNT) return { snapshot, ...(removed && { removed }) };
  const rest = { listeners: listeners.map((listener) => ({ ...listener, routes: [] })), pools: [], certificates: [] };
  return { snapshot: { ...snapshot, ...rest }, ...(removed && { removed }), parts: encode(split(snapshot)) };
}

export function decodeRoutingPart(part: Uint8Array): RoutingPart {
  return JSON.parse(Buffer.from(part.buffer, part.byteOffset, part.length).toString()) as RoutingPart;
}

const sizeOf = ({ backends }: PoolSpec): number => 1 + backends.length;

function* split({ listeners, pools, certificates }: RoutingSnapshot): Generator<RoutingPart> {
  for (const items of chunks(certificates)) yield { type: 'certificates', items };
  let [batch, batchCount]: [PoolSpec[], number] = [[], 0];
  for (const pool of pools) {
    const isLarge = sizeOf(pool) > PART_ITEMS_COUNT;
    if (isLarge) for (const items of chunks(pool.backends)) yield { type: 'backends', pool: pool.name, items };
    batch.push(isLarge ? { ...pool, backends: [] } : pool);
    batchCount += sizeOf(pool);
    if (batchCount < PART_ITEMS_COUNT) continue;
    yield { type: 'pools', items: batch };
    [batch, batchCount] = [[], 0];
  }
  yield { type: 'pools', items: batch };
  for (const { name, routes } of listeners)
    for (const items of chunks(routes)) yield { type: 'routes', listener: name, items };
}

function* chunks<T>(items: readonly T[]): Generator<T[]> {
  for (let at = 0; at < items.length; at += PART_ITEMS_COUNT) yield items.slice(at, at + PART_ITEMS_COUNT);
}

function encode(parts: Iterable<RoutingPart>): Uint8Array[] {
  const texts = Array.from(parts, (part) => JSON.stringify(part));
  const memory = Buffer.from(new SharedArrayBuffer(texts.reduce((sum, text) => sum + Buffer.byteLength(text), 0)));
  let at = 0;
  return texts.map((text) => memory.subarray(at, (at += memory.write(text, at))));
}
