/** The log command of providers. Its schema and handler are listed in `index.ts`. */
import type { Envelope } from '../../../state/commands.ts';
import type { ResourceKey } from './resources.ts';

/** The maximum number of resources that one command can put, and also remove. */
export const UPDATE_MAX_COUNT = 5_000;

/**
 * Takes the place of the fingerprint in a list of endpoints that the leader has drained, so that any leader can undo the
 * drain. Such endpoints may keep running, so they keep their sticky sessions.
 */
export const REPLACED = 'replaced';

/** Identifies one set of resources. */
export interface Source {
  readonly provider: string;
  /** Set if each node reports its own resources. They are removed with the member. */
  readonly node?: string;
}

/** A resource as it is proposed. Private keys and secrets are encrypted. */
export interface Submission extends ResourceKey {
  readonly object: string;
  /** Validated when the command is applied. An invalid value rejects only this resource. */
  readonly value: unknown;
  /** Identifies the unencrypted content, so that a new leader can tell what has changed. */
  readonly fingerprint: string;
  /** Rejects the resource for an error that the state machine cannot detect, such as a key that does not fit. */
  readonly error?: string;
}

export interface ProviderUpdate extends Envelope, Source {
  readonly type: 'provider.update';
  readonly put: readonly Submission[];
  readonly remove: readonly ResourceKey[];
}

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly providers: ProviderUpdate;
  }
}
