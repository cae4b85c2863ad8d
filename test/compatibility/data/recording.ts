/**
 * A recording is what a release left on disk, and what its API reported about it. It is stored as an archive that
 * `tar --zstd -tf FILE` lists:
 *
 *   n1/ …            the data directory of each node. The last node is drained
 *   n1.key …         their encryption keys
 *   backup.json      a backup with secrets, if the log is built in
 *   dynamodb.json    the items of the table, if the log is in DynamoDB
 *   etcd.json        the keys and values, if the log is in etcd
 *   reported.json    see `Reported`
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import type { ApiCall } from '../../harness/api.ts';
import type { Release } from '../../harness/released-code.ts';
import type { StoredState } from '../../harness/stored-state.ts';
import type { Kind } from './kinds.ts';

export interface Reported {
  /** The time at which the nodes were stopped. */
  readonly timeMs: number;
  readonly state: StoredState;
  /** See `readLists`. */
  readonly lists: Readonly<Record<string, unknown>>;
}

const COMPRESSION = { params: { [constants.ZSTD_c_compressionLevel]: 19 } };
const TAR_MAX_BYTES = 2 ** 28;
/** The routes that report stored data which `readStoredState` does not cover. */
const LISTS = [
  ...'acme/certificates applied-commit apps blocks config/inputs deployments discoveries'.split(' '),
  ...'guards leases providers sites tokens'.split(' '),
];

const fileOf = ({ version }: Release, { name }: Kind): string =>
  join(import.meta.dirname, `${version}-${name}.tar.zst`);

/** Archives the named entries of a directory, and returns the path of the archive. */
export function saveRecording(release: Release, kind: Kind, directory: string, names: readonly string[]): string {
  const args = ['-c', '--owner=0', '--group=0', '--numeric-owner', '-C', directory, ...names];
  const file = fileOf(release, kind);
  writeFileSync(file, zstdCompressSync(execFileSync('tar', args, { maxBuffer: TAR_MAX_BYTES }), COMPRESSION));
  return file;
}

export function extractRecording(release: Release, kind: Kind, directory: string): Reported {
  const input = zstdDecompressSync(readFileSync(fileOf(release, kind)));
  execFileSync('tar', ['-x', '-f', '-', '--no-same-owner', '--touch', '-C', directory], { input });
  return JSON.parse(readFileSync(join(directory, 'reported.json'), 'utf8')) as Reported;
}

/** Returns the responses of the routes that the node has, by route. */
export async function readLists(call: ApiCall): Promise<Record<string, unknown>> {
  const lists: Record<string, unknown> = {};
  for (const name of LISTS) {
    const { status, body } = await call('GET', `/v1/${name}`);
    if (status === 404) continue;
    if (status !== 200) throw new Error(`GET /v1/${name} returned ${status}: ${JSON.stringify(body)}`);
    lists[name] = body;
  }
  return lists;
}
