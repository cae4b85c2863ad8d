/** The log commands of DNS discovery. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';

/** One backend from a DNS answer. */
export interface DiscoveredItem {
  /** IP:PORT, in canonical form. */
  readonly address: string;
  /** The priority of the SRV record, or 0 for A and AAAA records. */
  readonly priority: number;
  readonly weight: number;
}

/** Proposed by the leader with the result of a pool's DNS lookup: the backends, or an error. */
export interface DiscoveryPut extends Envelope {
  readonly type: 'discovery.put';
  readonly pool: string;
  /** Identifies the DNS query. The command is rejected if the pool's query has changed since. */
  readonly source: string;
  /** The complete set of backends. If omitted, the current backends are kept. */
  readonly items?: readonly DiscoveredItem[];
  readonly fault: string;
  /** See `DiscoveryRow`. It is replaced together with `items`. */
  readonly absenceMs?: number;
}

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly discovery: DiscoveryPut;
  }
}
