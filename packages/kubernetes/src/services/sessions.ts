/**
 * Lets all pools of one port of a Service accept each other's cookies. A port has one pool for each path and each set
 * of annotations, and an edit replaces the pool.
 */
import type { ResourceValues } from '@flotilla/controlplane/provider';
import type { Objects, TranslatorOptions } from '../translator.ts';
import { type PoolRequest, servicePool } from './backend.ts';

type Pool = ResourceValues['pool'];

/** The limit of `affinity.scopes`. A pool that does not fit still accepts its own cookies. */
const SCOPES_MAX_COUNT = 16;

export function withSessionScopes(
  objects: Objects,
  options: TranslatorOptions,
  request: PoolRequest,
  settings: Pool,
): Pool {
  const cookiePools = options.membership?.cookiePools;
  if (settings.affinity?.type !== 'cookie') return settings;
  const shared = servicePool(objects, options, { ...request, variant: 'sessions' });
  if (!shared.ok) return settings;
  const scopes = [shared.pool.name, ...(cookiePools?.get(shared.pool.object) ?? [])].slice(0, SCOPES_MAX_COUNT);
  return { ...settings, affinity: { ...settings.affinity, scopes } };
}
