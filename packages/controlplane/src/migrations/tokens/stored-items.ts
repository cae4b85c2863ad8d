/**
 * The rules below feature level 12, which record the team that has stored a secret or certificate. That team could send a
 * secret to its own backends, so an earlier value returns together with its owner.
 */
import { isObject, LEVEL_OF, type StoredListener } from '@flotilla/shared';
import { filtersOf, KEPT_KEY, secretsOfPool } from '@flotilla/shared/schema';
import type { Context } from '../../state/context.ts';
import { clusterLevel } from '../../state/feature-level.ts';
import { callHooks } from '../../state/feature.ts';
import type { PoolRow } from '../../state/rows.ts';
import type { ReadonlyState, State } from '../../state/state.ts';
import { type ConfigPlan, readHistory, type ResourcePut } from '../../features/configuration/state/index.ts';
import { matchesAny } from '../../features/tokens/state/patterns.ts';
import { scopedTokenOf } from '../../features/tokens/state/tokens.ts';

const tracksOwners = (state: ReadonlyState): boolean =>
  clusterLevel(state) >= LEVEL_OF.storedItems && clusterLevel(state) < LEVEL_OF.itemOwners;

/** The placeholder for the stored value does not show that the author knows that value. */
const givesValue = ({ kind, value }: ResourcePut): boolean =>
  kind === 'certificate' || (isObject(value) && value['value'] !== KEPT_KEY);

/**
 * After a hand-over, the new value must not fall back to the first team once no app uses it. An admin's secret never gets a
 * record, because that would let the team send the value that the admin sets next.
 */
export function recordAuthor({ state, author }: Context, command: ResourcePut, isCreated: boolean): void {
  if (clusterLevel(state) >= LEVEL_OF.itemOwners || !givesValue(command)) return;
  const key = `${command.kind}/${command.name}`;
  const apps = scopedTokenOf(state, author)?.scope?.apps;
  if (apps === undefined) return;
  const isSameTeam = state.scopedItems.get(key)?.every((app) => matchesAny(apps, app)) ?? key.startsWith('secret/');
  const isClaimed = callHooks(state, 'appOfKey', state, key).some(Boolean);
  const isHandedOver = clusterLevel(state) >= LEVEL_OF.storedItems && !isSameTeam && !isClaimed;
  if (isCreated || isHandedOver) state.scopedItems.set(key, apps);
}

/** Returns the apps of the team that owned a secret just before a revision, or undefined if no team did. */
export function ownerBefore(state: ReadonlyState, name: string, revision: number): readonly string[] | undefined {
  for (const { revision: at, undo } of readHistory(state).toReversed()) {
    if (at < revision) continue;
    const owner = state.formerOwners.get(String(at))?.find(({ secret }) => secret === name);
    // Older versions recorded no owners, but one could change only when the name was created again.
    if (owner !== undefined || undo.secrets?.[name] === null) return owner?.apps ?? undefined;
  }
  return state.scopedItems.get(`secret/${name}`);
}

/** Remembers the owners of the values that a plan replaces, and restores those of the values that it brings back. */
export function trackOwners({ state, index, action }: Context, { secrets }: ConfigPlan): void {
  const names = Object.keys(secrets);
  if (names.length === 0 || !tracksOwners(state)) return;
  const { scopedItems, formerOwners, history } = state;
  const owners = names.map((secret) => ({ secret, apps: scopedItems.get(`secret/${secret}`) ?? null }));
  formerOwners.set(String(index), owners);
  if (formerOwners.size > history.size + 1) formerOwners.deleteOldest();
  if (action !== 'guard.undo' && action !== 'config.rollback') return;
  const revisions = readHistory(state);
  for (const [name, restored] of Object.entries(secrets)) {
    const replacement = restored && revisions.find(({ undo }) => undo.secrets?.[name]?.value === restored.value);
    const apps = replacement && ownerBefore(state, name, replacement.revision);
    if (apps) scopedItems.set(`secret/${name}`, apps);
    else scopedItems.delete(`secret/${name}`);
  }
}

const sentToProviders = (listener: StoredListener | null | undefined): string[] =>
  (listener ? filtersOf(listener) : []).flatMap((filter) => (filter.type === 'oidc' && filter.clientSecret) || []);

const sentToBackends = (pool: PoolRow | null | undefined): string[] => (pool ? secretsOfPool(pool) : []);

function added(before: readonly string[], after: readonly string[]): string[] {
  const count = (names: readonly string[], name: string): number => names.filter((each) => each === name).length;
  return after.filter((name) => count(after, name) > count(before, name));
}

/** A restored health check or login must not send a team's backend the value that somebody else has stored since. */
export function restoreError(state: ReadonlyState, plan: ConfigPlan, revision: number): string | null {
  if (!tracksOwners(state)) return null;
  const sent = [
    ...Object.entries(plan.pools).map(([name, row]) =>
      added(sentToBackends(state.pools.get(name)), sentToBackends(row)),
    ),
    ...Object.entries(plan.listeners).map(([name, row]) =>
      added(sentToProviders(state.listeners.get(name)), sentToProviders(row)),
    ),
  ];
  const foreign = sent.flat().find((name) => {
    const [before, now] = [ownerBefore(state, name, revision), state.scopedItems.get(`secret/${name}`)];
    const isKnown = before === undefined || now?.every((app) => matchesAny(before, app)) === true;
    return !isKnown && !Object.hasOwn(plan.secrets, name);
  });
  return foreign === undefined
    ? null
    : `a team's server would get the secret ${foreign}, which somebody else has set since`;
}

/** A name that becomes free must not give its next owner's item to the team that had it before. */
export function forgetRemoved(state: State, changed: Readonly<Record<'secrets' | 'certificates', Iterable<string>>>) {
  for (const name of changed.secrets) if (!state.secrets.has(name)) state.scopedItems.delete(`secret/${name}`);
  for (const name of changed.certificates)
    if (!state.certificates.has(name)) state.scopedItems.delete(`certificate/${name}`);
}
