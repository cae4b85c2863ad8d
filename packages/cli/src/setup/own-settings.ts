/** The settings that identify a node: chosen for a new one, and compared with the options for an existing one. */
import { hostname } from 'node:os';
import type { NodeSettings } from '@flotilla/node';
import { EXIT, formatHostPort } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { API_PORT } from '../client/index.ts';
import { assertCanListen, chooseAddress, defaultName } from './identity.ts';
import type { Installation } from './installation.ts';
import { type InitOptions, RAFT_PORT, type SetupOptions } from './options.ts';

export async function ownSettings(
  host: string,
  { nodeId = defaultName(hostname(), host), apiPort = API_PORT, raftPort = RAFT_PORT }: SetupOptions,
): Promise<Readonly<Record<'nodeId' | 'apiListen' | 'raftListen', string>>> {
  const api = { host, port: apiPort };
  const raft = { host, port: raftPort };
  await assertCanListen(api, '--api-port');
  await assertCanListen(raft, '--raft-port');
  return { nodeId, apiListen: formatHostPort(api), raftListen: formatHostPort(raft) };
}

/** Throws if an option asks for something else than the node has, instead of ignoring it. */
export function assertSameNode(
  installation: Installation,
  node: NodeSettings,
  options: InitOptions & { witness?: boolean },
): void {
  const pairs = [
    ['--node-id', options.nodeId, node.nodeId],
    ['--advertise', options.advertise && chooseAddress(options.advertise), node.apiListen.host],
    ['--api-port', options.apiPort, node.apiListen.port],
    ['--raft-port', options.raftPort, node.raftListen.port],
    ['--cluster-name', options.clusterName, node.clusterName],
    ['--witness', options.witness, node.witness],
  ] as const;
  for (const [flag, wanted, actual] of pairs)
    if (wanted !== undefined && wanted !== actual) throw alreadySetUp(installation, `a node with ${flag} ${actual}`);
}

export const alreadySetUp = ({ dataDir, settingsFile }: Installation, what: string): CliError =>
  new CliError(
    EXIT.failure,
    `this machine already has ${what} (${settingsFile}); nothing was changed.\n` +
      `To replace it, remove it from its cluster, stop it, and move ${dataDir} away.`,
  );
