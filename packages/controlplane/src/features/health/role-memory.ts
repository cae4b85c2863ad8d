/**
 * Decides what a check means if a database server has no room for it, and so cannot report its role. If being full
 * counted like any other failure, `closeWhenDown` would cut all of the server's working connections.
 *
 * | event | the server's role becomes |
 * |---|---|
 * | it passes a check | `unchanged`; from `other` only once it is up, which is a promotion |
 * | it reports another role | `other` |
 * | it has no room, or is unreachable | what it was |
 * | it fails a check in another way, for example during a restart | `doubtful`, unless it is `other` |
 * | another server of its pool is promoted to primary or master | `doubtful`, unless it is `other` |
 */
import { checksForMaster, type FailureKind } from '@flotilla/shared';
import { DROPPED_CODES, NO_SERVER, OTHER_ROLE, SERVER_BUSY, SERVER_FULL } from './attempt.ts';
import type { ProbeTarget } from './target.ts';

export interface RoleMemory {
  readonly target: ProbeTarget;
  readonly opinion: { readonly ok: boolean } | null;
  role: 'unchanged' | 'doubtful' | 'other';
}

/** Other checks may stand in for a role that this file cannot track, so a dropped connection must close the open ones. */
const DATABASE_PROTOCOLS = new Set(['redis', 'postgresql', 'mysql']);

/** A full Redis server with TLS drops the connection before the handshake. So does a port forwarder without a server. */
function hasNoRoom({ target }: RoleMemory, code?: string): boolean {
  if (code === SERVER_FULL || code === NO_SERVER) return true;
  return DROPPED_CODES.has(code) && DATABASE_PROTOCOLS.has(target.health.protocol);
}

/** Classifies a result. A full server is `busy` even if it counts as up. */
export function failureKind(server: RoleMemory, ok: boolean, code?: string): FailureKind | undefined {
  if (code === OTHER_ROLE) return 'other-role';
  if (code === SERVER_BUSY) return server.role === 'other' ? 'other-role' : 'busy';
  if (!hasNoRoom(server, code)) return ok ? undefined : 'dead';
  // Closing the connections of a server whose role is in doubt also makes room for the check that settles it.
  return server.target.health.role === undefined || server.role === 'unchanged' ? 'busy' : 'other-role';
}

/** Records the result of a check that has reached the server, once `opinion` includes it. `pool` includes that server. */
export function rememberRole(server: RoleMemory, pool: Iterable<RoleMemory>, ok: boolean, code?: string): void {
  if (hasNoRoom(server, code)) return;
  if (code === OTHER_ROLE) server.role = 'other';
  else if (!ok) doubt(server);
  else if (server.role !== 'other') server.role = 'unchanged';
  // A replica that restarts can claim to be the master for a while, which `healthyAfter` is meant to cover.
  else if (server.opinion?.ok === true) {
    if (checksForMaster(server.target.health)) for (const each of pool) doubt(each);
    server.role = 'unchanged';
  }
}

function doubt(server: RoleMemory): void {
  if (server.role === 'unchanged') server.role = 'doubtful';
}
