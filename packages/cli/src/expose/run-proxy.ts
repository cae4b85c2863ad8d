/** Runs the node of `flotilla proxy` in this process, configures it through its API, and reports backend health. */
import { existsSync, readFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { isLoopback, type NodeSettings, resolveSettings, runNode } from '@flotilla/node';
import { EXIT, formatHostPort, type HostPort, isSocketPath, isWildcard } from '@flotilla/shared';
import { freeName } from '@flotilla/shared/apps';
import { CliError } from '../cli-error.ts';
import { API_PORT, ApiClient, parseServers } from '../client/index.ts';
import { SECRET_MODE, writeAtomically } from '../files.ts';
import { FLOTILLA, HERE } from '../invocation.ts';
import { backendLine, readBackends } from '../outcome/index.ts';
import { colors, show, warn } from '../output/index.ts';
import { probePort } from '../port-probe.ts';
import { report } from '../report.ts';
import { NotYet, waitFor } from '../wait.ts';
import type { Backends } from './pool.ts';
import { reserveNodePorts } from './proxy-ports.ts';
import { proxyAll } from './proxy-site.ts';

const START_MS = 60_000;
const HEALTH_POLL_MS = 1_000;
/** In the data directory: the arguments from which the configuration was last derived. */
const ARGUMENTS_FILE = 'proxy-arguments.json';

export interface ProxyOptions extends Backends {
  readonly dataDir?: string;
  readonly apiPort?: number;
}

export async function runProxy(listen: HostPort, options: ProxyOptions): Promise<never> {
  const settings = await prepare(listen, options);
  const api = formatHostPort(settings.apiListen);
  const client = new ApiClient({ servers: parseServers(api), retryForMs: START_MS });
  const serve = async (): Promise<never> => {
    const note = await configure(client, settings, listen.port, options);
    await greet(client, settings, note);
    return watchBackends(client);
  };
  // The threads of the node would keep the process alive after an error.
  process.exit(await Promise.race([runNode(settings), serve().catch(report)]));
}

async function prepare(listen: HostPort, { to, dataDir, apiPort }: ProxyOptions): Promise<NodeSettings> {
  const isSelf = (host: string): boolean =>
    host === listen.host ||
    (isWildcard(listen.host) ? isLoopback(host) : host === 'localhost' && listen.host === '127.0.0.1');
  if (to.some(({ host, port }) => port === listen.port && isSelf(host)))
    throw new CliError(
      EXIT.usage,
      `--to is the address of the proxy itself; listen on another port than ${listen.port}`,
    );
  await requireFree(listen);
  const avoided = [listen.port, ...to.filter(({ host }) => isLoopback(host)).map(({ port }) => port)];
  const ports = await reserveNodePorts(apiPort ?? API_PORT, avoided);
  if (apiPort !== undefined && ports.api !== apiPort)
    throw new CliError(EXIT.unavailable, `port ${apiPort} or ${apiPort + 100} is in use; choose another --api-port`);
  const name = freeName(`proxy-${listen.host === '0.0.0.0' ? '' : listen.host}-${listen.port}`, []);
  const directory = dataDir === undefined ? join(HERE, '.flotilla', name) : resolve(dataDir);
  const { FLOTILLA_LOG_LEVEL = 'error', FLOTILLA_PROXY_THREADS } = process.env;
  const socketDirs = to.flatMap(({ host }) => (isSocketPath(host) ? dirname(host) : []));
  // The settings of another node on this machine must not apply: they could make the proxy join its cluster.
  const resolved = resolveSettings({
    file: devNull,
    environment: { FLOTILLA_LOG_LEVEL, FLOTILLA_PROXY_THREADS },
    flags: {
      nodeId: 'proxy',
      clusterName: 'proxy',
      dataDir: directory,
      apiListen: `127.0.0.1:${ports.api}`,
      raftListen: `127.0.0.1:${ports.raft}`,
      bindAddress: listen.host,
      ...(socketDirs.length === 0 ? {} : { socketDirs: socketDirs.join(',') }),
    },
  });
  if (resolved.ok) return resolved.settings;
  throw new CliError(EXIT.configuration, resolved.errors.map(({ path, message }) => `${path}: ${message}`).join('\n'));
}

async function requireFree(address: HostPort): Promise<void> {
  const problem = await probePort(address);
  if (problem !== null) throw new CliError(EXIT.unavailable, `${problem.message}\n${problem.fix}`);
}

/** Applies the arguments unless they are those of the previous start. Returns a note about stored configuration. */
async function configure(client: ApiClient, settings: NodeSettings, port: number, backends: Backends): Promise<string> {
  const { to, healthPath, skipVerify } = backends;
  const file = join(settings.dataDir, ARGUMENTS_FILE);
  const wanted = `${JSON.stringify({ port, to, healthPath, skipVerify })}\n`;
  const { body: current, revision } = await client.call('GET /v1/config');
  const isNew = revision === '0';
  if (!isNew && existsSync(file) && readFileSync(file, 'utf8') === wanted)
    return 'The arguments are unchanged, so the stored configuration is used, with any edits.';
  const { document, warnings } = proxyAll(current, port, backends);
  // After a guard's undo, the stored arguments would no longer describe the configuration.
  const request = { body: document, ifMatch: revision ?? '0', query: { keep: 'apps', guardMs: 0, wait: 'all' } };
  const { changed } = await client.dryRun('PUT /v1/config', request);
  if (changed) await client.call('PUT /v1/config', request);
  for (const text of warnings) warn(text);
  writeAtomically(file, wanted, SECRET_MODE);
  return isNew || !changed ? '' : 'The stored configuration was updated with the new arguments. Other edits remain.';
}

async function greet(
  client: ApiClient,
  { apiListen, bindAddress, dataDir }: NodeSettings,
  note: string,
): Promise<void> {
  const { body, revision } = await client.call('GET /v1/config');
  const query = { revision: revision ?? 0, timeoutMs: 10_000, allListeners: true };
  const { faults } = await client.get('GET /v1/served', { query });
  const api = formatHostPort(apiListen);
  const host = isWildcard(bindAddress) ? 'localhost' : bindAddress;
  const reach = isWildcard(bindAddress) ? colors.dim(' (and all other addresses of this machine)') : '';
  const lines = [
    ...body.listeners.map(
      ({ protocol, port }) => `Serving    ${protocol}://${formatHostPort({ host, port })}/${reach}`,
    ),
    `Dashboard  http://${api}/`,
    `Edit       ${FLOTILLA} get config -s ${api} > proxy.yaml`,
    `           ${FLOTILLA} apply -s ${api} proxy.yaml`,
    `Data       ${dataDir}`,
    ...(note === '' ? [] : [note]),
    ...faults.map((fault) => colors.red(fault)),
    'Press Ctrl-C to stop.',
  ];
  show(`${lines.join('\n')}\n`);
}

/** Prints each backend once it has a verdict, and again whenever that changes. */
function watchBackends(client: ApiClient): Promise<never> {
  const printed = new Map<string, string>();
  const printChanges = async (): Promise<NotYet> => {
    for (const state of await readBackends(client)) {
      const { pool, backend: id, verdict } = state;
      if (verdict === 'unknown' || printed.get(`${pool}/${id}`) === verdict) continue;
      const params = { pool, name: id };
      // A backend that was found through DNS is not in the configuration.
      const backend = await client.once('GET /v1/pools/:pool/backends/:name', { params }).catch(() => null);
      printed.set(`${pool}/${id}`, verdict);
      show(backendLine(backend?.address ?? id, state));
    }
    return new NotYet();
  };
  // The API is unavailable while the node stops or restarts its control thread. Traffic does not depend on it.
  return waitFor<never>(printChanges, { everyMs: HEALTH_POLL_MS, retries: () => true });
}
