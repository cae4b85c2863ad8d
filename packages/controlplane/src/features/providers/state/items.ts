/** Stores provided listeners, pools, certificates and secrets in the tables of the configuration. */
import {
  type CertificateConfig,
  type Config,
  isObject,
  isSame,
  type ListName,
  type PoolConfig,
  type SecretConfig,
} from '@flotilla/shared';
import {
  CERTIFICATES_MAX_COUNT,
  LISTENER_ADDRESSES_TOTAL_MAX_COUNT,
  POOLS_MAX_COUNT,
  SECRETS_MAX_COUNT,
  STORED_SECRETS_TOTAL_MAX_CHARS,
} from '@flotilla/shared/schema';
import type { Context } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { callHooks } from '../../../state/feature.ts';
import type { ListRows } from '../../../state/rows.ts';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import type { Table } from '../../../state/table.ts';
import { certificateReferences, KINDS, poolReferences } from '../../configuration/state/index.ts';
import { reviewBackend } from '../../health/state/index.ts';
import { checkListener, socketsOf } from './listeners.ts';
import { resourceKey, yieldsToConfiguration } from './reads.ts';
import { needsOf, outlineOf, relationError } from './relations.ts';
import { type Attempt, rejected, type Review, roomFor, selectClaim } from './reviewer.ts';
import type { SubmissionRow } from './tables.ts';

type Item<L extends ListName> = Config[L][number];

interface Rules<L extends ListName> {
  /** Configured items count too. */
  readonly maxCount: number;
  /** Fields that providers cannot set. */
  readonly fixed?: object;
  /** Checks the relations of a well-formed item, and appends what they depend on to `needs`. */
  readonly check: (state: ReadonlyState, item: Item<L>, needs: string[]) => Attempt<Item<L>>;
}

const RULES: { readonly [L in ListName]: Rules<L> } = {
  listeners: { maxCount: LISTENER_ADDRESSES_TOTAL_MAX_COUNT, fixed: { routes: [] }, check: checkListener },
  pools: { maxCount: POOLS_MAX_COUNT, fixed: { backends: [], discover: null }, check: checkPool },
  certificates: { maxCount: CERTIFICATES_MAX_COUNT, check: checkCertificate },
  secrets: { maxCount: SECRETS_MAX_COUNT, check: checkSecret },
};

export function reviewItem(context: Context, row: SubmissionRow, list: ListName): Review {
  const { state } = context;
  const { kind, name, claims } = row;
  const key = resourceKey(row);
  const before = state[list].get(name);
  if (before !== undefined && !state.owners.has(key)) {
    const reason = `the configuration already has a ${kind} "${name}"; rename one of them`;
    return { reasons: yieldsToConfiguration(row) ? [] : claims.map(() => reason), needs: [], changed: [] };
  }
  const needs: string[] = [];
  const { winner, reasons } = selectClaim(claims, ({ value }) => validate(state, list, { row, value }, needs));
  const after = winner?.value;
  if (winner === undefined) state.owners.delete(key);
  else state.owners.set(key, winner.owner);
  if (isSame(before, after)) return { reasons, needs, changed: [] };
  write(context, list, name, after);
  const changed = outlineOf(before) === outlineOf(after) ? [] : [key];
  if (before !== undefined && (after === undefined || socketsOf(before) !== socketsOf(after)))
    changed.push(roomFor(kind));
  return { reasons, needs, changed };
}

function validate<L extends ListName>(
  state: ReadonlyState,
  list: L,
  { row: { kind, name }, value }: { readonly row: SubmissionRow; readonly value: unknown },
  needs: string[],
): Attempt<ListRows[L]> {
  const { maxCount, fixed, check } = RULES[list];
  if (!isObject(value)) return { reason: 'must be an object' };
  const shaped = KINDS[list].validate({ ...value, ...fixed, name }, clusterLevel(state), state);
  if (!shaped.ok) return rejected(shaped.errors);
  if (!state[list].has(name) && state[list].size >= maxCount) {
    needs.push(roomFor(kind));
    return { reason: `the cluster already has ${maxCount} ${list}; remove some` };
  }
  const checked = check(state, shaped.value, needs);
  return 'reason' in checked ? checked : { value: KINDS[list].row(checked.value) };
}

function checkPool(state: ReadonlyState, pool: PoolConfig, needs: string[]): Attempt<PoolConfig> {
  const references = poolReferences(pool);
  needs.push(...needsOf(references));
  return relationError(state, { pools: [pool] }, references) ?? { value: pool };
}

function checkCertificate(state: ReadonlyState, item: CertificateConfig, needs: string[]): Attempt<CertificateConfig> {
  const references = certificateReferences(item);
  // Certificates that refer to each other could change each other's validity without end.
  if (state.submissions.has(`certificate/${item.acme?.ca ?? ''}`))
    return { reason: 'acme.ca: must be a certificate of the configuration' };
  needs.push(...needsOf(references));
  return relationError(state, { certificates: [item] }, references) ?? { value: item };
}

function checkSecret(state: ReadonlyState, secret: SecretConfig, needs: string[]): Attempt<SecretConfig> {
  let chars = secret.value.length;
  for (const [name, { value }] of state.secrets.entries()) if (name !== secret.name) chars += value.length;
  const isGrowing = secret.value.length > (state.secrets.get(secret.name)?.value.length ?? 0);
  if (!isGrowing || chars <= STORED_SECRETS_TOTAL_MAX_CHARS) return { value: secret };
  needs.push(roomFor('secret'));
  return { reason: `all secrets together can have ${STORED_SECRETS_TOTAL_MAX_CHARS} characters; remove some` };
}

function write(context: Context, list: ListName, name: string, row: ListRows[ListName] | undefined): void {
  const { state, changes } = context;
  if (list === 'certificates')
    callHooks(state, 'beforeCertificateChanges', context, name, (row ?? null) as ListRows[typeof list] | null);
  if (list === 'pools')
    callHooks(state, 'beforePoolChanges', context, name, (row ?? null) as ListRows[typeof list] | null);
  const table = state[list] as Table<unknown>;
  if (row === undefined) table.delete(name);
  else table.set(name, row);
  changes.items[list].add(name);
  changes.config = true;
  // The health check may have changed.
  if (list === 'pools') for (const id of state.endpoints.get(name) ?? []) reviewBackend(context, backendKey(name, id));
}
