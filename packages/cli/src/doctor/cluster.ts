/**
 * Checks a running cluster through the API of each member. A service has other limits and capabilities than the shell
 * in which this command runs, so nothing here is measured locally.
 */
import { isLoopback } from '@flotilla/node';
import {
  conditionOf,
  errorText,
  type MemberStatus,
  type NodeStatus,
  parseHostPort,
  STALLED_REASON,
} from '@flotilla/shared';
import { countVotes, type MemberFacts } from '@flotilla/shared/spare';
import { type ApiClient, LOCAL_READ, nullOn } from '../client/index.ts';
import type { ApiContext } from '../command-base/index.ts';
import { FLOTILLA } from '../invocation.ts';
import { findProblems, isQuoted, STEERING_FIX, summarizeAddresses } from '../output/index.ts';
import {
  type CheckResult,
  findings,
  FSYNC_QUANTILE,
  rateClock,
  rateFreeSpace,
  rateFsync,
  rateOpenFiles,
} from './check-result.ts';
import { fixFor, LOG_FIX, PORT_FIX } from './fixes.ts';
import { findLeaseLimit, rateLease } from './lease.ts';
import { checkLocalPaths } from './local-paths.ts';
import { rateProblems } from './problems.ts';

const DRAINED = 'is drained';
/** The clusters of `flotilla demo` and `flotilla proxy`. */
const TRIAL_CLUSTERS = ['demo', 'proxy'];

export async function checkCluster(context: ApiContext, status: NodeStatus): Promise<CheckResult[]> {
  const { client } = context;
  const found: CheckResult[] = [];
  const running = new Set<string>();
  let members: readonly MemberStatus[] = [];
  try {
    members = (await client.get('GET /v1/members', { query: LOCAL_READ })).items;
    found.push(...rateMembership(members));
    const [stallsMs, writesBackups] = [new Map<string, number>(), new Map<string, boolean>()];
    const perMember = (
      await Promise.all(
        members.map((member) => checkMember(context, member, status, { stallsMs, running, writesBackups })),
      )
    ).flat();
    const problems = await findProblems(client);
    // The warnings of a node are normally among the problems. If that list is missing, several nodes may repeat one.
    const isRepeated = ({ check, status: rating, message, node }: CheckResult): boolean =>
      check === 'node' &&
      rating === 'warning' &&
      message !== DRAINED &&
      (isQuoted(message, problems.list?.items ?? []) || (node !== status.node.id && status.warnings.includes(message)));
    found.push(...perMember.filter((finding) => !isRepeated(finding)));
    found.push(
      ...rateBackups(
        status,
        members.map(({ id }) => writesBackups.get(id)),
      ),
    );
    found.push(...(await checkRestart(client)), ...(await checkLocalPaths(client)));
    found.push(
      ...(await checkPorts(client, members, status.quorum)),
      ...(await checkAddresses(client, members, stallsMs)),
    );
    found.push(...rateProblems(problems));
  } catch (error) {
    const fix = 'Solve the problems above, or wait until the node has started. Then run this command again.';
    found.push(findings('node', status.node.id).failure(`cannot read the cluster: ${reasonOf(error)}`, fix));
  }
  return [rateQuorum(status, members, running), ...found];
}

/** `running` has the members whose process is known to run, whether or not they take part in the log. */
export function rateQuorum(
  { quorum, leader, node, reasons, store }: NodeStatus,
  members: readonly Pick<MemberStatus, 'id' | 'voter'>[],
  running: ReadonlySet<string>,
): CheckResult {
  const { ok, failure } = findings('peers', node.id);
  if (quorum && leader !== null) return ok(`has a quorum, and the leader is ${leader.id}`);
  const message = ['has no quorum, so changes are refused', ...reasons].join('; ');
  if (store) return failure(message, `Restore the connection to ${store.name}, which stores the log.`);
  const facts = members.map(
    ({ id, voter }): MemberFacts => ({ id, voter, condition: running.has(id) ? 'ready' : 'down', drain: 'none' }),
  );
  return failure(
    message,
    countVotes('stop', [], { members: facts }).spareCount >= 0
      ? 'Enough voters are running. Check their disks, and the Raft port between them.'
      : 'Start a majority of the voting nodes, and allow the API and Raft ports between them.',
  );
}

export function rateMembership(members: readonly Pick<MemberStatus, 'voter' | 'version'>[]): CheckResult[] {
  const { warning } = findings('peers');
  const voters = members.filter(({ voter }) => voter).length;
  const versions = [...new Set(members.map(({ version }) => version).filter((version) => version !== ''))];
  const found: CheckResult[] = [];
  if (voters === 1 || voters === 2)
    found.push(
      warning(
        `with ${voters === 1 ? 'one voter' : 'two voters'}, the cluster does not tolerate the loss of a node`,
        'For high availability, use three nodes. The third can be a witness.',
      ),
    );
  if (versions.length > 1) found.push(warning(`the nodes run versions ${versions.join(', ')}`, 'Finish the upgrade.'));
  return found;
}

/** `writesBackups` has a value for each member, which is undefined if its metrics could not be read. */
export function rateBackups(
  { clusterName }: Pick<NodeStatus, 'clusterName'>,
  writesBackups: readonly (boolean | undefined)[],
): CheckResult[] {
  const { skipped, warning } = findings('backups');
  // Backups that fail or are overdue are among the problems.
  if (TRIAL_CLUSTERS.includes(clusterName) || writesBackups.includes(true)) return [];
  if (writesBackups.includes(undefined)) return [skipped('not all nodes could be asked')];
  const fix = 'Add "backupDir: /var/lib/flotilla/backups" to the settings of the nodes, and restart them one by one.';
  return [warning('no node writes daily backups', fix)];
}

/** What the checks of the whole cluster need to know about each member. */
interface Collected {
  readonly running: Set<string>;
  readonly stallsMs: Map<string, number>;
  readonly writesBackups: Map<string, boolean>;
}

/** Also adds the member to what is collected. */
async function checkMember(
  context: ApiContext,
  member: MemberStatus,
  queried: NodeStatus,
  { stallsMs, running, writesBackups }: Collected,
): Promise<CheckResult[]> {
  const { id, api, raft, alive } = member;
  const { client, clientOf, servers } = context;
  const { ok, warning, failure } = findings('peers', id);
  const isQueried = id === queried.node.id;
  const connection = `Check its disk and its load, and allow TCP to ${api} and ${raft} from the other nodes.`;
  if (conditionOf(member) === 'stalled') {
    running.add(id);
    return [failure(STALLED_REASON, 'Repair the disk, or replace the node.')];
  }
  const found: CheckResult[] = [];
  try {
    // The queried node forwards this request, which also tests the connection between the two.
    const status = isQueried ? queried : await client.once('GET /v1/members/:id/status', { params: { id } });
    running.add(id);
    // A node whose disk is slow, or whose Raft port is blocked, counts as dead although it runs.
    const contact =
      alive || isQueried ? ok(`responds at ${api}`) : failure('runs, but does not respond to the leader', connection);
    found.push(contact, ...rateStatus(status, member));
  } catch (error) {
    const message = alive
      ? `${queried.node.id} cannot reach its API: ${reasonOf(error)}`
      : `does not respond at ${api}`;
    return [failure(message, `If it is stopped, start it (systemctl status flotilla). ${connection}`)];
  }
  try {
    if (!isQueried && isLocal(api) && !servers.some(({ host }) => isLocal(host)))
      throw new Error('its API has a loopback address');
    const sentMs = Date.now();
    const metrics = await (isQueried ? client : clientOf(api)).text('/metrics');
    const stallSeconds = metricValue(metrics, 'flotilla_steering_longest_stall_seconds');
    if (stallSeconds !== null) stallsMs.set(id, stallSeconds * 1_000);
    writesBackups.set(id, metricValue(metrics, 'flotilla_backup_failing') !== null);
    return [...found, ...rateMetrics(id, metrics, { sentMs, receivedMs: Date.now() })];
  } catch (error) {
    const message = `cannot read its clock, disk and open files from here: ${reasonOf(error)}`;
    return [...found, warning(message, 'Run this command on that node.')];
  }
}

const isLocal = (address: string): boolean => isLoopback(parseHostPort(address)?.host ?? address);

export const reasonOf = (error: unknown): string => errorText(error).replace(/\n\s*/g, ' ');

function rateStatus(
  { node, operational, reasons, warnings, draining }: NodeStatus,
  member: MemberStatus,
): CheckResult[] {
  const { ok, warning, failure } = findings('node', node.id);
  const state = (): CheckResult => {
    if (member.witness) return ok(`runs ${node.version} as a witness`);
    if (draining && !member.drain?.fence) return warning(DRAINED, `When it is ready: ${FLOTILLA} undrain ${node.id}`);
    return operational
      ? ok(`runs ${node.version}`)
      : failure(`is not ready: ${reasons.join('; ')}`, fixFor(reasons.join(), LOG_FIX));
  };
  return [state(), ...warnings.map((text) => warning(text, fixFor(text, LOG_FIX)))];
}

interface Exchange {
  readonly sentMs: number;
  readonly receivedMs: number;
}

function metricValue(metrics: string, name: string): number | null {
  const text = new RegExp(`^${name} (\\S+)$`, 'm').exec(metrics)?.[1];
  return text === undefined ? null : Number(text);
}

/** Other systems than Linux lack some of the metrics. */
export function rateMetrics(id: string, metrics: string, { sentMs, receivedMs }: Exchange): CheckResult[] {
  const value = (name: string): number | null => metricValue(metrics, name);
  const [seconds, free] = [value('flotilla_time_seconds'), value('flotilla_disk_free_bytes')];
  const [limit, writes] = [value('process_max_fds'), value('flotilla_raft_fsync_seconds_count') ?? 0];
  const bucket = [...metrics.matchAll(/^flotilla_raft_fsync_seconds_bucket\{le="([^"]+)"\} (\d+)$/gm)].find(
    ([, , count]) => writes > 0 && Number(count) >= writes * FSYNC_QUANTILE,
  )?.[1];
  const errorMs = (receivedMs - sentMs) / 2;
  return [
    seconds === null
      ? findings('clock', id).skipped('the node does not report its time')
      : rateClock(id, seconds * 1_000 - (sentMs + errorMs), errorMs),
    bucket === undefined
      ? findings('disk', id).skipped('has not written to its disk since it started')
      : rateFsync(id, bucket === '+Inf' ? Infinity : Number(bucket) * 1_000),
    ...(free === null ? [] : [rateFreeSpace(id, free)]),
    limit === null
      ? findings('open-files', id).skipped('the limit is unknown')
      : rateOpenFiles(id, limit, value('process_open_fds') ?? 0),
  ];
}

/** Each node reads its own files, so the result holds for the service's user and sandbox. */
async function checkRestart(client: ApiClient): Promise<CheckResult[]> {
  const response = await client.get('GET /v1/restart-check');
  return response.items.map((item) => ({ check: 'restart', ...item }));
}

/** The readiness of each node covers its listeners. Before there are any, a dry run tests the usual ports. */
async function checkPorts(
  client: ApiClient,
  members: readonly MemberStatus[],
  hasQuorum: boolean,
): Promise<CheckResult[]> {
  const { ok, skipped, warning } = findings('ports');
  const { items } = await client.get('GET /v1/listeners', { query: LOCAL_READ });
  const isComplete =
    hasQuorum && members.every(({ alive, ready, operational, witness }) => alive && (ready || operational || witness));
  if (!isComplete) return [skipped('not all nodes are ready')];
  if (items.length > 0) return [ok('all configured listeners are open on all nodes')];
  const found: CheckResult[] = [];
  for (const port of [80, 443]) {
    const request = { params: { name: 'doctor' }, body: { port, protocol: 'http' } };
    const preview = await client.dryRun('PUT /v1/listeners/:name', request).catch(nullOn(403));
    if (preview === null) return [skipped('testing ports needs an admin token')];
    const errors = preview.warnings.filter(({ path }) => path === 'port');
    found.push(...errors.map(({ message }) => warning(message, PORT_FIX)));
    if (errors.length === 0) found.push(ok(`all nodes can open port ${port}`));
  }
  return found;
}

async function checkAddresses(
  client: ApiClient,
  members: readonly MemberStatus[],
  stallsMs: ReadonlyMap<string, number>,
): Promise<CheckResult[]> {
  const steering = await client.get('GET /v1/steering', { query: LOCAL_READ });
  const { addresses, nodes, leaseMs } = steering;
  const { ok, skipped, failure } = findings('capabilities');
  if (addresses.length === 0) return [skipped('none are needed, because there are no virtual addresses')];
  return [
    ...summarizeAddresses(steering).map(({ address, where, problem }) =>
      problem === null ? ok(`${address} is on ${where}`) : failure(problem.message, problem.fix),
    ),
    ...nodes.flatMap(({ id, reasons }) =>
      reasons.map((text) => findings('capabilities', id).warning(text, fixFor(text, STEERING_FIX))),
    ),
    ...(addresses.some(({ mode }) => mode === 'single')
      ? rateLease(leaseMs, stallsMs, await findLeaseLimit(client, members, { leaseMs, stallsMs }))
      : []),
  ];
}
