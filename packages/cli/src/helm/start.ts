/**
 * The first step of each pod, which then becomes the node. The settings describe a new cluster of all machines. If the
 * cluster runs already, and does not list the data on this machine, the node joins it with an empty store instead.
 */
import { existsSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { dirname, extname, join } from 'node:path';
import { parse } from 'yaml';
import { parseHostPort } from '@flotilla/shared';
import { remark } from '../output/index.ts';
import { listObjects } from './kubernetes.ts';
import { type Disk, mustJoin } from './machine-plan.ts';
import { type Membership, readMembers, removeMember } from './members.ts';
import { Refusal } from './retry.ts';
import { addressIn, apiUrl, type Release, type Settings, SETTINGS_SUFFIX } from './release.ts';

const SETTINGS_DIRECTORY = '/etc/flotilla';
const STORE = 'raft';
const SUCCESSOR = 'successor.json';

const settingsIn = (file: string): Settings => parse(readFileSync(join(SETTINGS_DIRECTORY, file), 'utf8')) as Settings;

/** A pod with TLS never sends its token without it, so it does not find members of a version up to 0.9.0. */
const serverIn = (settings: Settings): string =>
  apiUrl(
    { host: addressIn(settings), port: parseHostPort(settings.apiListen)?.port ?? 0 },
    process.env['FLOTILLA_TLS_FROM_SECRET'] === 'true',
  );

function readDisk(dataDir: string): Disk {
  const file = join(dataDir, STORE, 'identity.json');
  const replica = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as { replica: string }).replica : null;
  return { replica, isHealing: existsSync(join(dataDir, SUCCESSOR)) };
}

/** A machine that was cut off during its removal still has the files of that time, so only the API server knows. */
async function assertListed({ namespace, name }: Release, file: string): Promise<void> {
  const [configMap] = await listObjects<{ readonly data: object }>(
    `/api/v1/namespaces/${namespace}/configmaps?fieldSelector=metadata.name%3D${name}`,
  );
  if (!(file in (configMap?.data ?? {}))) throw new Refusal('this machine is no longer in machines');
}

/** Returns the cluster that the node must join with an empty store, or null. */
export async function clusterToJoin(id: string, disk: Disk, others: readonly Settings[]): Promise<Membership | null> {
  const found = await readMembers(others.map(serverIn));
  // Without a quorum, a member serves from its disk. An empty node waits, or finds the cluster and exits to try again.
  if (found.members === null || !mustJoin(id, disk, found.members)) return null;
  // A new machine may have started with the data of an earlier installation. Its cluster must not replace this one.
  if (disk.replica === null || found.members.length * 2 > others.length) return found;
  remark(`${found.server} does not list the data of this machine, but its cluster is too small to decide`);
  return null;
}

/** Returns the flags that make the node join, if it has to. */
async function prepare(release: Release, file: string): Promise<string[]> {
  const { nodeId, store } = settingsIn(file);
  // With an external log, nodes join by themselves.
  if (store) return [];
  const others = readdirSync(SETTINGS_DIRECTORY).filter((other) => other.endsWith(SETTINGS_SUFFIX) && other !== file);
  const dataDir = process.env['FLOTILLA_DATA_DIR'] ?? '';
  const found = await clusterToJoin(nodeId, readDisk(dataDir), others.map(settingsIn));
  if (found === null) return [];
  await assertListed(release, file);
  await removeMember(found.client, nodeId);
  for (const name of [SUCCESSOR, STORE].filter((each) => existsSync(join(dataDir, each)))) {
    const aside = `${name}.removed-${Date.now()}`;
    renameSync(join(dataDir, name), join(dataDir, aside));
    remark(`the cluster does not list the data of this machine; ${name} was moved to ${aside}`);
  }
  return ['--peers=', `--join=${found.server.replace(/^https?:\/\//, '')}`];
}

export async function start(release: Release): Promise<void> {
  const file = `${process.env['MACHINE']}${SETTINGS_SUFFIX}`;
  const flags = await prepare(release, file);
  const [, script = ''] = process.argv;
  const main = join(dirname(script), `../main${extname(script)}`);
  const command = [main, 'node', '--config', join(SETTINGS_DIRECTORY, file), ...flags];
  process.execve?.(process.execPath, [process.execPath, ...process.execArgv, ...command], process.env);
}
