/** The log commands of the configuration. Their schemas and handlers are listed in `index.ts`. */
import type { BackendState, ListedKind } from '@flotilla/shared';
import type { Envelope } from '../../../state/commands.ts';

/** Refused with REVISION_MISMATCH where given and not the configuration's current revision (0: none yet). */
interface Conditional {
  readonly ifMatch?: number;
}

export type ResourceKind = ListedKind | 'backend' | 'settings';

/** Which resource. `pool` for backends only; `name` is the backend's id, and ignored for settings. */
export interface ResourceRef {
  readonly kind: ResourceKind;
  readonly name: string;
  readonly pool?: string;
}

/** One whole document in place of the present one. `document` as users write it: checked and normalised when applied. */
export interface ConfigReplace extends Envelope, Conditional {
  readonly type: 'config.replace';
  readonly document: unknown;
  /** See `partial-document.ts`. */
  readonly isPartial?: boolean;
}

/** What a rollback can leave as it is now: certificates of the same name, and whether backends are drained or in maintenance. */
export type Kept = 'certificates' | 'states';

/** The document of an earlier revision, as a new revision. */
export interface ConfigRollback extends Envelope, Conditional {
  readonly type: 'config.rollback';
  readonly revision: number;
  /** Not before `KEEP_LEVEL`. */
  readonly keep?: readonly Kept[];
}

export interface ResourcePut extends Envelope, Conditional, ResourceRef {
  readonly type: 'resource.put';
  /** Whole resource; a name inside must be the same as `name`, and may be left out. */
  readonly value: unknown;
  /** Refused with ALREADY_EXISTS where there is one. Not before `IF_ABSENT_LEVEL`. */
  readonly ifAbsent?: boolean;
}

export interface ResourcePatch extends Envelope, Conditional, ResourceRef {
  readonly type: 'resource.patch';
  /** JSON merge patch (RFC 7396). */
  readonly patch: unknown;
}

export interface ResourceDelete extends Envelope, Conditional, ResourceRef {
  readonly type: 'resource.delete';
}

/** The frequent change: a backend's weight or state. */
export interface BackendSet extends Envelope, Conditional {
  readonly type: 'backend.set';
  readonly pool: string;
  readonly id: string;
  readonly weight?: number;
  readonly state?: BackendState;
}

/** Secrets that all nodes must share, drawn by the first leader. The first one wins; later ones change nothing. */
export interface ClusterInit extends Envelope {
  readonly type: 'cluster.init';
  /** Signs affinity cookies; at least 16 characters. */
  readonly affinityKey: string;
}

export type ConfigurationFeatureCommand =
  | ConfigReplace
  | ConfigRollback
  | ResourcePut
  | ResourcePatch
  | ResourceDelete
  | BackendSet
  | ClusterInit;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly configuration: ConfigurationFeatureCommand;
  }
}
