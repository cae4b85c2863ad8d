/** Compares the two pools of a shift with the rule of `flotilla deploy`. Its texts enter the log, so they have no paths. */
import { FlotillaError, isObject, type PoolOutcomes } from '@flotilla/shared';
import { inspect, PoolTraffic } from '@flotilla/shared/releases';
import type { NodeServices } from '../../node/feature.ts';
import { POLL_TIMEOUT_MS } from './state/limits.ts';
import type { GuardRow, ShiftRow } from './state/tables.ts';
import { NO_COMPARISON, type PoolComparison } from './state/watch.ts';

type NodeOutcomes = PoolOutcomes['nodes'][number];

export const GUARD_CALLER = { role: 'viewer', actor: 'node:guards', authorization: null } as const;

/** Each sample makes every proxy thread report all its counters. */
const SAMPLE_EVERY_MS = 1_000;

const CAUSES = { redirects: '4xx', hanging: 'stalled', abandoned: 'stalled', slow: 'latency' } as const;

export class ShiftTraffic {
  readonly #node: NodeServices;
  readonly #pools: readonly string[];
  readonly #max4xxRatio: number | undefined;
  /** `PoolTraffic` compares old and new backends, so it gets each whole pool as one backend with the pool's name. */
  readonly #traffic: PoolTraffic;
  /** By `node/pool`. */
  readonly #cursors = new Map<string, string>();
  #percent = 0;
  #dueMs = 0;
  comparison: PoolComparison = NO_COMPARISON;

  constructor(node: NodeServices, { settings: { max4xxPercent } }: GuardRow, { from, to, accept }: ShiftRow) {
    this.#node = node;
    this.#pools = [from, to];
    this.#max4xxRatio = max4xxPercent === undefined ? undefined : max4xxPercent / 100;
    this.#traffic = new PoolTraffic({ old: new Map([[from, Infinity]]), accepted: accept });
    this.#traffic.renew(to, performance.now());
  }

  /** Takes a sample from these nodes if one is due. `percent` is that of the current step. It never rejects. */
  async update(nodes: readonly string[], percent: number, hasAffinity: boolean): Promise<void> {
    if (performance.now() < this.#dueMs) return;
    this.#dueMs = Infinity;
    const outcomes = await Promise.all(nodes.map((id) => this.#read(id)));
    const nowMs = performance.now();
    this.#dueMs = nowMs + SAMPLE_EVERY_MS;
    const traffic = this.#traffic;
    if (percent !== this.#percent) traffic.movedMs = nowMs;
    this.#percent = percent;
    // After the last step, the previous pool supplies the files of its pages only for a short time.
    traffic.hasOldFiles = percent < 100;
    traffic.add({ nodes: outcomes }, nowMs);
    const newShare = hasAffinity ? percent / 100 : undefined;
    const found = inspect(traffic, { lastOld: 'in-service', newShare, max4xxRatio: this.#max4xxRatio, nowMs });
    const objections = found.flatMap(({ accept, strength, reason }) =>
      strength === 'unproven'
        ? []
        : { kind: accept === 'errors' || accept === '4xx' ? accept : CAUSES[accept], strength, text: reason },
    );
    const notes = found.flatMap(({ isDoubt, reason }) => (isDoubt ? `unproven: ${reason}` : []));
    const hasDoubt = found.some(({ waitMs, isRepeated }) => waitMs > 0 && isRepeated);
    this.comparison = { objections, notes, hasDoubt };
  }

  async #read(id: string): Promise<NodeOutcomes> {
    // The guard reports a node that does not respond, and then finds nothing healthy.
    const results = await Promise.all(this.#pools.map((pool) => this.#readPool(id, pool))).catch(() => null);
    if (results === null) return { id, error: 'no counts', backends: [] };
    for (const { pool, cursor } of results) if (cursor !== undefined) this.#cursors.set(`${id}/${pool}`, cursor);
    const backends = results.map(({ pool, own }) => {
      const counts: Record<string, number> = {};
      for (const [name, count] of own.backends.flatMap((backend) => Object.entries(backend.counts)))
        counts[name] = (counts[name] ?? 0) + count;
      return { backend: pool, counts };
    });
    const responses = results.flatMap(
      ({ pool, own }) => own.responses?.map((slice) => ({ ...slice, backend: pool })) ?? [],
    );
    return { id, error: null, backends, responses };
  }

  async #readPool(id: string, pool: string) {
    const { api, features } = this.#node;
    const after = this.#cursors.get(`${id}/${pool}`) ?? 'start';
    const call = (query: string) => {
      const path = `/v1/pools/${pool}/outcomes?here=true${query}`;
      const options = {
        method: 'GET',
        path,
        caller: GUARD_CALLER,
        timeoutMs: POLL_TIMEOUT_MS,
        keepAlive: true,
      } as const;
      return api.callMember(id, options) as Promise<PoolOutcomes>;
    };
    // A node of 0.9.0 rejects `after`.
    const repeatWithout = (error: unknown) =>
      error instanceof FlotillaError && error.code === 'BAD_REQUEST' ? call('') : undefined;
    const outcomes = await (id === api.nodeId
      ? features()
          .find(({ ownOutcomes }) => ownOutcomes !== undefined)
          ?.ownOutcomes?.(pool, after)
      : call(`&after=${encodeURIComponent(after)}`).catch(repeatWithout));
    const own = outcomes?.nodes[0];
    if (!isObject(own) || own.error !== null) throw new Error('no counts');
    return { pool, own, cursor: outcomes?.cursor };
  }
}
