/** Finds the likely mistakes in the result of a dry run, and in the body of a write. */
import { type Config, type ErrorDetail, isObject, type SecretConfig, UNIT_ADVICE } from '@flotilla/shared';
import { findMistakes, valueMistakes } from '@flotilla/shared/schema';
import type { Draft } from '../../host/cluster-host.ts';
import type { Keyring } from '../../secrets/keyring.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { callHooks } from '../../state/feature.ts';
import type { ConfigPlan } from './state/plan-result.ts';

/**
 * Checks the values in an accepted write of one resource, at a cost that does not grow with the configuration. A short
 * duration is no sign of a mistake here, because clients convert units before they send it.
 */
export function writtenMistakes(draft: Draft): ErrorDetail[] {
  if (draft.type !== 'resource.put' && draft.type !== 'resource.patch') return [];
  const body = draft.type === 'resource.put' ? draft.value : draft.patch;
  if (!isObject(body) || !['route', 'listener', 'pool'].includes(draft.kind)) return [];
  const found = valueMistakes(body, '').filter(({ message }) => !message.includes(UNIT_ADVICE));
  return found.map(({ path, message }) => ({ path: path.slice(1), message }));
}

export function secretReader(keyring: Keyring): (secret: SecretConfig) => string | null {
  return ({ name, value }) => {
    const opened = keyring.open(name, value, 'secret');
    return opened.ok ? opened.text : null;
  };
}

/** If one resource changes, only that one is checked, and the paths are relative to it. */
export function plannedMistakes(
  state: ReadonlyState,
  { type }: Draft,
  { plan, after }: { readonly plan: ConfigPlan; readonly after: Config },
  keyring: Keyring,
): ErrorDetail[] {
  const readSecret = secretReader(keyring);
  if (type === 'config.replace' || type === 'config.rollback') {
    // The author of a cluster file cannot correct the secret of an app.
    const isOfApp = ({ name }: SecretConfig) =>
      callHooks(state, 'isStoredForApp', state, `secret/${name}`).some(Boolean);
    return findMistakes(after, { readSecret: (secret) => (isOfApp(secret) ? null : readSecret(secret)) });
  }
  const found = findMistakes(after, { readSecret, includes: (list, name) => Object.hasOwn(plan[list], name) });
  return found.map(({ path, message }) => ({ path: path.slice(path.indexOf('.') + 1), message }));
}
