/** Checks the write of a single backend by the rules for the file of its app. */
import type { ErrorDetail, TokenScope } from '@flotilla/shared';
import type { App } from '@flotilla/shared/apps';
import { PoolSchema } from '@flotilla/shared/schema';
import { omitDefaults } from '@flotilla/shared/yaml';
import { readItem } from '../../configuration/state/index.ts';
import { outOfScope, SCOPE_LIMITS } from '../../tokens/index.ts';
import type { Holdings } from './holdings.ts';
import { scopeErrors } from './scope-file.ts';

interface BackendWrite {
  readonly pool: string;
  readonly id: string;
  readonly backend: object;
}

/** The settings of the pool count too, because they decide which ports and secrets its backends get. */
export function checkBackend(scope: TokenScope, own: Holdings, { pool, id, backend }: BackendWrite): void {
  const { state } = own;
  const { name: _name, ...settings } = omitDefaults(PoolSchema, readItem(state, 'pools', pool)) as { name: string };
  const app = { ...settings, app: state.appClaims.get(`pool/${pool}`), hosts: [], backends: [backend] } as App;
  const details = scopeErrors({ scope, own }, app, undefined).map(inRequest);
  if (details.length > 0) throw outOfScope('this exceeds the scope of the token', details);
  const count = own.namesOf('pool').reduce((sum, name) => sum + (state.pools.get(name)?.backends.length ?? 0), 0);
  if (count >= SCOPE_LIMITS.backends && state.pools.get(pool)?.backends.includes(id) !== true)
    throw outOfScope(`the apps of a token can have ${SCOPE_LIMITS.backends} backends in total`);
}

function inRequest({ path, message }: ErrorDetail): ErrorDetail {
  const [, field] = /^backends\[0\]\.(.+)/.exec(path) ?? [];
  return field === undefined ? { path: `pool.${path}`, message } : { path: field, message };
}
