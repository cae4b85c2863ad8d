/** The log commands of session affinity. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';

/** Pins sessions to backends. Encoded by `pin-codec.ts`. */
export interface PinsPut extends Envelope {
  readonly type: 'pins.put';
  /** Six words per pin: the hash of the pool name, four words of the key, and the slot, since level 7 with its flags. */
  readonly items: Int32Array;
}

export interface PinsDelete extends Envelope {
  readonly type: 'pins.delete';
  readonly pool: string;
  /** The session key, or `#` followed by its hash. */
  readonly session: string;
}

/**
 * Deletes the sessions of a pool or backend in one of the `PIN_PARTITIONS_COUNT` partitions, which bounds the work per
 * log entry.
 */
export interface PinsClear extends Envelope {
  readonly type: 'pins.clear';
  readonly pool: string;
  readonly backend?: string;
  readonly partition: number;
}

export type SessionsFeatureCommand = PinsPut | PinsDelete | PinsClear;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly sessions: SessionsFeatureCommand;
  }
}
