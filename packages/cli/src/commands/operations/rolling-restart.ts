/**
 * `flotilla rolling-restart`: drains, restarts and undrains the nodes: non-voters in batches, then one voter at a time.
 * The command keeps no state of its own, so it can be run again after an interruption.
 */
import type { Command } from 'commander';
import { VERSION } from '@flotilla/node';
import { EXIT, hasAnnouncedStop, hasProblem, isDeparture, type MemberStatus } from '@flotilla/shared';
import { CliError } from '../../cli-error.ts';
import {
  type ApiClient,
  ApiError,
  type CallOptions,
  explainOn,
  hasErrorCode,
  isTransient,
  mayStop,
  stopText,
} from '../../client/index.ts';
import { apiCommand, apiContext, wholeNumber } from '../../command-base/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { DRAIN_POLL_MS, RESTART_WAIT_MS, ROUTES_WAIT_MS } from '../../limits.ts';
import { colors, remark, showStep } from '../../output/index.ts';
import { Deadline, NotYet, waitFor } from '../../wait.ts';
import { drainMs } from './operate.ts';

const REASON_DEFAULT = 'rolling restart';
const PARALLEL_DEFAULT_RATIO = 0.1;

interface Options {
  readonly nodes?: string;
  readonly parallel?: number;
  readonly deadline?: number;
  readonly propagation?: number;
  readonly reason: string;
  readonly force?: boolean;
}

interface Run {
  readonly client: ApiClient;
  readonly options: Options;
  readonly report: (id: string, step: string) => void;
  /** The nodes that were out of service at the start, for which the run does not wait. */
  readonly unhealthy: readonly string[];
}

interface Unchanged {
  readonly id: string;
  readonly version: string;
}

/**
 * Builds the warning for nodes that came back with their old version, which would otherwise look like a successful
 * upgrade.
 */
function unchangedVersionWarning(nodes: readonly Unchanged[]): string {
  const id = nodes[0]?.id;
  return `Same version as before: ${nodes.map((node) => `${node.id} runs ${node.version}`).join(', ')}; this command is ${VERSION}.
If you installed a new version on the nodes, the running processes cannot find it: see "restarting in place" in their logs. Replace the
processes one by one: ${FLOTILLA} drain ${id} --then-stop, start it from the new directory, ${FLOTILLA} undrain ${id}`;
}

export function rollingRestartCommand(): Command {
  return apiCommand('rolling-restart', 'Restart all nodes one by one, draining each first')
    .option('--nodes <list>', 'nodes to restart, in order, e.g. n2,n3 (default: all, the leader last)')
    .option('--parallel <n>', 'non-voters to restart at once (default: a tenth of the nodes)', wholeNumber)
    .option(
      '--propagation <time>',
      'time for upstream load balancers or DNS to react (default: drainPropagationMs)',
      drainMs,
    )
    .option('--deadline <time>', 'time after which remaining connections are closed (default: 30s)', drainMs)
    .option('--reason <text>', 'reason to show to other operators', REASON_DEFAULT)
    .option('--force', 'drain each node even if that leaves no ready node, no quorum or no BGP route')
    .action(async (options: Options, command: Command) => {
      if (options.parallel === 0) throw new CliError(EXIT.usage, '--parallel must be at least 1');
      const { client, format } = apiContext(command);
      const members = await membersOf(client);
      const chosen = chosenNodes(members, options.nodes);
      const unhealthy = members.filter((member) => !isHealthy(member)).map(({ id }) => id);
      // The drains decide whether the cluster can spare a further node, unless --force turns their check off.
      if (unhealthy.some((id) => options.force === true || chosen.includes(id))) {
        const advice = 'repair that first, or name the others with --nodes and without --force';
        throw new CliError(EXIT.failure, `not started: ${unhealthy.join(', ')} not ready; ${advice}`);
      }
      const report = (id: string, step: string): void => showStep(format, `${id}: ${step}`, { id, step });
      const unchanged = await restartAll({ client, options, report, unhealthy }, chosen);
      const sentence = options.nodes === undefined ? 'all nodes were restarted' : `restarted ${chosen.join(', ')}`;
      showStep(format, sentence, { step: 'every node was restarted', nodes: chosen });
      if (unchanged.length > 0) remark(colors.yellow(unchangedVersionWarning(unchanged)));
    })
    .addHelpText(
      'after',
      `
This reloads the code of each node from disk. The process, its pid and its environment stay the same. If the command is
interrupted, run it again. To return a drained node to service: ${FLOTILLA} undrain n2`,
    )
    .examples(
      'rolling-restart',
      'rolling-restart --propagation 10s --deadline 1m',
      'rolling-restart --nodes n2,n3',
      'rolling-restart --parallel 8',
    );
}

const membersOf = async (client: ApiClient): Promise<readonly MemberStatus[]> =>
  (await client.get('GET /v1/members')).items;

const isLeaving = ({ drain }: MemberStatus): boolean => isDeparture(drain);

const stayingMembers = async (client: ApiClient): Promise<MemberStatus[]> =>
  (await membersOf(client)).filter((member) => !isLeaving(member));

function chosenNodes(members: readonly MemberStatus[], wanted: string | undefined): string[] {
  const ids = members.map(({ id }) => id);
  if (wanted === undefined) return ids;
  const chosen = wanted.split(',').map((id) => id.trim());
  for (const id of chosen) if (!ids.includes(id)) throw new CliError(EXIT.usage, `${id} is not a member`);
  return chosen;
}

/** A node that was drained for another reason may be unfit for traffic, so this command must not end that drain. */
const isForeign = (drain: MemberStatus['drain'], { reason }: Options): boolean =>
  drain !== null && !drain.fence && drain.reason !== reason && drain.reason !== REASON_DEFAULT;

async function restartAll(run: Run, ids: readonly string[]): Promise<Unchanged[]> {
  const { client, options, report } = run;
  const unchanged: Unchanged[] = [];
  const pending = new Set(ids);
  const restart = async (id: string): Promise<void> => {
    const { before, after } = await restartNode(run, id, (step) => report(id, step));
    if (after === before && after !== VERSION) unchanged.push({ id, version: after });
    pending.delete(id);
  };
  // An external store needs no quorum of nodes, although it lists all of them as voters.
  const needsQuorum = options.parallel === undefined || !(await client.get('GET /v1/status')).store;
  const currentMembers = async (): Promise<MemberStatus[]> =>
    (await stayingMembers(client)).map((member) =>
      needsQuorum ? member : { ...member, voter: member.role === 'leader' },
    );
  while (pending.size > 0) {
    const members = await currentMembers();
    for (const id of pending) {
      if (members.some((member) => member.id === id)) continue;
      report(id, 'is skipped, because it has left or is leaving');
      pending.delete(id);
    }
    const drained = await drainBatch(run, nextBatch(members, [...pending], options));
    // A node may have become a voter just before its drain began.
    const voters = new Set((await currentMembers()).filter(({ voter }) => voter).map(({ id }) => id));
    // The requests for the other nodes pass through the server, so it must not restart at the same time.
    const server = drained.length > 1 ? (await client.get('GET /v1/status')).node.id : null;
    const together = drained.filter((id) => !voters.has(id) && id !== server);
    // One failure must not leave the other nodes of the batch drained.
    const results = await Promise.allSettled(together.map(restart));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    for (const id of drained) if (!together.includes(id)) await restart(id);
  }
  return unchanged;
}

/**
 * Chooses one voter or several non-voters. Nodes that an interrupted run has left drained come first, because their
 * drains can block all others. The leader comes last, so that leadership moves only once.
 */
function nextBatch(members: readonly MemberStatus[], pending: readonly string[], options: Options): MemberStatus[] {
  const isOrdered = options.nodes !== undefined;
  const rank = ({ drain, voter, role }: MemberStatus): number => {
    if (drain !== null && !isForeign(drain, options)) return -1;
    if (isOrdered) return 0;
    if (role === 'leader') return 2;
    return voter ? 1 : 0;
  };
  const order = pending.flatMap((id) => members.filter((member) => member.id === id)).sort((a, b) => rank(a) - rank(b));
  const servingCount = members.filter(({ witness, drain }) => !witness && !isForeign(drain, options)).length;
  const wanted = options.parallel ?? (isOrdered ? 1 : Math.floor(servingCount * PARALLEL_DEFAULT_RATIO));
  const firstVoter = order.findIndex(({ voter }) => voter);
  const size = Math.min(wanted, Math.ceil(servingCount / 2) - 1, firstVoter < 0 ? Infinity : firstVoter);
  return order.slice(0, Math.max(1, size));
}

/** Drains as many of the nodes as the cluster allows, but at least the first, and returns those. */
async function drainBatch({ client, options, report }: Run, batch: readonly MemberStatus[]): Promise<string[]> {
  const { propagation: propagationMs, deadline: deadlineMs, reason, force } = options;
  const body = { reason, propagationMs, deadlineMs };
  const ids: string[] = [];
  for (const { id, drain } of batch) {
    try {
      if (!isForeign(drain, options)) await startDrain(client, id, { query: { force }, body });
    } catch (error) {
      if (ids.length > 0 && hasErrorCode(error, 'CONFLICT')) break;
      throw error;
    }
    report(id, 'drains');
    ids.push(id);
  }
  for (const id of ids) await untilDrained(client, id);
  return ids;
}

async function restartNode(
  { client, options, unhealthy }: Run,
  id: string,
  report: (step: string) => void,
): Promise<{ readonly before: string; readonly after: string }> {
  const params = { id };
  const currentDrain = async () => (await membersOf(client)).find((member) => member.id === id)?.drain ?? null;
  const before = await versionOf(client, id);
  // Another node may have failed since the drain began.
  const decision = options.force === true ? null : await mayStop(client, id, ROUTES_WAIT_MS);
  if (decision?.mayStop === false)
    throw new CliError(EXIT.failure, `${stopText(id, decision)}. It stays drained until: ${FLOTILLA} undrain ${id}`);
  const { body } = await client.call('POST /v1/members/:id/restart', { params });
  report('restarts');
  await untilRestarted(`${id} to be back`, () => isBack(client, id, body.startedAt));
  const after = await versionOf(client, id);
  if (isForeign(await currentDrain(), options)) {
    report(`stays drained for another reason; to end that: ${FLOTILLA} undrain ${id}`);
    return { before, after };
  }
  await client.call('DELETE /v1/members/:id/drain', { params });
  const isSettled = (member: MemberStatus): boolean => isHealthy(member) || unhealthy.includes(member.id);
  await untilRestarted(`${id} to be ready`, async () => (await membersOf(client)).every(isSettled));
  report('in service');
  return { before, after };
}

/**
 * A node that was just restarted is ready before its BGP sessions are established, so its routes get time to return.
 * The drain of a node that is leaving ends by itself, so a conflict with it is retried too.
 */
async function startDrain(client: ApiClient, id: string, options: CallOptions): Promise<void> {
  const [routesReturn, leavingEnds] = [new Deadline(ROUTES_WAIT_MS), new Deadline(RESTART_WAIT_MS)];
  let isAnyLeaving = false;
  const request = async (): Promise<void> => {
    isAnyLeaving = (await membersOf(client)).some(isLeaving);
    await client.call('PUT /v1/members/:id/drain', { ...options, params: { id } });
  };
  const retries = (error: Error): boolean => {
    if (!(error instanceof ApiError)) return false;
    if (isAnyLeaving && error.code === 'CONFLICT') return !leavingEnds.hasPassed;
    return error.details.some((detail) => detail.path === 'steering.bgp') && !routesReturn.hasPassed;
  };
  await waitFor(request, { everyMs: DRAIN_POLL_MS, retries });
}

/** Waits through outages, but not after a cancellation, because the next drain of the node would then restart it. */
async function untilDrained(client: ApiClient, id: string): Promise<void> {
  const check = async (): Promise<NotYet | null> => {
    const cancelled = explainOn('NOT_FOUND', `the drain of ${id} was cancelled; to continue, run the command again`);
    const { phase } = await client.get('GET /v1/members/:id/drain', { params: { id } }).catch(cancelled);
    return phase === 'drained' ? null : new NotYet();
  };
  await waitFor(check, {
    everyMs: DRAIN_POLL_MS,
    retries: isTransient,
    onProgress({ reason, error }) {
      if (error !== undefined) remark(`waiting: ${reason}`);
    },
  });
}

const versionOf = async (client: ApiClient, id: string): Promise<string> =>
  (await client.get('GET /v1/members/:id/status', { params: { id } })).node.version;

/**
 * Returns true once the node has restarted, has caught up, and is not ready only because it is drained or a witness.
 */
async function isBack(client: ApiClient, id: string, startedAt: string): Promise<boolean> {
  const status = await client.get('GET /v1/members/:id/status', { params: { id } });
  return status.node.startedAt !== startedAt && status.quorum && !hasProblem(status) && !hasAnnouncedStop(status);
}

function isHealthy({ alive, operational, drain, witness }: MemberStatus): boolean {
  return alive && (operational || drain !== null || witness);
}

/** Waits for a stage of a restart. Errors of all kinds are expected meanwhile, so they count as "not yet". */
async function untilRestarted(what: string, condition: () => Promise<boolean>): Promise<void> {
  await waitFor(async () => ((await condition()) ? null : new NotYet()), {
    everyMs: DRAIN_POLL_MS,
    deadline: new Deadline(RESTART_WAIT_MS),
    retries: () => true,
    onTimeout({ reason, error }) {
      remark(`last response: ${String(error ?? reason)}`);
      throw new CliError(EXIT.failure, `timed out waiting for ${what}; solve the problem and run the command again`);
    },
  });
}
