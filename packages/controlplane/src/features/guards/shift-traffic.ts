/** Compares the two pools of a shift with the rule of `flotilla deploy`. */
import { isObject, type PoolOutcomes } from '@flotilla/shared';
import { describeKinds, inspect, PoolTraffic } from '@flotilla/shared/releases';
import type { NodeServices } from '../../node/feature.ts';
import { ownOutcomes } from '../traffic/index.ts';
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
  readonly #shift: ShiftRow;
  readonly #max4xxRatio: number | undefined;
  readonly #traffic: PoolTraffic;
  #dueMs = 0;
  comparison: PoolComparison = NO_COMPARISON;

  constructor(node: NodeServices, { settings: { max4xxPercent } }: GuardRow, shift: ShiftRow) {
    this.#node = node;
    this.#shift = shift;
    this.#max4xxRatio = max4xxPercent === undefined ? undefined : max4xxPercent / 100;
    this.#traffic = new PoolTraffic(shift.accept);
    this.#traffic.renew(shift.to, performance.now());
  }

  /** Takes a sample from these nodes if one is due. It never rejects. */
  async update(nodes: readonly string[]): Promise<void> {
    if (performance.now() < this.#dueMs) return;
    this.#dueMs = Infinity;
    const outcomes = await Promise.all(nodes.map((id) => this.#read(id)));
    const nowMs = performance.now();
    this.#dueMs = nowMs + SAMPLE_EVERY_MS;
    this.#traffic.add({ nodes: outcomes }, nowMs);
    const newShare = this.#shift.percent / 100;
    const inspection = { isBeforeLast: true, newShare, max4xxRatio: this.#max4xxRatio, nowMs };
    const objections = inspect(this.#traffic, inspection).flatMap(({ accept, strength, text }) =>
      strength === 'slight'
        ? []
        : { kind: accept === 'errors' || accept === '4xx' ? accept : CAUSES[accept], strength, text },
    );
    const { compared, unproven } = describeKinds(this.#traffic, nowMs);
    const notes = [
      ...(compared === '' ? [] : [`compared ${compared}`]),
      ...unproven.map((text) => `unproven: ${text}`),
    ];
    this.comparison = { objections, notes };
  }

  /** Returns the counts of a node, in which each pool stands for one backend. */
  async #read(id: string): Promise<NodeOutcomes> {
    const { api, publisher } = this.#node;
    const ofPool = async (pool: string) => {
      const path = `/v1/pools/${pool}/outcomes?here=true`;
      const call = { method: 'GET', path, caller: GUARD_CALLER, timeoutMs: POLL_TIMEOUT_MS, keepAlive: true } as const;
      const own =
        id === api.nodeId
          ? ownOutcomes(id, await publisher.collectAll(POLL_TIMEOUT_MS), pool)
          : ((await api.callMember(id, call)) as PoolOutcomes).nodes[0];
      if (!isObject(own) || own.error !== null) throw new Error('no counts');
      return own.backends.map((report) => ({ ...report, backend: `${pool}/${report.backend}` }));
    };
    // The guard reports a node that does not respond, and then finds nothing healthy.
    return Promise.all([this.#shift.from, this.#shift.to].map(ofPool)).then(
      (backends) => ({ id, error: null, backends: backends.flat() }),
      () => ({ id, error: 'no counts', backends: [] }),
    );
  }
}
