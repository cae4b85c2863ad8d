/**
 * Keeps the latest counted responses of this node, so that a deployment or a guard finds the time before its change. They
 * stay as they arrive, and are summed only for a reader.
 */
import { randomBytes } from 'node:crypto';
import {
  type CountedResponse,
  type NodeResponses,
  type ResponseSlice,
  ResponseTable,
  type RouteCounts,
} from '@flotilla/shared';

const KEPT_MS = 600_000;
/** For the GET requests of a pool, and again for its others. */
const QUEUE_MAX_COUNT = 4_000;
/** About 10 MB. Beyond it, the longest queues are shortened. */
const TOTAL_MAX_COUNT = 40_000;
const PRUNE_EVERY_MS = 10_000;
/** A slice has the responses of at most this period. */
const SLICE_MS = 10_000;

/** The responses of one queue in one report of a proxy thread. */
interface Batch {
  readonly position: number;
  readonly atMs: number;
  readonly revision: number;
  readonly responses: readonly CountedResponse[];
}

interface Queue {
  /** Oldest first. */
  readonly batches: Batch[];
  count: number;
}

type Wanted = { readonly pool: string } | { readonly routes: readonly string[] };

const queueKey = (pool: string, isRead: boolean): string => `${pool}/${isRead ? 'reads' : 'others'}`;

export class ResponseLog {
  /** Makes the positions of an earlier run of this thread invalid. */
  readonly #run = randomBytes(4).toString('hex');
  readonly #queues = new Map<string, Queue>();
  #position = 0;
  #count = 0;
  #prunedMs = 0;

  add({ responses = [], revision }: Pick<RouteCounts, 'responses' | 'revision'>, atMs: number): void {
    const position = ++this.#position;
    for (const [key, added] of Map.groupBy(responses, ({ pool, group }) => queueKey(pool, group.startsWith('GET ')))) {
      const queue = this.#queues.getOrInsertComputed(key, () => ({ batches: [], count: 0 }));
      queue.batches.push({ position, atMs, revision, responses: added });
      queue.count += added.length;
      this.#count += added.length;
      this.#shorten(key, queue, QUEUE_MAX_COUNT, atMs);
    }
    if (this.#count > TOTAL_MAX_COUNT || atMs - this.#prunedMs > PRUNE_EVERY_MS) this.#prune(atMs);
  }

  /** Returns the responses after a position, or all if that is not from this log. The oldest come first. */
  read(wanted: Wanted, after: string, nowMs: number): NodeResponses {
    const [run, seen] = after.split('-');
    const seenPosition = run === this.#run ? Number(seen) : 0;
    const keys = 'pool' in wanted ? [queueKey(wanted.pool, true), queueKey(wanted.pool, false)] : this.#queues.keys();
    const routes = 'routes' in wanted ? new Set(wanted.routes) : null;
    const batches = [...keys]
      .flatMap((key) => this.#queues.get(key)?.batches ?? [])
      .filter(({ position, atMs }) => position > seenPosition && nowMs - atMs <= KEPT_MS)
      .map((batch) => ({ ...batch, responses: batch.responses.filter(({ route }) => routes?.has(route) ?? true) }))
      .sort((a, b) => a.position - b.position);
    return { position: `${this.#run}-${this.#position}`, slices: slicesOf(batches, nowMs) };
  }

  #prune(nowMs: number): void {
    this.#prunedMs = nowMs;
    for (const [key, queue] of this.#queues) this.#shorten(key, queue, QUEUE_MAX_COUNT, nowMs);
    if (this.#count <= TOTAL_MAX_COUNT) return;
    // Some room is freed in advance, so that the next report need not visit all queues again.
    for (let maxCount = QUEUE_MAX_COUNT; this.#count > 0.8 * TOTAL_MAX_COUNT; maxCount = Math.floor(0.8 * maxCount))
      for (const [key, queue] of this.#queues) this.#shorten(key, queue, maxCount, nowMs);
  }

  #shorten(key: string, queue: Queue, maxCount: number, nowMs: number): void {
    for (let oldest = queue.batches[0]; oldest !== undefined; oldest = queue.batches[0]) {
      if (queue.count <= maxCount && nowMs - oldest.atMs <= KEPT_MS) return;
      queue.batches.shift();
      queue.count -= oldest.responses.length;
      this.#count -= oldest.responses.length;
    }
    this.#queues.delete(key);
  }
}

function slicesOf(batches: readonly Batch[], nowMs: number): ResponseSlice[] {
  const slices = new Map<string, Omit<ResponseSlice, 'rows'> & { readonly table: ResponseTable }>();
  for (const { atMs, revision, responses } of batches) {
    const ageMs = Math.round(nowMs - atMs);
    for (const response of responses) {
      const { route, pool, backend } = response;
      const key = [Math.floor(ageMs / SLICE_MS), revision, route, pool, backend].join(' ');
      const table = slices.get(key)?.table ?? new ResponseTable();
      table.add(response);
      slices.set(key, { ageMs, revision, route, pool, backend, table });
    }
  }
  return Array.from(slices.values(), ({ table, ...slice }) => ({ ...slice, rows: table.rows() }));
}
