/**
 * Prometheus metric families for the node itself: readiness, drain and fence state, store availability, free disk
 * space and the time.
 */
import { type Family, sample } from './exposition.ts';

export interface NodeGauges {
  /** Whether `GET /ready` returns 200. Null on a witness, which is never ready and must not trigger alerts. */
  readonly ready: boolean | null;
  /** Like `ready`, but also true if the node only lacks listeners. */
  readonly operational: boolean | null;
  /** Null until the node's state is complete. */
  readonly service: { readonly draining: boolean; readonly fenced: boolean } | null;
  readonly isWorking: boolean;
  readonly isStalled: boolean;
  /** Whether the external store is usable. Null if the nodes keep the log themselves. */
  readonly isStoreUp: boolean | null;
  /** Null if the free space cannot be determined. */
  readonly freeBytes: number | null;
}

export function nodeFamilies(gauges: NodeGauges): Family[] {
  const { ready, operational, service, isWorking, isStalled, isStoreUp, freeBytes } = gauges;
  const toNumber = (value: boolean | null | undefined): number | null =>
    value === undefined || value === null ? null : Number(value);
  return [
    gauge('node_ready', '1 if this node should receive traffic.', toNumber(ready)),
    gauge('node_operational', '1 if this node is ready, or only lacks listeners.', toNumber(operational)),
    gauge('node_working', '1 if this node has a quorum, and its log makes progress.', toNumber(isWorking)),
    gauge('node_draining', '1 from the start of a drain of this node until its end.', toNumber(service?.draining)),
    gauge('node_fenced', '1 if the state of this node differs from the majority.', toNumber(service?.fenced)),
    gauge('store_up', '1 if the database that keeps the log can be used.', toNumber(isStoreUp)),
    gauge('disk_stalled', '1 if the disk of the data directory does not respond.', toNumber(isStalled)),
    gauge('disk_free_bytes', 'Free space on the disk of the data directory.', freeBytes),
    gauge('time_seconds', 'The wall clock of this node, in seconds since 1970.', Date.now() / 1_000),
  ];
}

/** A gauge without labels, which has no sample if `value` is null. */
export function gauge(suffix: string, help: string, value: number | null): Family {
  const name = `flotilla_${suffix}`;
  return { name, help, type: 'gauge', lines: value === null ? [] : [sample(name, {}, value)] };
}
