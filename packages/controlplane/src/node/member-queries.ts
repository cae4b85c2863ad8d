/** Queries for the member list on the Raft port, which also work between replicas that reject each other's messages. */
import type { ConfState, ReplicatedLog, TcpTransport } from '@flotilla/raft';
import { formatHostPort, type HostPort } from '@flotilla/shared';
import { replicasOf } from '../host/cluster-host.ts';

/** Gets the authenticated caller and its Raft address, if it sent one. Returns true to list the caller anyway. */
type NonMemberHandler = (replica: string, raft: string | null) => boolean;

export interface MemberQueries {
  /** Queries the node at `address` for the replicas that it considers members. */
  readonly membersBy: (address: HostPort) => Promise<readonly string[]>;
  /** Sets the handler for queries from replicas of this cluster, or of none yet, that are not in the configuration. */
  readonly onNonMemberQuery: (handler: NonMemberHandler) => void;
}

export function serveMemberQueries(
  transport: TcpTransport,
  raft: ReplicatedLog,
  initialConf: ConfState,
): MemberQueries {
  const own = { replica: raft.replica, clusterId: raft.clusterId, initialConf, members: [], view: new Map() };
  let onNonMember: NonMemberHandler | null = null;
  transport.recognizeMembers((replica) => replicasOf(raft.status().conf).includes(replica));
  transport.answerFormation(({ from, clusterId, host, port }) => {
    // While the log is replayed, the transport lacks the members whose addresses are still to be applied. A member that
    // is missing from this response would conclude that it was removed, and stop serving.
    const replicas = replicasOf(raft.status().conf);
    const address = host === '' || port === 0 ? null : formatHostPort({ host, port });
    if (clusterId === raft.clusterId && !replicas.includes(from) && onNonMember?.(from, address)) replicas.push(from);
    // A joining node may have expired before it learned the cluster ID. It is listed once it has been readmitted.
    if (clusterId === '' && !replicas.includes(from)) onNonMember?.(from, address);
    return { ...own, members: [...new Set([...transport.members, ...replicas])] };
  });
  return {
    async membersBy({ host, port }) {
      const response = await transport.askFormation(host, port, own);
      return response.clusterId === raft.clusterId ? response.members : [];
    },
    onNonMemberQuery: (handler) => void (onNonMember = handler),
  };
}
