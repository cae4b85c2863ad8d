/** Starts the service of a node that has been set up and waits for it, or explains how to start it. */
import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { errorText, EXIT, isWitness, oneLine } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { ApiClient, exchange, parseResponse } from '../client/index.ts';
import { findLocalNode, type LocalNode, localNodeIn, localToken } from '../command-base/index.ts';
import { writeAtomically } from '../files.ts';
import { FLOTILLA } from '../invocation.ts';
import { VERIFY_TIMEOUT_MS } from '../limits.ts';
import { remark } from '../output/index.ts';
import { Deadline, poll } from '../wait.ts';
import { AUTHORITY_DATES_FIX, authorityDatesError } from './diagnosis.ts';
import { type Installation, readNodeSettings } from './installation.ts';
import { shellWord } from './messages.ts';

const START_TIMEOUT_MS = 60_000;
const POLL_MS = 200;
const DROP_IN = '/etc/systemd/system/flotilla.service.d/addresses.conf';
const DROP_IN_TEXT = `# Written by flotilla init or join. Virtual addresses and anycast need these capabilities.
[Service]
AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW
`;

/** Returns a client for the node if it is running and a member, or null if the user has to start it. */
export async function startNode(installation: Installation, shouldStart: boolean): Promise<ApiClient | null> {
  const node = localNodeIn(installation.directory);
  if (node === null)
    throw new CliError(EXIT.configuration, `${installation.settingsFile} lacks apiListen or apiTokensFile`);
  const datesError = authorityDatesError(readNodeSettings(installation.settingsFile));
  if (datesError !== null) throw new CliError(EXIT.configuration, `${datesError}\n${AUTHORITY_DATES_FIX}`);
  const ca = readFileSync(node.caFile, 'utf8');
  const client = new ApiClient({ servers: [node.server], ca, token: localToken(node) });
  if (installation.hasData && (await obstacle(node, ca)) === null) return client;
  if (installation.hasService) allowAddresses();
  if (!installation.hasService || !shouldStart) {
    const command = installation.hasService
      ? 'systemctl enable --now flotilla'
      : `${FLOTILLA} node --config ${shellWord(installation.settingsFile)}`;
    remark(`Start the node with:\n  ${command}`);
    if (!isFound(node))
      remark(`Other commands find it after:\n  export FLOTILLA_DIR=${shellWord(installation.directory)}`);
    return null;
  }
  remark('starting the service flotilla');
  systemctl('enable', '--now', '--no-block', 'flotilla');
  const reason = await poll(() => obstacle(node, ca), {
    until: (text) => text === null,
    everyMs: POLL_MS,
    deadline: new Deadline(START_TIMEOUT_MS),
  });
  if (reason !== null) throw notStarted(installation, reason);
  return client;
}

/** Returns why the node is not a working member, or null if it is. */
async function obstacle({ server }: LocalNode, ca: string): Promise<string | null> {
  try {
    const request = { method: 'GET', path: '/ready', headers: {}, body: null, ca };
    const { text } = await exchange(server, request, VERIFY_TIMEOUT_MS);
    const { operational, reasons = [] } = parseResponse<{ operational?: boolean; reasons?: string[] }>(text);
    // A witness is never operational, and works if that is its only reason.
    return operational === true || (reasons.length === 1 && isWitness({ reasons })) ? null : reasons.join('; ');
  } catch (error) {
    return errorText(error);
  }
}

const notStarted = ({ dataDir }: Installation, reason: string): CliError =>
  new CliError(
    EXIT.unavailable,
    `the node is not working after ${START_TIMEOUT_MS / 1_000} s: ${oneLine(reason)}\n` +
      'It keeps trying; see journalctl -u flotilla. The nodes must reach each other on their API and Raft ports.\n' +
      `Repeat this command to wait again. To start over, first stop the service and move ${dataDir} away.`,
  );

function allowAddresses(): void {
  if (!existsSync(DROP_IN)) {
    if (mkdirSync(dirname(DROP_IN), { recursive: true }) !== undefined) chmodSync(dirname(DROP_IN), 0o755);
    writeAtomically(DROP_IN, DROP_IN_TEXT, 0o644);
  }
  systemctl('daemon-reload');
}

function systemctl(...args: readonly string[]): void {
  const { status, stderr, error } = spawnSync('systemctl', args, { encoding: 'utf8' });
  if (status === 0) return;
  const reason = error === undefined ? stderr.trim() : errorText(error);
  throw new CliError(
    EXIT.failure,
    `systemctl ${args.join(' ')} failed: ${reason}\nCorrect that, and repeat this command.`,
  );
}

function isFound(node: LocalNode): boolean {
  try {
    return findLocalNode()?.settingsFile === node.settingsFile;
  } catch {
    // FLOTILLA_DIR names a directory without a node.
    return false;
  }
}
