/** Finds the likely mistakes in the result of a dry run. */
import type { Config, ErrorDetail, SecretConfig } from '@flotilla/shared';
import { findMistakes } from '@flotilla/shared/schema';
import type { Draft } from '../../host/cluster-host.ts';
import type { Keyring } from '../../secrets/keyring.ts';
import type { ConfigPlan } from './state/plan-result.ts';

/** If one resource changes, only that one is checked, and the paths are relative to it. */
export function plannedMistakes(
  { type }: Draft,
  { plan, after }: { readonly plan: ConfigPlan; readonly after: Config },
  keyring: Keyring,
): ErrorDetail[] {
  const readSecret = ({ name, value }: SecretConfig): string | null => {
    const opened = keyring.open(name, value, 'secret');
    return opened.ok ? opened.text : null;
  };
  if (type === 'config.replace' || type === 'config.rollback') return findMistakes(after, { readSecret });
  const found = findMistakes(after, { readSecret, includes: (list, name) => Object.hasOwn(plan[list], name) });
  return found.map(({ path, message }) => ({ path: path.slice(path.indexOf('.') + 1), message }));
}
