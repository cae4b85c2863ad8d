/**
 * The error for a store whose contents cannot be this node's log. The node keeps serving traffic from its last known
 * state.
 */
import type { Index } from '@flotilla/raft';
import type { Head } from './records.ts';

const MESSAGES = {
  EMPTY:
    'it holds no log, but this node has the state of a cluster. Check the prefix or table; to start a new log from the state of this node, stop it and run: flotilla recover',
  OTHER_CLUSTER: 'it holds the log of another cluster. Check the prefix or table',
  OTHER_NAME: 'it holds the log of a cluster with another name. Check the prefix or table, and FLOTILLA_CLUSTER_NAME',
  OTHER_SECRET:
    'it holds the log of a cluster with another secret. Check FLOTILLA_CLUSTER_SECRET, or give this cluster its own name or prefix',
  OTHER_HISTORY:
    'it holds an older log than this node, as after a restore of the database. To accept it, stop this node, move its data directory away and start it again',
  GAP: 'the log has a gap and no snapshot to close it, as in a backup that was taken during a write. This node has everything before the gap. To continue from there, stop it, run flotilla recover, and start it with an empty prefix or table',
  UNREADABLE: 'its contents cannot be read',
} as const;

export class WrongStore extends Error {
  constructor(code: keyof typeof MESSAGES, detail = '') {
    super(detail === '' ? MESSAGES[code] : `${MESSAGES[code]}: ${detail}`);
    this.name = 'WrongStore';
  }
}

/** Throws unless the batch belongs to this node's cluster and reaches at least index `known`. */
export function checkHead(
  head: Head,
  { clusterId, clusterName }: { readonly clusterId: string; readonly clusterName: string },
  known: Index,
): void {
  if (head.cluster !== clusterId) throw new WrongStore('OTHER_CLUSTER');
  if (head.name !== clusterName) throw new WrongStore('OTHER_NAME');
  if (head.last < known) throw new WrongStore('OTHER_HISTORY');
}
