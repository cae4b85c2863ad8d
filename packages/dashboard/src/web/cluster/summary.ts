/** Summarizes the state of the cluster for the banner: what is wrong, what it means and what to do. */
import type { ApiResponse, BackendHealth, ClusterCondition, MemberStatus, Topology } from '@flotilla/shared/api';
import { removalReason } from '@flotilla/shared/spare';
import { compareNames, count, duration, listed } from '../ui/format.ts';
import { isDown, isInService, poolsDown } from './health.ts';
import type { ClusterState } from './state.ts';

/** These limit the height of the banner. The pages have the full lists. */
const POOLS_NAMED_COUNT = 3;
const BACKENDS_NAMED_COUNT = 3;
const NODES_NAMED_COUNT = 5;
const WARNINGS_SHOWN_COUNT = 5;
const WARNING_MAX_CHARS = 240;

type Pool = Pick<ApiResponse<'GET /v1/pools/:name'>, 'name' | 'failOpen' | 'backends'>;

export interface Summary {
  readonly tone: 'good' | 'warn' | 'bad';
  readonly title: string;
  readonly details: readonly string[];
}

const named = (names: readonly string[]): string =>
  names.length <= NODES_NAMED_COUNT ? listed(names) : count(names.length, 'node');

/** A warning can quote a long error of a certificate authority or a provider. */
const shortened = (text: string): string =>
  text.length > WARNING_MAX_CHARS ? `${text.slice(0, WARNING_MAX_CHARS)} …` : text;

/** Returns the pools whose settings `summary` needs. */
export const namedPools = (health: readonly BackendHealth[]): string[] => poolsDown(health).slice(0, POOLS_NAMED_COUNT);

/** Returns the pools that a route uses although they are empty, or all of their backends are out of service. */
export function unservedPools({ listeners, pools }: Topology): string[] {
  const targets = listeners.flatMap(({ routes }) => routes).flatMap((route) => route.pools);
  const used = new Set(targets.filter(({ percent }) => percent > 0).map(({ pool }) => pool));
  return pools.filter(({ name, backends }) => used.has(name) && !backends.some(isInService)).map(({ name }) => name);
}

/** Providers add resources without creating a revision. A node is ready only if it has a listener. */
export const isUnconfigured = (cluster: {
  readonly status: { readonly revision: number };
  readonly members: readonly MemberStatus[];
  readonly health: readonly unknown[];
}): boolean =>
  cluster.status.revision === 0 && cluster.health.length === 0 && !cluster.members.some(({ ready }) => ready);

/** With an external log, the quorum does not depend on the other nodes. */
function quorumLossCause({ node, store }: ClusterState['status'], gone: readonly string[]): string {
  if (store !== null) return `: ${node.id} cannot use ${store.name}`;
  return gone.length === 0 ? '' : `: ${node.id} cannot reach ${named(gone)}`;
}

export function summary(
  { status, members, health }: Omit<ClusterState, 'role'>,
  pools: readonly Pool[],
  unserved: readonly string[] = [],
  conditions: ReadonlyMap<string, ClusterCondition> = new Map(),
): Summary {
  const removal = removalReason(status);
  if (removal !== null)
    return {
      tone: 'bad',
      title: `${status.node.id} was removed from the cluster`,
      details: ['The data below is outdated. Open the dashboard of a member.', `${status.node.id} was ${removal}.`],
    };
  const gone = members.filter(({ alive }) => !alive).map(({ id }) => id);
  const warnings = firstOf(
    status.warnings,
    WARNINGS_SHOWN_COUNT,
    shortened,
    (rest) => `${count(rest, 'more warning')}. \`flotilla status\` lists all.`,
  );
  const unservedLines = firstOf(
    unserved,
    POOLS_NAMED_COUNT,
    (name) => `Pool ${name} has no backend in service, so it cannot take new requests.`,
    (rest) => `${count(rest, 'more pool')} without a backend in service`,
  );
  const conditionLines = firstOf(
    [...conditions].sort(([a], [b]) => compareNames(a, b)),
    BACKENDS_NAMED_COUNT,
    ([key, { state, reason }]) => `${key} is ${state}: ${reason}`,
    (rest) => `${count(rest, 'more backend')} avoided or overloaded`,
  );
  const others = [...unservedLines, ...backendProblems(health, pools), ...conditionLines, ...warnings];
  if (!status.quorum)
    return {
      tone: 'bad',
      title: `No quorum${quorumLossCause(status, gone)}`,
      details: [
        `This node serves the clients that reach it with the state from ${duration(status.staleMs ?? 0)} ago, and avoids backends that it cannot reach.`,
        'If clients use virtual addresses, they may be unable to connect. `flotilla status` shows who has each, and what to do.',
        status.store === null
          ? 'Changes are refused until a majority is available again. Start the missing nodes or repair the network, and the cluster recovers automatically.'
          : `Changes are refused until ${status.store.name} can be used again. Repair it or the network, and the cluster recovers automatically.`,
        ...others,
      ],
    };
  const problems = [...nodeProblems(members), ...others];
  if (gone.length > 0)
    return {
      tone: 'warn',
      title: `${named(gone)} ${gone.length === 1 ? 'is' : 'are'} down`,
      details: [
        `The other nodes handle the traffic. Start ${named(gone)} again. If the machine is lost, remove the node on the Nodes page.`,
        ...problems,
      ],
    };
  if (isUnconfigured({ status, members, health }))
    return {
      tone: 'warn',
      title: 'No configuration yet',
      details: ['The nodes are running and waiting for their first listener and pool.', ...warnings],
    };
  if (problems.length > 0) return { tone: 'warn', title: 'Needs attention', details: problems };
  const ready = members.filter((member) => member.ready).length;
  return {
    tone: 'good',
    title: `Healthy: ${count(ready, 'node')} ready, ${count(health.length, 'backend')} up`,
    details: [],
  };
}

/** Describes the first items, and counts the rest. */
function firstOf<T>(
  items: readonly T[],
  most: number,
  describe: (item: T) => string,
  rest: (count: number) => string,
): string[] {
  const lines = items.slice(0, most).map(describe);
  return items.length > most ? [...lines, `… and ${rest(items.length - most)}`] : lines;
}

function nodeProblems(members: readonly MemberStatus[]): string[] {
  const describe = ({ id, drain, reasons }: MemberStatus): string => {
    if (drain === null || drain.fence) return `${id} is not ready: ${drain?.reason ?? reasons.join('; ')}`;
    return drain.phase === 'drained'
      ? `${id} is out of service (drained). Return it to service on the Nodes page.`
      : `${id} is being drained. The Nodes page shows the progress.`;
  };
  const troubled = members.filter(({ alive, ready, witness }) => alive && !ready && !witness);
  return firstOf(troubled, NODES_NAMED_COUNT, describe, (rest) => `${count(rest, 'more node')} not in service`);
}

function poolDownText(name: string, pools: readonly Pool[], health: readonly BackendHealth[]): string {
  const problem = `All backends of pool ${name} are down`;
  const pool = pools.find((item) => item.name === name);
  if (pool === undefined) return `${problem}.`;
  // `failOpen` ignores verdicts, but not states and weights.
  const excluded = new Set(pool.backends.filter((backend) => !isInService(backend)).map(({ id }) => id));
  return pool.failOpen && health.some((item) => item.pool === name && !excluded.has(item.backend))
    ? `${problem}; requests are still sent to them because failOpen is set.`
    : `${problem}; its requests fail with 503.`;
}

function backendProblems(health: readonly BackendHealth[], pools: readonly Pool[]): string[] {
  const dead = new Set(poolsDown(health));
  const describe = ({ pool, backend, verdict, reason, avoidedHere }: BackendHealth): string =>
    avoidedHere ? `This node avoids ${pool}/${backend}` : `${pool}/${backend} is ${verdict}: ${reason}`;
  return [
    ...firstOf(
      [...dead],
      POOLS_NAMED_COUNT,
      (name) => poolDownText(name, pools, health),
      (rest) => `${count(rest, 'more pool')} down`,
    ),
    ...firstOf(
      health.filter((item) => (isDown(item) || item.usedHere === true) && !dead.has(item.pool)),
      BACKENDS_NAMED_COUNT,
      describe,
      (rest) => `${count(rest, 'more backend')} down`,
    ),
  ];
}
