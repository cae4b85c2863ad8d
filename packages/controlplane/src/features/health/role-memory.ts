/**
 * Decides whether a server that is too full to report its role can be assumed to have the one that it had. If being
 * full counted as a failure, `closeWhenDown` would cut all of its working connections.
 *
 * | event | the server's role becomes |
 * |---|---|
 * | it passes a check | `unchanged` |
 * | it reports another role | `other` |
 * | it is full or unreachable | what it was |
 * | it fails a check in another way, for example during a restart | `doubtful`, unless it is `other` |
 * | another server of its pool is promoted to primary or master | `doubtful`, unless it is `other` |
 */
import { checksForMaster } from '@flotilla/shared';
import { OTHER_ROLE, SERVER_FULL } from './attempt.ts';
import type { ProbeTarget } from './target.ts';

export interface RoleMemory {
  readonly target: ProbeTarget;
  role: 'unchanged' | 'doubtful' | 'other';
}

/** Records the result of a check that has reached the server. `pool` includes that server. */
export function rememberRole(server: RoleMemory, pool: Iterable<RoleMemory>, ok: boolean, code?: string): void {
  if (code === SERVER_FULL) return;
  if (code === OTHER_ROLE) server.role = 'other';
  else if (!ok) doubt(server);
  else {
    if (server.role === 'other' && checksForMaster(server.target.health)) for (const each of pool) doubt(each);
    server.role = 'unchanged';
  }
}

function doubt(server: RoleMemory): void {
  if (server.role === 'unchanged') server.role = 'doubtful';
}
