/** Creates and revokes tokens, and records which secrets and certificates the tokens for apps have stored. */
import { LEVEL_OF } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { callHooks } from '../../../state/feature.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import type { TokenCreate, TokenRevoke } from './commands.ts';
import { matchesAny } from './patterns.ts';
import type { TokenPeriod, TokenRow } from './tables.ts';

const TOKENS_MAX_COUNT = 1_000;
/** No role has this name, so a token from a file cannot appear as a token for apps. */
const SCOPED_ACTOR = 'apps@';

/** Returns the name of a token in the audit trail. */
export const actorOf = (name: string, { role }: TokenRow): string =>
  role === null ? `${SCOPED_ACTOR}${name}` : `${role}@${name}`;

const scopedTokenOf = ({ apiTokens }: ReadonlyState, actor: string): TokenRow | undefined =>
  actor.startsWith(SCOPED_ACTOR) ? apiTokens.get(actor.slice(SCOPED_ACTOR.length)) : undefined;

export function applyCreate(context: Context, { name, hash, role, scope, expiresAt }: TokenCreate): CommandResult {
  const { state, timeMs, author } = context;
  const before = state.apiTokens.get(name);
  if ((role === null) === (scope === null))
    return refuse(context, 'BAD_REQUEST', 'a token needs either a role or apps');
  if (before !== undefined && (before.expiresAt ?? Infinity) > timeMs)
    return refuse(context, 'CONFLICT', `the token ${name} already exists; choose another name, or revoke it first`);
  if (before === undefined && state.apiTokens.size >= TOKENS_MAX_COUNT)
    return refuse(context, 'CONFLICT', `the cluster has ${TOKENS_MAX_COUNT} tokens; revoke some first`);
  retire(context, name);
  state.apiTokens.set(name, { hash, role, scope, createdAt: timeMs, createdBy: author, expiresAt });
  context.changes.notify('tokens', name);
  recordAudit(
    context,
    `token ${name}`,
    scope === null ? `created as ${role}` : `created for apps ${scope.apps.join(', ')}`,
  );
  return ok(context, true, true);
}

export function applyRevoke(context: Context, { name }: TokenRevoke): CommandResult {
  if (!context.state.apiTokens.has(name)) return ok(context, false);
  retire(context, name);
  context.changes.notify('tokens', name);
  recordAudit(context, `token ${name}`, 'revoked');
  return ok(context, true);
}

const periodsOf = (name: string, row: TokenRow | undefined, untilMs: number): TokenPeriod[] =>
  row?.scope ? [{ actor: actorOf(name, row), apps: row.scope.apps, fromMs: Math.floor(row.createdAt), untilMs }] : [];

/** Returns when each name in the audit trail stood for which apps. */
export const tokenPeriods = ({ apiTokens, formerTokens }: ReadonlyState): TokenPeriod[] => [
  ...Array.from(formerTokens.entries(), ([, period]) => period),
  ...[...apiTokens.entries()].flatMap(([name, row]) => periodsOf(name, row, Infinity)),
];

function retire({ state: { apiTokens, formerTokens }, index, timeMs }: Context, name: string): void {
  for (const period of periodsOf(name, apiTokens.get(name), timeMs)) formerTokens.set(String(index), period);
  if (formerTokens.size > TOKENS_MAX_COUNT) formerTokens.deleteOldest();
  apiTokens.delete(name);
}

/**
 * After a hand-over, the new value must not fall back to the first team once no app uses it. An admin's secret never gets a
 * record, because that would let the team send the value to its own backend, also once the admin has restored it.
 */
export function recordAuthor({ state, author }: Context, key: string, isCreated: boolean): void {
  const apps = scopedTokenOf(state, author)?.scope?.apps;
  if (apps === undefined) return;
  const isSameTeam = state.scopedItems.get(key)?.every((app) => matchesAny(apps, app)) ?? key.startsWith('secret/');
  const isClaimed = callHooks(state, 'appOfKey', state, key).some(Boolean);
  // The team could otherwise abort its guard, and have the value of the first team.
  const isFinal = !callHooks(state, 'mayRestore', state, key).some(Boolean);
  const isHandedOver = clusterLevel(state) >= LEVEL_OF.storedItems && !isSameTeam && !isClaimed && isFinal;
  if (isCreated || isHandedOver) state.scopedItems.set(key, apps);
}

/** A name that becomes free must not give its next owner's item to the team that had it before. */
export function forgetRemoved(state: State, changed: Readonly<Record<'secrets' | 'certificates', Iterable<string>>>) {
  for (const name of changed.secrets) if (!state.secrets.has(name)) state.scopedItems.delete(`secret/${name}`);
  for (const name of changed.certificates)
    if (!state.certificates.has(name)) state.scopedItems.delete(`certificate/${name}`);
}
