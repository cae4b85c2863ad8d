/** Makes the creation of a cluster a one-time act, even if a configuration tool repeats `init` on every run. */
import { once } from 'node:events';
import { chmodSync, existsSync, lchownSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isLoopback } from '@flotilla/node';
import { DATA_FILES, EXIT, type HostPort } from '@flotilla/shared';
import { attempting, CliError } from '../cli-error.ts';
import { SECRET_MODE } from '../files.ts';
import { lacksData, lostDataAdvice } from './diagnosis.ts';
import type { Installation } from './installation.ts';

/** Members dial a missing peer at least every 1.5 s. */
const LISTEN_MS = 2_000;
const TLS_HANDSHAKE_RECORD = 0x16;

/** Throws if there are signs that this machine, which has no store, has been a member of a cluster. */
export async function assertFirstCluster(
  { document, dataDir, isRestored }: Installation,
  nodeId: string,
  raft: HostPort,
): Promise<void> {
  const advice = isRestored
    ? 'Stop all nodes of the old cluster, and repeat this command.'
    : lostDataAdvice((document.get('nodeId') as string | undefined) ?? nodeId);
  const refuse = (reason: string): CliError =>
    new CliError(
      EXIT.configuration,
      `${reason}, so init could create a second cluster; nothing was changed.\n${advice}`,
    );
  if (document.has('tlsCaKey') && lacksData(dataDir))
    throw refuse(`this machine was set up before, but ${dataDir} has no data`);
  const caller = isLoopback(raft.host) ? null : await findCaller(raft);
  if (caller !== null) throw refuse(`${caller} expects a node at port ${raft.port} of this machine`);
}

/**
 * Returns the address of a machine that starts a TLS handshake with this port, or null. After a reinstallation, that is
 * the only trace of the cluster. No credentials are left to verify it with.
 */
async function findCaller(address: HostPort): Promise<string | null> {
  const sockets: Socket[] = [];
  let caller: string | null = null;
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => undefined));
    socket.once('data', (bytes: Buffer) => {
      if (bytes[0] === TLS_HANDSHAKE_RECORD) caller ??= socket.remoteAddress ?? null;
    });
  });
  await once(server.listen(address), 'listening');
  await sleep(LISTEN_MS);
  for (const socket of sockets) socket.destroy();
  await once(server.close(), 'close');
  return caller;
}

/** Allows the node to create a cluster at its next start. */
export function writeNewClusterMark({ dataDir, owner }: Installation): void {
  const file = join(dataDir, DATA_FILES.newCluster);
  attempting(EXIT.disk, `cannot write ${file}`, () => {
    // A parent may be the settings directory, which other users must be able to read despite a strict umask.
    createParents(dirname(dataDir));
    const isNew = mkdirSync(dataDir, { recursive: true, mode: 0o700 }) !== undefined;
    rmSync(file, { force: true });
    writeFileSync(file, '', { mode: SECRET_MODE, flag: 'wx', flush: true });
    if (owner !== null) for (const path of isNew ? [file, dataDir] : [file]) lchownSync(path, owner.uid, owner.gid);
  });
}

function createParents(directory: string): void {
  if (existsSync(directory)) return;
  createParents(dirname(directory));
  mkdirSync(directory);
  chmodSync(directory, 0o755);
}
