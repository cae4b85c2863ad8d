/**
 * Creates a new cluster from a backup. `flotilla restore` verifies the backup and writes its state to an empty data
 * directory. A node that starts there bootstraps a single-node cluster with a new cluster ID and incarnation.
 * Configuration, history, pins, verdicts and the audit log are restored. Members and drains are not, so other nodes
 * must join.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { RaftError } from '@flotilla/raft';
import { DATA_FILES, errorText } from '@flotilla/shared';
import { type Backup, captureState, ClusterStateMachine } from '../state-machine/index.ts';
import { writeNewCluster } from './recover.ts';
import { verifyBackup } from './verify-backup.ts';

const HINT = 'The restore was interrupted; empty this directory and run flotilla restore again';
/** A file in the store with the Raft addresses of the members in the backup, one per line. */
const PREVIOUS_MEMBERS = 'previous-members';
/** An empty file in a store that began as a backup. */
const FROM_BACKUP = 'from-backup';
const EMPTY_CONF = { voters: [], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };

/** Writes a backup's state to an unused data directory. Throws if the backup fails verification. */
export function restoreInto(dataDir: string, backup: Backup): void {
  const state = verifyBackup(backup);
  const { digest, sizeBytes, slices } = captureState(state);
  const parts: Uint8Array[] = [Buffer.from(`${JSON.stringify({ index: state.meta.index, digest, sizeBytes })}\n`)];
  for (const slice of slices) parts.push(Uint8Array.from(slice));
  mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  writeFileSync(join(dataDir, DATA_FILES.restored), Buffer.concat(parts), { mode: 0o600, flush: true });
}

/** Bootstraps a single-node store from restored state. Returns false if there is no such state. Safe to interrupt. */
export async function bootstrapFromRestored(dataDir: string, nodeId: string): Promise<boolean> {
  const file = join(dataDir, DATA_FILES.restored);
  if (!existsSync(file)) return false;
  const store = join(dataDir, 'raft');
  if (!existsSync(store)) {
    const machine = await readState(file).catch((error: unknown) => {
      throw new RaftError('DISK', `${file} is incomplete: ${errorText(error)}. ${HINT}`, { cause: error });
    });
    const removed = [...machine.state.members.keys()].sort();
    const addresses = Array.from(machine.state.members.entries(), ([, { raft }]) => raft);
    const fresh = join(dataDir, 'raft.restoring');
    await writeNewCluster(fresh, machine, { nodeId, removed, term: 1, author: 'flotilla restore' });
    writeFileSync(join(fresh, PREVIOUS_MEMBERS), addresses.join('\n'), { mode: 0o600, flush: true });
    writeFileSync(join(fresh, FROM_BACKUP), '', { flush: true });
    renameSync(fresh, store);
  }
  // The store now has the state, and the file may contain secrets.
  rmSync(file);
  return true;
}

export const isRestoredStore = (dataDir: string): boolean => existsSync(join(dataDir, 'raft', FROM_BACKUP));

/**
 * If the store was restored, calls `check` with the Raft addresses of the members in the backup. This repeats at each
 * start until the check has passed, because the first start may fail before it can reach them.
 */
export async function checkPreviousMembers(
  dataDir: string,
  check: (addresses: readonly string[]) => Promise<void>,
): Promise<void> {
  const file = join(dataDir, 'raft', PREVIOUS_MEMBERS);
  if (!existsSync(file)) return;
  await check(readFileSync(file, 'utf8').split('\n'));
  rmSync(file);
}

async function readState(file: string): Promise<ClusterStateMachine> {
  const bytes = readFileSync(file);
  const end = bytes.indexOf(0x0a);
  const { index, digest, sizeBytes } = JSON.parse(bytes.toString('utf8', 0, end)) as {
    index: number;
    digest: string;
    sizeBytes: number;
  };
  const machine = new ClusterStateMachine();
  const body = Readable.from([bytes.subarray(end + 1)]);
  await machine.restore({ index, term: 1, conf: EMPTY_CONF, digest, sizeBytes }, body);
  return machine;
}
