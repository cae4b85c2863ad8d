/** Explains why a node knows no leader. An election ends by itself, whereas a lost majority needs an operator. */
import type { RaftStatus } from '@flotilla/raft';
import { ERROR_CODES, FlotillaError } from '@flotilla/shared';
import { type ClusterHost, nameOf } from './cluster-host.ts';

/** The code is NO_LEADER even without a majority, because released clients expect it from these routes. */
export function noLeaderError(host: ClusterHost): FlotillaError {
  if (host.isRemoved) return host.removedError('NO_LEADER');
  const status = host.status();
  const { store } = status;
  if (store?.fault)
    return new FlotillaError('NO_LEADER', `there is no leader, because ${store.name} cannot be used: ${store.fault}`, {
      hint: 'Repair the database or the connection to it, then try again.',
    });
  // A cluster whose log is in a database needs no majority of its own nodes.
  const missing = store === undefined ? missingMajority(status, host.raft.replica) : [];
  if (missing.length === 0) return new FlotillaError('NO_LEADER', 'there is currently no leader');
  const message = `there is no majority, and therefore no leader: ${host.nodeId} cannot reach ${missing.join(', ')}`;
  return new FlotillaError('NO_LEADER', message, { hint: ERROR_CODES.NO_QUORUM.hint });
}

/** Returns the names of the disconnected voters, or none if the connected ones can elect a leader. */
function missingMajority({ conf, linked }: RaftStatus, self: string): string[] {
  const missing = [conf.voters, conf.votersOutgoing].flatMap((voters) => {
    const disconnected = voters.filter((voter) => voter !== self && !linked.includes(voter));
    return disconnected.length >= voters.length / 2 ? disconnected.map(nameOf) : [];
  });
  return [...new Set(missing)].sort();
}
