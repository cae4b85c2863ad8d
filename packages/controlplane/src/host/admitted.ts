/** Keeps configuration that has not been checked and encrypted out of the log. */
import { FlotillaError } from '@flotilla/shared';

/** Copies of a command retain a symbol, and its encodings ignore it. */
const ADMITTED = Symbol('admitted');
const CARRY_CONFIGURATION: ReadonlySet<string> = new Set([
  'config.replace',
  'config.rollback',
  'resource.put',
  'resource.patch',
]);

/** Only for `admit`, apps and the store of providers, which all apply `content-checks.ts`. */
export function markAdmitted<T extends object>(draft: T): T {
  return { ...draft, [ADMITTED]: true };
}

export function refuseUnadmitted(draft: { readonly type: string; readonly put?: readonly unknown[] }): void {
  const isProvided = draft.type === 'provider.update' && draft.put?.length !== 0;
  if ((isProvided || 'delta' in draft || CARRY_CONFIGURATION.has(draft.type)) && !(ADMITTED in draft))
    throw new FlotillaError('INTERNAL', `${draft.type} was proposed without admission`);
}
