/** Records what a source has added, changed and withdrawn. */
import { isSame } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ProviderUpdate, Source } from './commands.ts';
import { isSameSource, resourceKey } from './reads.ts';
import { ReviewQueue } from './review.ts';
import type { Claim } from './tables.ts';

/** The maximum number of resources of all providers, including rejected ones. */
const SUBMISSIONS_MAX_COUNT = 250_000;

export function applyProviderUpdate(context: Context, command: ProviderUpdate): CommandResult {
  const { state } = context;
  const { provider, node, put, remove } = command;
  const source: Source = node === undefined ? { provider } : { provider, node };
  if (node !== undefined && !state.members.has(node)) return refuse(context, 'NOT_FOUND', `there is no member ${node}`);
  const addedCount = put.filter((resource) => !state.submissions.has(resourceKey(resource))).length;
  if (addedCount > 0 && state.submissions.size + addedCount > SUBMISSIONS_MAX_COUNT)
    return refuse(context, 'CONFLICT', `all providers together can have ${SUBMISSIONS_MAX_COUNT} resources`);
  const queue = new ReviewQueue(context);
  let changed = withdraw(context, queue, remove.map(resourceKey), (claim) => isSameSource(claim, source));
  for (const { kind, name, object, value, fingerprint, error } of put) {
    const key = resourceKey({ kind, name });
    const row = state.submissions.get(key) ?? { kind, name, claims: [], needs: [] };
    // A number such as 1e999 would not survive a snapshot, and nodes would then validate different values.
    const plain: unknown = JSON.parse(JSON.stringify(value ?? null));
    const claim: Claim = { ...source, object, value: plain, fingerprint, ...(error === undefined ? {} : { error }) };
    const at = row.claims.findIndex((other) => isSameSource(other, source));
    if (isSame(row.claims[at], claim)) continue;
    state.submissions.set(key, { ...row, claims: at === -1 ? [...row.claims, claim] : row.claims.with(at, claim) });
    queue.add(key);
    changed = true;
  }
  queue.run();
  return ok(context, changed);
}

export function withdrawMember(context: Context, node: string): void {
  const queue = new ReviewQueue(context);
  withdraw(context, queue, [...context.state.submissions.keys()], (claim) => claim.node === node);
  queue.run();
}

function withdraw(
  { state }: Context,
  queue: ReviewQueue,
  keys: readonly string[],
  isWithdrawn: (claim: Claim) => boolean,
): boolean {
  let changed = false;
  for (const key of keys) {
    const row = state.submissions.get(key);
    if (row?.claims.some(isWithdrawn) !== true) continue;
    state.submissions.set(key, { ...row, claims: row.claims.filter((claim) => !isWithdrawn(claim)) });
    queue.add(key);
    changed = true;
  }
  return changed;
}
