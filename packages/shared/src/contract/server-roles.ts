/** What a health check requires of a server's role, as far as its configuration shows. */
import { checksForMaster } from './backend-grade.ts';
import type { HealthSpec } from './snapshot.ts';

export type PatroniRole = 'primary' | 'standby-leader' | 'sync-replica' | 'quorum-replica' | 'async-replica';

const PRIMARY: readonly PatroniRole[] = ['primary'];
const STANDBY_LEADER: readonly PatroniRole[] = ['standby-leader'];
const SYNC: readonly PatroniRole[] = ['sync-replica'];
const ASYNC: readonly PatroniRole[] = ['async-replica'];
const QUORUM: readonly PatroniRole[] = ['quorum-replica'];
const LEADER: readonly PatroniRole[] = [...PRIMARY, ...STANDBY_LEADER];

/** The endpoints of Patroni that select servers by role. `/` equals `/primary`, but any web server has that path. */
const PATRONI_ENDPOINTS: ReadonlyMap<string, readonly PatroniRole[]> = new Map([
  ['/primary', PRIMARY],
  ['/master', PRIMARY],
  ['/read-write', PRIMARY],
  ['/leader', LEADER],
  ['/standby-leader', STANDBY_LEADER],
  ['/standby_leader', STANDBY_LEADER],
  ['/replica', [...SYNC, ...QUORUM, ...ASYNC]],
  ['/sync', SYNC],
  ['/synchronous', SYNC],
  ['/async', ASYNC],
  ['/asynchronous', ASYNC],
  ['/quorum', QUORUM],
  ['/read-only-sync', [...LEADER, ...SYNC]],
  ['/read-only-synchronous', [...LEADER, ...SYNC]],
  ['/read-only-quorum', [...LEADER, ...QUORUM]],
]);

/** Returns the roles that pass a check if its server is Patroni, or undefined if the check selects no role there. */
export function patroniRoles({ protocol, path }: Pick<HealthSpec, 'protocol' | 'path'>) {
  return protocol === 'http' ? PATRONI_ENDPOINTS.get(path.replace(/\/?(\?.*)?$/, '')) : undefined;
}

/**
 * True if a check looks for the one server that leads, so that the other servers fail it however sound they are. False
 * proves nothing, because any check may test a role. The state machine must use `checksForMaster`, which is frozen.
 */
export function onlyOnePasses(health: Pick<HealthSpec, 'protocol' | 'path' | 'role' | 'steps'>): boolean {
  const isLeading = (role: PatroniRole): boolean => role === 'primary' || role === 'standby-leader';
  return checksForMaster(health) || patroniRoles(health)?.every(isLeading) === true;
}
