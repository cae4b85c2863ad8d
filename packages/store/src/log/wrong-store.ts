/** What is in the store cannot be the log of this node. Traffic goes on with what the node last knew. */
const WORDS = {
  EMPTY:
    'it holds no log here, but this node has the state of a cluster. Check the prefix or table; to start anew from the state of this node, stop it and run: flotilla recover',
  OTHER_CLUSTER: 'it holds the log of another cluster here. Check the prefix or table',
  OTHER_NAME:
    'it holds the log of a cluster with another name here. Check the prefix or table, and FLOTILLA_CLUSTER_NAME',
  OTHER_SECRET:
    'it holds the log of a cluster with another secret here. Check FLOTILLA_CLUSTER_SECRET, or give this cluster its own name or prefix',
  OTHER_HISTORY:
    'it holds an older log than this node, as after a restore of the database. To accept it, stop this node, move its data directory away and start it again',
  GAP: 'the log has a gap and no snapshot to close it, as in a backup that was taken during a write. This node has everything before the gap. To continue from there, stop it, run flotilla recover, and start it with an empty prefix or table',
  UNREADABLE: 'what it holds cannot be read',
} as const;

export class WrongStore extends Error {
  constructor(code: keyof typeof WORDS, detail = '') {
    super(detail === '' ? WORDS[code] : `${WORDS[code]}: ${detail}`);
    this.name = 'WrongStore';
  }
}
