/** The log commands of session affinity. Their schemas and handlers are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';

/** Sessions and the backends that served them: the first committed pin of a session wins. Written in a form of its own. */
export interface PinsPut extends Envelope {
  readonly type: 'pins.put';
  /** Six words each: hash of the pool's name, four words of the key, slot of the backend. */
  readonly items: Int32Array;
}

export interface PinsDelete extends Envelope {
  readonly type: 'pins.delete';
  readonly pool: string;
  /** The session's key as given, or `#` and its hash. */
  readonly session: string;
}

/** All sessions of a pool, or of one of its backends, in one of `PIN_PARTITIONS_COUNT` parts of the key space: no entry is large. */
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
