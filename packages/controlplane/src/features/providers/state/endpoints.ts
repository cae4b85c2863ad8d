/** Turns the endpoints that all sources report for a pool into its backends. */
import { type BackendConfig, isObject, isSame, isSocketAddress, LEVEL_OF, type StoredBackend } from '@flotilla/shared';
import { BACKENDS_MAX_COUNT, validateBackend } from '@flotilla/shared/schema';
import type { Context } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { hashHex } from '../../../state/hash.ts';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import {
  backendConfigRow,
  type BackendRow,
  discoveredId,
  type DiscoveredRow,
  markPool,
  readDiscover,
  removeBackend,
  writeBackend,
} from '../../configuration/state/index.ts';
import { reviewBackend, reviewOutages, shedsSessions } from '../../health/state/index.ts';
import { REPLACED } from './commands.ts';
import { type Attempt, rejected, type Reviewer, roomFor } from './reviewer.ts';
import type { Claim } from './tables.ts';

const STATES: ReadonlyMap<unknown, BackendConfig['state']> = new Map([
  ['ready', 'enabled'],
  ['terminating', 'draining'],
]);
const FULL = `the cluster already has ${BACKENDS_MAX_COUNT} backends, so some endpoints are left out; remove some`;

interface WantedBackend {
  readonly config: BackendConfig;
  /** True if a source has seen that the endpoint is being stopped. */
  readonly isExiting: boolean;
}

export const reviewEndpoints: Reviewer = (context, { name, claims }) => {
  const { state } = context;
  const wanted = new Map<string, WantedBackend>();
  const obstacle = poolObstacle(state, name);
  const reasons = claims.map((claim) => obstacle ?? claim.error ?? collect(state, claim, wanted));
  const before = state.endpoints.get(name) ?? [];
  const configured = new Set(state.pools.get(name)?.backends);
  for (const id of configured) wanted.delete(id);
  const removed = before.filter((id) => !wanted.has(id));
  for (const id of removed) release(context, backendKey(name, id), configured.has(id));
  const ids = [...wanted.keys()]
    .sort(byCodeUnit)
    .filter((id) => writeEndpoint(context, name, wanted.get(id) as WantedBackend));
  if (ids.length === 0) state.endpoints.delete(name);
  else state.endpoints.set(name, ids);
  if (!isSame(before, ids)) markPool(context, name);
  reviewOutages(context, name);
  const isFull = ids.length < wanted.size;
  return {
    reasons: isFull ? reasons.map((reason) => reason ?? FULL) : reasons,
    needs: [`pool/${name}`, ...(isFull ? [roomFor('endpoints')] : [])],
    changed: ids.length < before.length ? [roomFor('endpoints')] : [],
  };
};

function poolObstacle(state: ReadonlyState, name: string): string | null {
  const pool = state.pools.get(name);
  if (pool === undefined) return `there is no pool "${name}"`;
  return readDiscover(pool) === null ? null : `pool "${name}" discovers its backends by DNS; remove its discover`;
}

/** Adds the valid endpoints of a claim to `wanted`, and returns why the first invalid one is left out. */
function collect(
  state: ReadonlyState,
  { value, fingerprint }: Claim,
  wanted: Map<string, WantedBackend>,
): string | null {
  if (!Array.isArray(value)) return 'must be a list';
  const reportsExits = fingerprint !== REPLACED && clusterLevel(state) >= LEVEL_OF.terminatingBackends;
  let reason: string | null = null;
  for (const [at, endpoint] of value.entries()) {
    const result = toBackend(endpoint, clusterLevel(state));
    if ('reason' in result) {
      reason ??= `endpoint ${at} is left out: ${result.reason}`;
      continue;
    }
    const other = wanted.get(result.value.id);
    wanted.set(result.value.id, {
      // Terminating wins, because the other nodes may not have seen the stop signal yet.
      config: other?.config.state === 'draining' ? other.config : result.value,
      isExiting: other?.isExiting === true || (reportsExits && result.value.state === 'draining'),
    });
  }
  return reason;
}

function toBackend(endpoint: unknown, level: number): Attempt<BackendConfig> {
  if (!isObject(endpoint)) return { reason: 'must be an object' };
  const { address } = endpoint;
  const state = STATES.get(endpoint['state']);
  if (state === undefined) return { reason: 'state: must be ready or terminating' };
  // Below level 6, validation rejects sockets with a stored message that must not change.
  if (level >= LEVEL_OF.unixSockets && typeof address === 'string' && isSocketAddress(address))
    return { reason: 'address: must not be a Unix socket' };
  const id = typeof address === 'string' ? (discoveredId(address) ?? `host-${hashHex(address)}`) : 'invalid';
  const validated = validateBackend({ ...endpoint, id, state }, level);
  return validated.ok ? validated : rejected(validated.errors);
}

/** If the configuration now has a backend with the same ID, that one keeps the slot and the verdict. */
function release(context: Context, key: string, isConfigured: boolean): void {
  if (!isConfigured) return removeBackend(context, key);
  const { discovered: _discovered, ...row } = context.state.backends.get(key) as BackendRow;
  context.state.backends.set(key, row);
}

/** Keeps the weight and state that an operator has set. Returns false if there is no room for a new backend. */
function writeEndpoint(context: Context, pool: string, { config: wanted, isExiting }: WantedBackend): boolean {
  const { state } = context;
  const key = backendKey(pool, wanted.id);
  const present = state.backends.get(key);
  if (present === undefined && state.backends.size >= BACKENDS_MAX_COUNT) return false;
  const previous = present?.discovered;
  const { weight, priority } = wanted;
  const current = present?.config.state ?? 'enabled';
  const stateIfReady = previous?.stateIfReady ?? current;
  const isTerminating = wanted.state === 'draining';
  const config: StoredBackend = {
    ...backendConfigRow(wanted),
    weight: present === undefined || present.config.weight === previous?.share ? weight : present.config.weight,
    state: isTerminating ? (current === 'maintenance' ? current : 'draining') : stateIfReady,
  };
  const discovered: DiscoveredRow = {
    priority,
    weight,
    share: weight,
    ...(isTerminating && { stateIfReady }),
    ...(isExiting && { isExiting }),
  };
  if (isSame(present?.config, config) && isSame(previous, discovered)) return true;
  const wasShedding = shedsSessions(state, key);
  const needsVerdict = writeBackend(context, key, config);
  state.backends.set(key, { ...(state.backends.get(key) as BackendRow), discovered });
  if (needsVerdict) reviewBackend(context, key);
  // A delta carries weights and states. Anything else needs a snapshot of the pool.
  const isSameOtherwise = isSame({ ...present?.config, weight: config.weight, state: config.state }, config);
  if (!isSameOtherwise || wasShedding !== shedsSessions(state, key)) markPool(context, pool);
  return true;
}
