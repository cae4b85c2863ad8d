/** The kinds of recording: the clusters that a release runs, and how it stops them. */
import type { Release } from '../../harness/released-code.ts';
import { DynamoTable } from './dynamodb-table.ts';
import { EtcdKeys } from './etcd-keys.ts';

/** A node that opens a recording uses these ports. They are below those that other tests get. */
export const PORTS = { backends: [1_501, 1_502], raft: [1_503, 1_505, 1_506], dns: 1_504, dead: 9 };

/** A node saves a snapshot after this number of entries. No recording reaches `NEVER`. */
export const SNAPSHOT_EVERY_COUNT = 200;
export const NEVER = 20_000;

export interface Kind {
  readonly name: string;
  /** The lowest feature level of a release with such a recording. */
  readonly sinceLevel: number;
  /** The number of entries between the snapshots of each node. */
  readonly snapshotEvery: readonly number[];
  readonly signal: 'SIGTERM' | 'SIGKILL';
  /** Starts the empty database that holds the log, unless the log is built in. */
  readonly createDatabase?: () => Promise<DynamoTable | EtcdKeys>;
}

const STOPPED_NODE = { snapshotEvery: [SNAPSHOT_EVERY_COUNT], signal: 'SIGTERM' } as const;

export const BUILT_IN: Kind = { name: 'built-in', sinceLevel: 1, ...STOPPED_NODE };

const KINDS: readonly Kind[] = [
  BUILT_IN,
  { name: 'dynamodb', sinceLevel: 4, ...STOPPED_NODE, createDatabase: () => DynamoTable.create() },
  { name: 'etcd', sinceLevel: 4, ...STOPPED_NODE, createDatabase: () => EtcdKeys.create() },
  // Without a snapshot, the log begins at feature level 1.
  { name: 'killed', sinceLevel: 1, snapshotEvery: [NEVER], signal: 'SIGKILL' },
  // One node replays entries whose results another has in its snapshot.
  { name: 'three-nodes', sinceLevel: 10, snapshotEvery: [SNAPSHOT_EVERY_COUNT, 70, NEVER], signal: 'SIGKILL' },
];

export const kindsOf = ({ level }: Release): Kind[] => KINDS.filter(({ sinceLevel }) => level >= sinceLevel);

export const idsOf = ({ snapshotEvery }: Kind): string[] => snapshotEvery.map((_, at) => `n${at + 1}`);

/** Returns the environment that gives a node its recorded address, at which the other members expect it. */
export function networkOf(id: string, kind: Kind): Record<string, string> {
  const addresses = new Map(idsOf(kind).map((each, at) => [each, `127.0.0.1:${PORTS.raft[at]}`]));
  const peers = [...addresses].map((pair) => pair.join('=')).join();
  return { FLOTILLA_RAFT_LISTEN: addresses.get(id)!, FLOTILLA_PEERS: peers };
}
