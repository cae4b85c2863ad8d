/** Decides what `flotilla doctor` examines: the cluster if a node responds, and otherwise this machine. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { configuredDataDir, type NodeSettings, resolveSettings } from '@flotilla/node';
import { DATA_FILES, formatHostPort, isWildcard } from '@flotilla/shared';
import { inCliTerms } from '../api-terms.ts';
import { ApiError } from '../client/index.ts';
import type { ApiContext } from '../command-base/index.ts';
import { AUTHORITY_DATES_FIX, authorityDatesError, lacksData, lostDataAdvice } from '../setup/diagnosis.ts';
import { checkCluster, reasonOf } from './cluster.ts';
import { type CheckResult, findings } from './check-result.ts';
import { checkMachine } from './machine.ts';

const SETTINGS_FILES = ['flotilla.yaml', '/etc/flotilla/flotilla.yaml'];

export interface LocalNode {
  /** Null if the machine is not set up, or its settings are invalid. */
  readonly settings: NodeSettings | null;
  readonly dataDir: string;
  readonly findings: readonly CheckResult[];
}

export function readLocalNode(config: string | undefined): LocalNode {
  const { ok, skipped, failure } = findings('settings');
  const file = config ?? SETTINGS_FILES.find((path) => existsSync(path));
  const resolved = resolveSettings({ file, environment: process.env, flags: {} });
  if (resolved.ok) {
    const { settings } = resolved;
    return { settings, dataDir: settings.dataDir, findings: [ok(`${file ?? 'the environment'} is valid`)] };
  }
  // The package installs a file without a node id, which means that the machine is not set up yet.
  const errors = resolved.errors.filter(({ path }) => path !== 'FLOTILLA_NODE_ID' || 'FLOTILLA_NODE_ID' in process.env);
  const fix = 'Correct the setting. If a file cannot be read, run this command as root.';
  return {
    settings: null,
    dataDir: (errors.length === 0 ? configuredDataDir(file)?.path : undefined) ?? resolve('.'),
    findings:
      errors.length === 0
        ? [skipped('this machine is not set up yet')]
        : errors.map(({ path, message }) => failure(`${path}: ${message}`, fix)),
  };
}

/** The URL at which this machine reaches the API of its own node. */
export function apiUrlOf({ apiListen, apiAdvertise, apiTls, authority, tlsFromSecret }: NodeSettings): string {
  const address = isWildcard(apiListen.host) ? (apiAdvertise ?? apiListen) : apiListen;
  return `${apiTls === null && authority === null && !tlsFromSecret ? 'http' : 'https'}://${formatHostPort(address)}`;
}

/** `local` is null if the user named a server, which may be on another machine. */
export async function examine(context: ApiContext, local: LocalNode | null): Promise<CheckResult[]> {
  const { skipped, failure } = findings('node');
  let reason: string;
  try {
    const status = await context.client.once('GET /v1/status');
    // A node that was started with flags has no settings file.
    const settings = local?.findings.filter((finding) => finding.status !== 'skipped') ?? [];
    return [...settings, ...(await checkCluster(context, status))];
  } catch (error) {
    if (error instanceof ApiError) {
      const isDenied = error.status === 401 || error.status === 403;
      const fix = isDenied ? 'Set a token with --token or FLOTILLA_TOKEN.' : inCliTerms(error.hint);
      return [failure(`the API responds with ${error.code}: ${error.message}`, fix)];
    }
    reason = reasonOf(error);
  }
  if (local === null) return [failure(reason, 'Start the node, or correct --server. On its machine, omit --server.')];
  const datesError = local.settings && authorityDatesError(local.settings);
  // The node may well be running, in which case the checks of the machine would report its ports as taken.
  if (datesError !== null) return [failure(datesError, AUTHORITY_DATES_FIX), ...local.findings];
  const node =
    local.settings === null
      ? skipped('no node responds, so only this machine is checked')
      : explainNoResponse(local.settings, reason);
  return [node, ...local.findings, ...(await checkMachine(local.settings, local.dataDir))];
}

function explainNoResponse(
  { dataDir, nodeId, initialJoinToken, authority }: NodeSettings,
  reason: string,
): CheckResult {
  const { failure } = findings('node');
  const mark = join(dataDir, DATA_FILES.secondCluster);
  if (existsSync(mark))
    return failure('the node has stopped, because it would be a second cluster', `Follow the steps in ${mark}.`);
  if (initialJoinToken !== null && lacksData(dataDir))
    return failure(`${dataDir} has no data`, lostDataAdvice(nodeId).replaceAll('\n', ' '));
  const ifRunning = authority === null ? 'check --ca' : 'reload it (SIGHUP), so that it renews its certificate';
  return failure(
    reason,
    `Start the node (systemctl start flotilla, or flotilla node). If it is running, ${ifRunning}.`,
  );
}
