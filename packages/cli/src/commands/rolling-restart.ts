/**
 * `flotilla rolling-restart`: every node drained, restarted in place and taken back, one after the other, the leader last.
 * What is done is in the cluster, not here: a command that was interrupted is simply given again.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { VERSION } from '@flotilla/node';
import { EXIT } from '@flotilla/shared';
import { examples, FLOTILLA } from '../invocation.ts';
import { CliError } from '../cli-error.ts';
import { type ApiClient, ApiError } from '../client/api-client.ts';
import { DRAIN_POLL_MS, RESTART_WAIT_MS, ROUTES_WAIT_MS } from '../limits.ts';
import { colors, remark } from '../output/terminal.ts';
import { apiCommand, apiContext, showStep } from './api-command.ts';
import { drainMs } from './operate.ts';

interface Options {
  readonly nodes?: string;
  readonly deadline?: number;
  readonly propagation?: number;
  readonly reason: string;
  readonly force?: boolean;
}

interface Member {
  readonly id: string;
  readonly role: string;
  readonly voter: boolean;
  readonly alive: boolean;
  readonly ready: boolean;
  /** Ready, or without anything to serve. Older versions call that ready. */
  readonly operational?: boolean;
  readonly drain: object | null;
  /** Votes only, and is never ready. Not told by nodes of the first release. */
  readonly witness?: boolean;
}

interface Unchanged {
  readonly id: string;
  readonly version: string;
}

/** Code that a running process cannot reach looks like a restart that went well. */
function otherCode(nodes: readonly Unchanged[]): string {
  const [{ id }] = nodes as [Unchanged];
  return `Same version as before: ${nodes.map((node) => `${node.id} runs ${node.version}`).join(', ')}; this command is ${VERSION}.
If you installed a new version on the nodes, their processes do not find it: see "restarting in place" in their logs. Replace the
processes one by one: ${FLOTILLA} drain ${id} --then-stop, start it from the new directory, ${FLOTILLA} undrain ${id}`;
}

export function registerRollingRestart(program: Command): void {
  program.addCommand(
    apiCommand('rolling-restart', 'Restart all nodes one by one, draining each first')
      .option('--nodes <list>', 'nodes to restart, in this order: n2,n3 (default: all, the leader last)')
      .option(
        '--propagation <time>',
        'time for the load balancer or DNS in front to react (default: drainPropagationMs)',
        drainMs,
      )
      .option('--deadline <time>', 'time after which remaining connections are closed (default: 30s)', drainMs)
      .option('--reason <text>', 'reason, shown to other operators', 'rolling restart')
      .option('--force', 'drain each node even if no ready node, no quorum or no BGP route remains')
      .action(async (options: Options, command: Command) => {
        const { client, format } = apiContext(command);
        const members = await membersOf(client);
        const unfit = members.filter((member) => !isInPlace(member));
        if (unfit.length > 0) {
          const ids = unfit.map(({ id }) => id).join(', ');
          throw new CliError(EXIT.failure, `not started: ${ids} not ready; all nodes must be ready first`);
        }
        const unchanged: Unchanged[] = [];
        for (const id of orderOf(members, options.nodes)) {
          const versions = await restartOne(client, id, options, (step) =>
            showStep(format, `${id}: ${step}`, { id, step }),
          );
          if (versions.after === versions.before && versions.after !== VERSION)
            unchanged.push({ id, version: versions.after });
        }
        showStep(format, 'all nodes were restarted', { step: 'every node was restarted' });
        if (unchanged.length > 0) remark(colors.yellow(otherCode(unchanged)));
      })
      .addHelpText(
        'after',
        `
This reloads the code of each node from disk. The process, its pid and its environment stay the same. If the command is
interrupted, run it again. To return a drained node to service: ${FLOTILLA} undrain n2
${examples('rolling-restart', 'rolling-restart --propagation 10000 --deadline 60000', 'rolling-restart --nodes n2,n3')}`,
      ),
  );
}

const membersOf = async (client: ApiClient): Promise<readonly Member[]> =>
  (await client.get<{ items: readonly Member[] }>('/v1/members')).items;

/** The leader last: leadership moves once. */
function orderOf(members: readonly Member[], wanted: string | undefined): string[] {
  const ids = members.toSorted((a, b) => Number(a.role === 'leader') - Number(b.role === 'leader')).map(({ id }) => id);
  if (wanted === undefined) return ids;
  const chosen = wanted.split(',').map((id) => id.trim());
  for (const id of chosen) if (!ids.includes(id)) throw new CliError(EXIT.usage, `${id} is not a member`);
  return chosen;
}

async function restartOne(
  client: ApiClient,
  id: string,
  options: Options,
  tell: (step: string) => void,
): Promise<{ readonly before: string; readonly after: string }> {
  const drain = `/v1/members/${id}/drain`;
  const { propagation: propagationMs, deadline: deadlineMs, reason } = options;
  const terms = {
    ...(propagationMs !== undefined && { propagationMs }),
    ...(deadlineMs !== undefined && { deadlineMs }),
  };
  await startDrain(client, options.force === true ? `${drain}?force=true` : drain, { reason, ...terms });
  tell('drains');
  await until(
    `${id} to be drained`,
    async () => (await client.get<{ phase: string }>(drain)).phase === 'drained',
    null,
  );
  const before = await versionOf(client, id);
  const { body } = await client.call<{ startedAt: string }>({ method: 'POST', path: `/v1/members/${id}/restart` });
  tell('restarts');
  await until(`${id} to be back`, () => isBack(client, id, body.startedAt), RESTART_WAIT_MS);
  const after = await versionOf(client, id);
  await client.call({ method: 'DELETE', path: drain });
  await until(`${id} to be ready`, async () => isFit(await membersOf(client)), RESTART_WAIT_MS);
  tell('in service');
  return { before, after };
}

/** A node that was just restarted is ready before its BGP sessions are established, so its routes get time to return. */
async function startDrain(client: ApiClient, path: string, body: object): Promise<void> {
  const deadlineMs = performance.now() + ROUTES_WAIT_MS;
  for (;;) {
    try {
      return void (await client.call({ method: 'PUT', path, body }));
    } catch (error) {
      const isLastRoute = error instanceof ApiError && error.details.some((detail) => detail.path === 'steering.bgp');
      if (!isLastRoute || performance.now() > deadlineMs) throw error;
    }
    await sleep(DRAIN_POLL_MS);
  }
}

const versionOf = async (client: ApiClient, id: string): Promise<string> =>
  (await client.get<{ node: { version: string } }>(`/v1/members/${id}/status`)).node.version;

/** Started anew, caught up, and not ready only because it is drained. */
async function isBack(client: ApiClient, id: string, startedAt: string): Promise<boolean> {
  const status = await client.get<{ node: { startedAt: string }; quorum: boolean; reasons: readonly string[] }>(
    `/v1/members/${id}/status`,
  );
  return (
    status.node.startedAt !== startedAt &&
    status.quorum &&
    status.reasons.every((reason) => reason === 'draining' || reason.startsWith('witness:'))
  );
}

const isFit = (members: readonly Member[]): boolean => members.every(isInPlace);

function isInPlace({ alive, ready, operational = ready, drain, witness }: Member): boolean {
  return alive && (operational || drain !== null || witness === true);
}

/** Asks until it holds. A refusal meanwhile is part of it: the node that is asked for is away. */
async function until(what: string, holds: () => Promise<boolean>, withinMs: number | null): Promise<void> {
  const deadlineMs = withinMs === null ? Infinity : performance.now() + withinMs;
  for (;;) {
    const fault = await holds().then(
      (is) => (is ? null : 'not yet'),
      (error: unknown) => String(error),
    );
    if (fault === null) return;
    if (performance.now() > deadlineMs) {
      remark(`last response: ${fault}`);
      throw new CliError(EXIT.failure, `timed out waiting for ${what}; solve the problem and run the command again`);
    }
    await sleep(DRAIN_POLL_MS);
  }
}
