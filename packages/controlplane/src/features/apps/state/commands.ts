/** The log command of apps. */
import type { GuardSettings } from '@flotilla/shared/schema';
import type { Envelope } from '../../../state/commands.ts';
import { type Delta, EMPTY_DELTA, type Input, type OwnerChange } from '../../configuration/state/index.ts';
import type { VersionContent } from './tables.ts';

export interface AppRecord {
  readonly name: string;
  /** All keys that the app owns afterwards, or null if it is removed. */
  readonly owns: readonly string[] | null;
  /** Absent if the app itself stays the same, as for maintenance. */
  readonly version?: VersionContent;
  /** Since level 12, for a rollback or an overwrite: the revision after which the versions of the app are discarded. */
  readonly discardsAfter?: number;
  /** Replaces the expansion of the current version, because the cluster has given the same file other resources. */
  readonly expansion?: string;
  /** The keys of the secrets and certificates that the app is allowed from now on. Like the next two, it needs feature level 12. */
  readonly uses?: readonly string[];
  /** The app whose secrets, certificates and permissions it takes over. */
  readonly renamedFrom?: string;
  /** Set if the app gets nothing of the deleted app with its name. */
  readonly startsOver?: boolean;
}

/** Changes the resources and the rows of apps in one revision. */
export interface AppChange extends Envelope {
  readonly type: 'app.change';
  readonly records: readonly AppRecord[];
  readonly delta: Delta;
  /** Replaces the whole configuration, in place of `delta`. */
  readonly document?: unknown;
  /** The cluster file that `document` was made from. */
  readonly input?: Input;
  /** The result of `basisOf` on the state from which the command was computed. */
  readonly basis: string;
  /** Identifies the client's request, which gives another command once it has been applied. */
  readonly request: string;
  /** For the history, such as `app shop changed`. */
  readonly summary: string;
  readonly ifMatch?: number;
  readonly guard?: GuardSettings;
}

/** Moves a secret or certificate, or changes the apps that may use it. That creates no revision. */
export interface OwnerSet extends Envelope {
  readonly type: 'owner.set';
  readonly item: { readonly kind: 'secret' | 'certificate'; readonly name: string };
  readonly ownership: OwnerChange;
}

/** The content of a command that only asks for the result of an earlier request. */
export const NO_CHANGE = { records: [], delta: EMPTY_DELTA, basis: '', summary: '' };

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly apps: AppChange | OwnerSet;
  }
}
