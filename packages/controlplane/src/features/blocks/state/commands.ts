/** The log commands for blocked clients. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';

/** Blocks all addresses or none. A block that already lasts longer stays as it is. */
export interface BlockAdd extends Envelope {
  readonly type: 'block.add';
  /** Addresses and networks in canonical form. */
  readonly addresses: readonly string[];
  readonly ttlMs: number;
  readonly reason: string;
}

export interface BlockLift extends Envelope {
  readonly type: 'block.lift';
  readonly addresses: readonly string[];
}

export type BlocksCommand = BlockAdd | BlockLift;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly blocks: BlocksCommand;
  }
}
