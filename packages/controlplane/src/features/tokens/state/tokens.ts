/** Creates and revokes tokens. */
import { type Context, ok, refuse } from '../../../state/context.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import type { TokenCreate, TokenRevoke } from './commands.ts';
import type { TokenPeriod, TokenRow } from './tables.ts';

const TOKENS_MAX_COUNT = 1_000;
/** No role has this name, so a token from a file cannot appear as a token for apps. */
export const SCOPED_ACTOR = 'apps@';

/** Returns the name of a token in the audit trail. */
export const actorOf = (name: string, { role }: TokenRow): string =>
  role === null ? `${SCOPED_ACTOR}${name}` : `${role}@${name}`;

export const scopedTokenOf = ({ apiTokens }: ReadonlyState, actor: string): TokenRow | undefined =>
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
