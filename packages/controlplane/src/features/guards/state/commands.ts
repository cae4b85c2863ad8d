/** The log commands of guards. A guard starts with the field `guard` of a change, or with `guard.shift`. */
import type { HarmKind } from '@flotilla/shared';
import type { GUARD_DOUBTS, GuardSettings } from '@flotilla/shared/schema';
import type { Envelope } from '../../../state/commands.ts';
import type { Baseline } from './tables.ts';

interface ForGuard extends Envelope {
  readonly revision: number;
}

/** Only the first one of a guard has an effect. */
export interface GuardBaseline extends ForGuard {
  readonly type: 'guard.baseline';
  readonly items: Baseline;
}

export interface StepVerdict {
  readonly result: 'healthy' | 'inconclusive' | HarmKind;
  /** Only for `inconclusive`. Requires feature level 7. */
  readonly doubt?: (typeof GUARD_DOUBTS)[number];
  /** Only for an inconclusive step of a shift. Requires feature level 8. */
  readonly failures?: Baseline;
  readonly evidence: readonly string[];
}

/** Ends the watch of `stepRevision`. It has no effect if that has already ended, so a change is undone only once. */
export interface GuardVerdict extends ForGuard, StepVerdict {
  readonly type: 'guard.verdict';
  readonly stepRevision: number;
}

/** `guard.expire` has an effect only if the time for a confirmation is over. */
export interface GuardDecision<T> extends ForGuard {
  readonly type: T;
}

/** Selects the routes that have all of the given properties. `route` is a name or a host. */
export interface GuardShift extends Envelope {
  readonly type: 'guard.shift';
  readonly listener?: string;
  readonly route?: string;
  readonly from?: string;
  readonly to: string;
  readonly steps: readonly number[];
  /** Requires feature level 10. */
  readonly accept?: readonly string[];
  readonly guard: GuardSettings;
}

export type GuardsFeatureCommand =
  | GuardBaseline
  | GuardVerdict
  | GuardDecision<'guard.confirm'>
  | GuardDecision<'guard.abort'>
  | GuardDecision<'guard.expire'>
  | GuardShift;

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly guards: GuardsFeatureCommand;
  }
}
