/**
 * The witness file next to the database records the store's identity and the last batch known to be durable. LevelDB
 * silently drops damaged records, possibly all of them, so a store with fewer batches than its witness has lost writes.
 *
 * The file is written at initialization, after each snapshot and on close, so it is only a lower bound.
 */
import { open, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import type { ReplicaId } from '../core/types.ts';
import { RaftError } from '../driver/errors.ts';

export interface Witness {
  readonly clusterId: string;
  readonly replica: ReplicaId;
  /** Number of the last batch that was durable when this was written. */
  readonly batch: number;
}

const FILE = 'identity.json';

export async function readWitness(directory: string): Promise<Witness | null> {
  let text: string;
  try {
    text = await readFile(join(directory, FILE), 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw new RaftError('DISK', `cannot read ${FILE}: ${String(error)}`, { cause: error });
  }
  try {
    const value = JSON.parse(text) as Partial<Witness>;
    const { clusterId, replica, batch } = value;
    if (typeof clusterId === 'string' && typeof replica === 'string' && typeof batch === 'number') {
      return { clusterId, replica, batch };
    }
  } catch (error) {
    throw new RaftError('DAMAGED', `${FILE} is damaged`, { cause: error });
  }
  throw new RaftError('DAMAGED', `${FILE} is damaged`);
}

/** Replaces the file atomically and durably. */
export async function writeWitness(directory: string, witness: Witness): Promise<void> {
  const temporary = join(directory, `${FILE}.new`);
  const file = await open(temporary, 'w', 0o600);
  try {
    await file.writeFile(`${JSON.stringify(witness)}\n`);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(temporary, join(directory, FILE));
  await syncDirectory(directory);
}

export async function syncDirectory(directory: string): Promise<void> {
  const handle = await open(directory, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
