/** The log commands of DNS discovery. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';

/** What DNS says of one backend. */
export interface DiscoveredItem {
  /** IP:PORT, in the one form that an address has. */
  readonly address: string;
  /** Of the SRV record; 0 where there is none. */
  readonly priority: number;
  readonly weight: number;
}

/** Proposed by the leader: what the name of a pool stands for now, or why nobody can say. */
export interface DiscoveryPut extends Envelope {
  readonly type: 'discovery.put';
  readonly pool: string;
  /** What was asked: refused where the pool asks for something else by now. */
  readonly source: string;
  /** All that there are. Not given: those that were found last stay. */
  readonly items?: readonly DiscoveredItem[];
  readonly fault: string;
}

export type DiscoveryFeatureCommand = DiscoveryPut;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly discovery: DiscoveryFeatureCommand;
  }
}
