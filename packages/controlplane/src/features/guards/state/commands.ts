/** The log commands of guards. A guard starts with the field `guard` of a change, or with `guard.shift`. */
import type { HarmKind } from '@flotilla/shared';
import { closed, type Given, type GUARD_DOUBTS, type GuardSettings, id, since } from '@flotilla/shared/schema';
import Type, { type Static } from 'typebox';
import { textField } from '../../../state/command-schema.ts';
import type { Envelope } from '../../../state/commands.ts';
import { ACCEPTED_MAX_COUNT, SHIFT_STEPS_MAX_COUNT } from './limits.ts';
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

/** Selects the routes that have all of the given properties. */
export const ShiftSchema = closed({
  listener: Type.Optional(id('Shift only routes of this listener.')),
  route: Type.Optional({ ...textField, description: 'Shift only routes with this name or host.' }),
  from: Type.Optional(id('Shift only routes with this pool.')),
  to: id('The pool that gets the traffic.'),
  steps: Type.Array(Type.Integer({ minimum: 1, maximum: 100 }), {
    minItems: 1,
    maxItems: SHIFT_STEPS_MAX_COUNT,
    description: 'The percentages that the pool gets, one after the other.',
  }),
  accept: since(
    10,
    Type.Optional(
      Type.Array(textField, {
        maxItems: ACCEPTED_MAX_COUNT,
        description: 'Intended changes of the new release: a path, or a value of `--accept` such as `4xx` or `all`.',
      }),
    ),
  ),
});
export type ShiftRequest = Given<Static<typeof ShiftSchema>>;

export interface GuardShift extends Envelope, ShiftRequest {
  readonly type: 'guard.shift';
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
