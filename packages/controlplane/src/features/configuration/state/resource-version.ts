/**
 * The version of one resource, for writes that must not depend on other resources. It is a hash of the stored rows, which
 * are the same on every node and in every release, so it needs no state and costs unconditional writes nothing. A resource
 * that returns to an earlier content, also by being deleted and created again, has its earlier version again.
 */
import { listOf } from '@flotilla/shared';
import { hashHex } from '../../../state/hash.ts';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import type { BackendSet, ResourceRef } from './commands.ts';
import { type Planned, refused, type ResourceCommand } from './plan-result.ts';
import { routesWithKey } from './route-keys.ts';

export const VERSION_PATTERN = '^[0-9a-f]{16}$';

/** Returns undefined if the resource does not exist. The log has these values, so another hash needs a feature level. */
export function resourceVersion(state: ReadonlyState, ref: ResourceRef): string | undefined {
  const content = contentOf(state, ref);
  return content === undefined ? undefined : hashHex(JSON.stringify([nameOf(ref), content]));
}

/** Returns what a PUT would replace. For a pool, that includes its configured backends. */
function contentOf(state: ReadonlyState, ref: ResourceRef): unknown {
  const { kind, name, pool = '' } = ref;
  if (kind === 'route') return routesWithKey(state, ref)[0];
  if (kind === 'settings') return state.settings.get('settings');
  if (kind === 'backend') return state.backends.get(backendKey(pool, name))?.config;
  if (kind !== 'pool') return state[listOf(kind)].get(name);
  const row = state.pools.get(name);
  return row && [row, row.backends.map((id) => state.backends.get(backendKey(name, id))?.config)];
}

/** Returns null if the command has no `ifVersion`, or if the resource has that version. */
export function versionMismatch(state: ReadonlyState, command: ResourceCommand | BackendSet): Planned | null {
  if (command.ifVersion === undefined) return null;
  const ref: ResourceRef =
    command.type === 'backend.set' ? { kind: 'backend', name: command.id, pool: command.pool } : command;
  const version = resourceVersion(state, ref);
  if (version === command.ifVersion) return null;
  return refused('VERSION_MISMATCH', `${nameOf(ref)} ${version === undefined ? 'does not exist' : 'has changed'}`);
}

export function nameOf({ kind, name, pool, listener = '' }: ResourceRef): string {
  if (kind === 'route') return `route ${listener}/${name}`;
  return `${kind} ${pool === undefined ? name : `${pool}/${name}`}`;
}
