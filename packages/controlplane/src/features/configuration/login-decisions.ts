/**
 * Refuses writes that add or change a `jwt` or `oidc` filter without stating whom it admits. Rollbacks are not checked,
 * because they restore what has been stored.
 */
import { type ErrorDetail, FlotillaError, isObject, LEVEL_OF } from '@flotilla/shared';
import { addedLogins, ERRORS_MAX_COUNT, findUndecidedLogins } from '@flotilla/shared/schema';
import type { Draft } from '../../host/cluster-host.ts';
import { contentOf } from '../../secrets/seal-draft.ts';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { rowsOf } from './state/kinds.ts';
import { routesWithKey } from './state/route-keys.ts';

/** The rule begins with the fields that can satisfy it. The leader raises the level a moment after the last upgrade. */
function isRuleInForce(state: ReadonlyState): boolean {
  if (clusterLevel(state) >= LEVEL_OF.loginDecisions) return true;
  return Array.from(state.members.entries()).every(([, row]) => row.featureLevel >= LEVEL_OF.loginDecisions);
}

/** Throws INVALID_CONFIG if there are errors from `addedLogins`, and the rule has begun. */
export function refuseAddedLogins(state: ReadonlyState, errors: readonly ErrorDetail[]): void {
  if (errors.length === 0 || !isRuleInForce(state)) return;
  throw new FlotillaError('INVALID_CONFIG', 'a new or changed login filter must state whom it admits', {
    details: errors.slice(0, ERRORS_MAX_COUNT),
  });
}

export function checkLoginDecisions(state: ReadonlyState, draft: Draft): void {
  if ('kind' in draft && draft.kind !== 'listener' && draft.kind !== 'route') return;
  const readReplaced = () => replacedBy(state, draft).flatMap((owner) => findUndecidedLogins(owner));
  refuseAddedLogins(state, addedLogins(contentOf(draft), readReplaced));
}

/** Returns the stored listeners or routes that a write replaces. For a patch, they have only the fields that it names. */
function replacedBy(state: ReadonlyState, draft: Draft): object[] {
  const listeners = rowsOf(state, 'listeners');
  if (draft.type !== 'resource.put' && draft.type !== 'resource.patch')
    return Array.from(listeners.entries(), ([, row]) => row);
  const rows = draft.kind === 'route' ? routesWithKey(state, draft) : [listeners.get(draft.name) ?? {}];
  if (draft.type === 'resource.put') return rows;
  const fields = isObject(draft.patch) ? Object.keys(draft.patch) : [];
  return rows.map((row) => Object.fromEntries(Object.entries(row).filter(([field]) => fields.includes(field))));
}
