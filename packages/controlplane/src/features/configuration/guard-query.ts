/** Turns the query parameters of a change, and the cluster's default, into the guard of its command. */
import { FlotillaError } from '@flotilla/shared';
import { closed, GUARD_FIELDS, type GuardSettings, WATCH_MAX_MS, WATCH_MIN_MS } from '@flotilla/shared/schema';
import Type, { type TObject } from 'typebox';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { CHANGE_APPS } from './app-gate.ts';
import { readSettings } from './state/reads.ts';

export interface GuardParameters extends Omit<GuardSettings, 'watchMs' | 'isDefault'> {
  readonly guardMs?: number;
}

const { confirmWithinMs, maxLatencyMs, max4xxPercent } = GUARD_FIELDS;

/** Adds the query parameters that configure the guard of a change, and list the apps that it may affect. */
export function withGuardParameters({ properties }: TObject): TObject {
  const description =
    'How long the cluster watches the change, which it undoes if that does harm. 0 disables `settings.guard`.';
  return closed({
    ...properties,
    changeApps: CHANGE_APPS,
    guardMs: Type.Optional(Type.Integer({ minimum: 0, maximum: WATCH_MAX_MS, description })),
    confirmWithinMs: Type.Optional(confirmWithinMs),
    maxLatencyMs: Type.Optional({ ...maxLatencyMs, type: 'integer' }),
    max4xxPercent: Type.Optional(max4xxPercent),
  });
}

export function hasGuardParameters({ guardMs = 0, ...others }: GuardParameters): boolean {
  return guardMs > 0 || (others.confirmWithinMs ?? others.maxLatencyMs ?? others.max4xxPercent) !== undefined;
}

/** Returns null if the change has no guard. Parameters override the fields of the default one by one. */
export function guardOf(state: ReadonlyState, query: GuardParameters, usesDefault: boolean): GuardSettings | null {
  const fallback = usesDefault && query.guardMs !== 0 ? readSettings(state).guard : undefined;
  const guard = {
    watchMs: query.guardMs || fallback?.watchMs,
    confirmWithinMs: query.confirmWithinMs,
    maxLatencyMs: query.maxLatencyMs ?? fallback?.maxLatencyMs,
    max4xxPercent: query.max4xxPercent ?? fallback?.max4xxPercent,
    isDefault: (fallback !== undefined && query.guardMs === undefined) || undefined,
  };
  if (guard.watchMs === undefined && (guard.maxLatencyMs ?? guard.max4xxPercent) !== undefined)
    throw new FlotillaError('BAD_REQUEST', 'maxLatencyMs and max4xxPercent need guardMs; nothing was changed');
  if ((guard.watchMs ?? Infinity) < WATCH_MIN_MS)
    throw new FlotillaError('BAD_REQUEST', `guardMs must be 0, or at least ${WATCH_MIN_MS}; nothing was changed`);
  const fields = Object.entries(guard).filter(([, value]) => value !== undefined);
  return fields.length === 0 ? null : Object.fromEntries(fields);
}
