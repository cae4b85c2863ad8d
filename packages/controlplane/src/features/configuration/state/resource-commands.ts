/**
 * Plans put, merge-patch and delete commands for a single resource. The whole document is validated if other resources
 * may be affected.
 */
import {
  type BackendConfig,
  type Config,
  effectivePosition,
  type ErrorDetail,
  isSocketAddress,
  LEVEL_OF,
  type ListedKind,
  listOf,
  type StoredListener,
} from '@flotilla/shared';
import {
  BACKENDS_MAX_COUNT,
  compact,
  dnsProviderErrors,
  ID_PATTERN,
  mergePatch,
  type RouteConfig,
  RouteSchema,
  SettingsSchema,
  validateBackend,
  validateItem,
  validateRelations,
  validateSettings,
  webhookErrors,
  withPreviousDefaults,
} from '@flotilla/shared/schema';
import { callHooks } from '../../../state/feature.ts';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import type { ResourceRef } from './commands.ts';
import { emptyPlan, planDocument, planItem } from './config-plan.ts';
import { keepReservations } from './assignments.ts';
import { isDiscovered } from './found-backends.ts';
import { isUnused, validateInIsolation } from './item-relations.ts';
import { isListKnownAt, KINDS, rowsOf } from './kinds.ts';
import { providedRoutesPosition } from './merged-routes.ts';
import { invalid, type Planned, refused, type ResourceCommand } from './plan-result.ts';
import { poolWithDefaults } from './pool-defaults.ts';
import { DEFAULT_SETTINGS, readBackend, readConfig, readItem, readSettings } from './reads.ts';
import { nameOf } from './resource-version.ts';
import { ambiguousKey, keyOfRoute, routesWithKey } from './route-keys.ts';
import { planChangedRoutes, planRoutes } from './route-plan.ts';
import { backendConfigRow } from './stored.ts';
import { planSummary } from './summary.ts';

const ID = new RegExp(ID_PATTERN, 'u');

export function planResource(state: ReadonlyState, command: ResourceCommand, level: number): Planned {
  const { kind, name } = command;
  if (kind === 'settings') return planSettings(state, command, level);
  if (kind === 'route') return planRoute(state, command, level);
  if (!ID.test(name)) return refused('BAD_REQUEST', `"${name}" is not a name: ${ID_PATTERN}`);
  if (kind === 'backend') return planBackend(state, command, level);
  const list = listOf(kind);
  // Only the API's preview gets here, and reports the missing feature level. In the log, decoding rejects the command.
  if (!isListKnownAt(list, level)) return invalid(`${kind} ${name}`, [{ path: list, message: 'are not supported' }]);
  return command.type === 'resource.delete'
    ? planDelete(state, { kind, name }, level)
    : planNamed(state, { ...command, kind }, level);
}

/** True if a create-only put targets a resource that already exists. */
function alreadyExists(command: ResourceCommand, present: unknown): boolean {
  return command.type === 'resource.put' && command.ifAbsent === true && present !== undefined;
}

/** Returns the unvalidated value that a put or patch requests, with the name filled in if it was omitted. */
function requestedValue(command: ResourceCommand, present: unknown, idField: string | null): unknown {
  if (command.type === 'resource.delete') return undefined;
  const value = command.type === 'resource.patch' ? mergePatch(present, command.patch) : command.value;
  if (idField === null || typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.hasOwn(value, idField) ? value : { [idField]: command.name, ...value };
}

function planNamed(
  state: ReadonlyState,
  command: Exclude<ResourceCommand, { type: 'resource.delete' }> & { readonly kind: ListedKind },
  level: number,
): Planned {
  const { kind, name } = command;
  const target = `${kind} ${name}`;
  const list = listOf(kind);
  // Read at the cluster's feature level, so that the patched value has no field that older versions would reject.
  const present = readItem(state, list, name, level);
  if (command.type === 'resource.patch' && present === undefined) return refused('NOT_FOUND', `there is no ${target}`);
  if (alreadyExists(command, present)) return refused('ALREADY_EXISTS', `${target} already exists`);
  // Only the state machine sees the result of a patch, so it adds the defaults that the proposer adds to other writes.
  const value =
    kind === 'pool' && command.type === 'resource.patch' && level >= LEVEL_OF.poolDefaults
      ? poolWithDefaults(state, name, requestedValue(command, withPreviousDefaults(present, level), 'name'), level)
      : requestedValue(command, present, 'name');
  const ofRoutes = kind === 'listener' ? planChangedRoutes(state, name, value, level) : null;
  if (ofRoutes !== null) return ofRoutes;
  const validated = KINDS[list].validate(value, level, state);
  if (!validated.ok) return invalid(target, validated.errors);
  if (validated.value.name !== name) return invalid(target, [renamed('name', name)]);
  const listeners = kind === 'listener' ? [validated.value as Config['listeners'][number]] : [];
  const item = keepReservations(state, { listeners, certificates: [] }).listeners[0] ?? validated.value;
  const created = present === undefined;
  const isolated = validateInIsolation(state, { list, item, level });
  if (isolated !== null) {
    if (isolated.errors.length > 0) return invalid(target, isolated.errors);
    const plan = planItem(state, list, { name, item });
    return { ok: true, plan, target, summary: planSummary(state, plan), warnings: isolated.warnings, created };
  }
  const config = readConfig(state);
  const items: readonly { readonly name: string }[] = config[list];
  const found = items.findIndex((item) => item.name === name);
  const at = found === -1 ? items.length : found;
  const next: Config = { ...config, [list]: [...items.slice(0, at), item, ...items.slice(at + 1)] };
  const related = validateRelations(next, level);
  const prefix = `${list}[${at}].`;
  const local = (errors: readonly ErrorDetail[]) =>
    errors.map((detail) =>
      detail.path.startsWith(prefix) ? { ...detail, path: detail.path.slice(prefix.length) } : detail,
    );
  if (!related.ok) return invalid(target, local(related.errors));
  const plan = level >= LEVEL_OF.itemPlans ? planItem(state, list, { name, item }) : planDocument(state, next);
  const warnings = local(related.warnings.filter((detail) => detail.path.startsWith(prefix)));
  return { ok: true, plan, target, summary: planSummary(state, plan), warnings, created };
}

function planRoute(state: ReadonlyState, command: ResourceCommand, level: number): Planned {
  const { name, listener = '', before } = command;
  const target = nameOf(command);
  const row = rowsOf(state, 'listeners').get(listener);
  if (row === undefined) return refused('NOT_FOUND', `there is no listener ${listener}`);
  const [present, second] = routesWithKey(state, command);
  if (second !== undefined) return refused('CONFLICT', ambiguousKey(state, command));
  if (command.type !== 'resource.put' && present === undefined) return refused('NOT_FOUND', `there is no ${target}`);
  if (alreadyExists(command, present)) return refused('ALREADY_EXISTS', `${target} already exists`);
  const position = present === undefined ? providedRoutesPosition(row.routes) : row.routes.indexOf(present);
  const others = row.routes.toSpliced(position, present === undefined ? 0 : 1);
  const planWith = (routes: StoredListener['routes'], verb: string, at = -1): Planned => {
    const whole = { v: 1, type: 'resource.put', kind: 'listener', name: listener, value: { ...row, routes } } as const;
    const planned = planRoutes(state, row, routes, level) ?? planNamed(state, whole, level);
    if (planned.ok) return Object.assign(planned, { target, summary: `${target} ${verb}`, created: verb === 'added' });
    return invalid(
      target,
      planned.details.map((error) => ({ ...error, path: error.path.replace(`routes[${at}].`, '') })),
    );
  };
  if (command.type === 'resource.delete') return planWith(others, 'removed');
  const shaped = (idField: string | null) =>
    validateItem<RouteConfig>(RouteSchema, level, requestedValue(command, present, idField));
  const given = shaped(null);
  // The host is in the path, so it is easily left out, and the route would then take the requests of all later hosts.
  const mayBeHost = present === undefined ? name.includes('.') : present.name === undefined;
  if (given.ok && keyOfRoute(given.value) === null && mayBeHost)
    return invalid(target, [{ path: 'match', message: `lacks ${name}; to match all hosts, give the route a name` }]);
  const validated = given.ok && keyOfRoute(given.value) !== name ? shaped('name') : given;
  if (!validated.ok) return invalid(target, validated.errors);
  if (keyOfRoute(validated.value) !== name) return invalid(target, [renamed('name', name)]);
  const isPlaced = present === undefined && before === undefined && level >= LEVEL_OF.routePlacement;
  const chosen = isPlaced ? effectivePosition(others, validated.value) : position;
  const at = before === undefined ? chosen : others.findIndex((route) => keyOfRoute(route) === before);
  if (at === -1) return refused('NOT_FOUND', `listener ${listener} has no other route ${before}`);
  const routes = others.toSpliced(at, 0, compact(RouteSchema, validated.value));
  return planWith(routes, present === undefined ? 'added' : 'changed', at);
}

function renamed(field: string, name: string): ErrorDetail {
  return { path: field, message: `must be "${name}", the name that it is addressed by, or be left out` };
}

function planDelete(
  state: ReadonlyState,
  { kind, name }: { readonly kind: ListedKind; readonly name: string },
  level: number,
): Planned {
  const target = `${kind} ${name}`;
  const list = listOf(kind);
  if (readItem(state, list, name, level) === undefined) return refused('NOT_FOUND', `there is no ${target}`);
  if (isUnused(state, list, name, level)) {
    const plan = planItem(state, list, { name, item: null });
    return { ok: true, plan, target, summary: planSummary(state, plan), warnings: [] };
  }
  const config = readConfig(state);
  const items: readonly { readonly name: string }[] = config[list];
  const next: Config = { ...config, [list]: items.filter((item) => item.name !== name) };
  const related = validateRelations(next, level);
  if (!related.ok) return refused('CONFLICT', `${target} is in use`, related.errors);
  const plan = planDocument(state, next);
  return { ok: true, plan, target, summary: planSummary(state, plan), warnings: related.warnings };
}

/**
 * No resource refers to a backend, so it is validated in isolation. This keeps adding thousands of backends one at a
 * time cheap.
 */
function planBackend(state: ReadonlyState, command: ResourceCommand & ResourceRef, level: number): Planned {
  const { name, pool = '' } = command;
  const target = `backend ${pool}/${name}`;
  const poolRow = state.pools.get(pool);
  if (poolRow === undefined) return refused('NOT_FOUND', `there is no pool ${pool}`);
  const present = readBackend(state, pool, name, level);
  const key = backendKey(pool, name);
  if (isDiscovered(state, key) && !alreadyExists(command, present))
    return refused('CONFLICT', `${target} is discovered by DNS: only its weight and state can be changed`);
  const plan = emptyPlan();
  if (command.type === 'resource.delete') {
    if (present === undefined) return refused('NOT_FOUND', `there is no ${target}`);
    plan.backends[key] = null;
    plan.pools[pool] = { ...poolRow, backends: poolRow.backends.filter((id) => id !== name) };
    return { ok: true, plan, target, summary: `${target} removed`, warnings: [] };
  }
  if (command.type === 'resource.patch' && present === undefined) return refused('NOT_FOUND', `there is no ${target}`);
  if (alreadyExists(command, present)) return refused('ALREADY_EXISTS', `${target} already exists`);
  const validated = validateBackend(requestedValue(command, present, 'id'), level);
  if (!validated.ok) return invalid(target, validated.errors);
  if (validated.value.id !== name) return invalid(target, [renamed('id', name)]);
  const conflicts = socketConflicts(state, pool, validated.value, level);
  if (conflicts.length > 0) return invalid(target, conflicts);
  if (
    present === undefined &&
    state.backends.size >= BACKENDS_MAX_COUNT &&
    configuredCount(state) >= BACKENDS_MAX_COUNT
  ) {
    return refused('CONFLICT', `there are ${BACKENDS_MAX_COUNT} backends, which is the most`);
  }
  const row = backendConfigRow(validated.value);
  if (JSON.stringify(state.backends.get(key)?.config) !== JSON.stringify(row)) plan.backends[key] = row;
  if (present === undefined) plan.pools[pool] = { ...poolRow, backends: [...poolRow.backends, name] };
  const created = present === undefined;
  const summary = `${target} ${created ? 'added' : 'changed'}`;
  return { ok: true, plan, target, summary, warnings: [], created };
}

/** Returns the uses of the pool that rule out the backend, if it is a Unix socket. */
function socketConflicts(state: ReadonlyState, pool: string, backend: BackendConfig, level: number): ErrorDetail[] {
  if (!isSocketAddress(backend.address)) return [];
  const config = readConfig(state);
  const at = config.pools.findIndex(({ name }) => name === pool);
  const pools = config.pools.map((item) => (item.name === pool ? { ...item, backends: [backend] } : item));
  const related = validateRelations({ ...config, pools }, level);
  const errors = related.ok ? [] : related.errors.filter(({ path }) => path === `pools[${at}].backends[0].address`);
  return errors.map(({ message }) => ({ path: 'address', message }));
}

function configuredCount(state: ReadonlyState): number {
  const discovered = [...state.pools.keys()].flatMap((pool) => callHooks(state, 'discoveredIds', state, pool));
  return discovered.reduce((sum, ids) => sum - (ids?.length ?? 0), state.backends.size);
}

function planSettings(state: ReadonlyState, command: ResourceCommand, level: number): Planned {
  if (command.type === 'resource.delete') return refused('BAD_REQUEST', 'settings cannot be deleted');
  const validated = validateSettings(requestedValue(command, readSettings(state, level), null), level);
  if (!validated.ok) return invalid('settings', validated.errors);
  const hasSecret = (name: string): boolean => readItem(state, 'secrets', name) !== undefined;
  const errors = [
    ...webhookErrors(validated.value.notify ?? [], hasSecret),
    ...dnsProviderErrors(validated.value, hasSecret),
  ];
  if (errors.length > 0) return invalid('settings', errors);
  const plan = emptyPlan();
  const row = compact(SettingsSchema, validated.value);
  if (JSON.stringify(row) !== JSON.stringify(state.settings.get('settings') ?? DEFAULT_SETTINGS)) plan.settings = row;
  return { ok: true, plan, target: 'settings', summary: 'settings changed', warnings: [], created: false };
}
