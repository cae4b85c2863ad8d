/**
 * What a stopped node has on its disk, for people: its snapshot and the entries of its log, in whichever form they were written.
 * Applies nothing and changes nothing that the node would not change itself when it starts.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { decodeConfEntry, type Entry, EntryKind, LevelStorage, RaftError, type Recovered } from '@flotilla/raft';
import { decodeCommand, readSnapshotHeader } from '../state-machine/index.ts';
import { logReadBatchCount } from '../limits.ts';
import { withoutSecrets } from './without-secrets.ts';

export interface LogRange {
  /** First and last index wanted. */
  readonly from: number;
  readonly to: number;
  /** Of these, so many of the newest. */
  readonly last: number;
}

export interface StoredEntry {
  readonly index: number;
  readonly term: number;
  /** By the leader's stamp. */
  readonly timeMs: number;
  /** That of the command; or `term` (with it a leader begins), `members` (a change of the voters), `unreadable`. */
  readonly type: string;
  /** Replica that proposed it; '' for what raft writes itself. */
  readonly origin: string;
  /** Known to this node to be committed. Others may be replaced when it starts. */
  readonly committed: boolean;
  /** The rest of the command, without secrets. */
  readonly content: Readonly<Record<string, unknown>>;
}

export interface StoredSnapshot {
  readonly index: number;
  readonly term: number;
  readonly sizeBytes: number;
  readonly digest: string;
  readonly voters: readonly string[];
  /** What its rows are written as; see state-machine/snapshot.ts. */
  readonly format: number;
  readonly timeMs: number;
  readonly revision: number;
  /** How many there are in each table. */
  readonly rows: Readonly<Record<string, number>>;
}

export interface StoredLog {
  readonly replica: string;
  readonly clusterId: string;
  readonly snapshot: StoredSnapshot | null;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Those of the range, made one after the other. */
  readonly entries: Iterable<StoredEntry>;
  /** What is damaged. The entries end before it. */
  readonly faults: readonly string[];
}

/** Throws where there is no store, or where its node runs. */
export async function readStoredLog(dataDir: string, range: LogRange): Promise<StoredLog> {
  const directory = join(dataDir, 'raft');
  // LevelDB would make a new one.
  if (!existsSync(join(directory, 'db', 'CURRENT'))) {
    const hint = 'use the dataDir of the node; it contains raft/db/CURRENT';
    throw new RaftError('DAMAGED', `${dataDir} is not the data directory of a node; ${hint}`);
  }
  const store = new LevelStorage({ directory });
  try {
    const recovered = await store.open().catch((error: unknown) => {
      if (!isHeld(error)) throw error;
      const hint = 'stop the node first, or use `flotilla audit` and `flotilla history`';
      throw new RaftError('DISK', `${dataDir} is in use by a running node; ${hint}`, { cause: error });
    });
    const { identity, entries, firstIndex, faults } = recovered;
    return {
      replica: identity?.replica ?? '',
      clusterId: identity?.clusterId ?? '',
      snapshot: faults.length === 0 ? await describeSnapshot(store, recovered) : null,
      firstIndex,
      lastIndex: entries.at(-1)?.index ?? recovered.snapshot?.index ?? 0,
      entries: entriesOf(recovered, range),
      faults,
    };
  } finally {
    await store.close();
  }
}

/** LevelDB's own error stands two causes deep. */
function isHeld(error: unknown): boolean {
  const { cause } = error as { readonly cause?: { readonly cause?: { readonly code?: string } } };
  return cause?.cause?.code === 'LEVEL_LOCKED';
}

async function describeSnapshot(store: LevelStorage, { snapshot }: Recovered): Promise<StoredSnapshot | null> {
  if (snapshot === null) return null;
  const { index, term, sizeBytes, digest, conf } = snapshot;
  for await (const chunk of store.readSnapshot(snapshot)) {
    const { format, meta, tables, pins = 0 } = readSnapshotHeader(chunk);
    const rows = Object.fromEntries([...tables, ...(pins === 0 ? [] : [['pins', pins] as const])]);
    const { logTimeMs: timeMs, revision } = meta;
    return { index, term, sizeBytes, digest, voters: conf.voters, format, timeMs, revision, rows };
  }
  throw new RaftError('DAMAGED', `the snapshot of ${index} is empty`);
}

function* entriesOf({ entries, firstIndex, hard }: Recovered, range: LogRange): Generator<StoredEntry> {
  const end = Math.min(entries.length, range.to - firstIndex + 1);
  const start = Math.max(0, range.from - firstIndex, end - range.last);
  for (let at = start; at < end; at += logReadBatchCount) {
    for (const entry of entries.slice(at, Math.min(at + logReadBatchCount, end))) {
      const { index, term, stampMs: timeMs, origin } = entry;
      const { type, ...content } = contentOf(entry);
      yield { index, term, timeMs, type: String(type), origin, committed: index <= hard.commit, content };
    }
  }
}

function contentOf({ kind, data }: Entry): Readonly<Record<string, unknown>> {
  const unreadable = (reason: string) => ({ type: 'unreadable', reason, sizeBytes: data.length });
  if (kind === EntryKind.noop) return { type: 'term' };
  if (kind === EntryKind.conf) {
    const { voters, learners } = decodeConfEntry(data)?.conf ?? {};
    return voters === undefined
      ? unreadable('a membership change of another version')
      : { type: 'members', voters, learners };
  }
  const decoded = decodeCommand(data);
  if (!decoded.ok) return unreadable(decoded.message);
  const { v: _version, ...command } = withoutSecrets(decoded.command);
  return command;
}
