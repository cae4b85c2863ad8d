/**
 * The faults to inject into a cluster of processes. Each `begin` returns a function that undoes the fault. Faults
 * overlap in combined runs, so none may assume that it is the only one. Faults that end a process notify the workload,
 * which accounts for the aborted requests.
 */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@flotilla/shared/testing';
import type { TestResponse } from '../harness/api.ts';
import type { Cluster, ClusterNode } from '../harness/cluster.ts';
import type { SeededRandom } from '../harness/random.ts';
import type { FaultOn } from './schedule.ts';

const ERRNO_EIO = 5;
const RECOVERY_MS = 60_000;
const ALL_VOTE_MAX_COUNT = 5;
const SUSPECTED_MS = 2_500;

export interface FaultContext {
  readonly cluster: Cluster;
  readonly random: SeededRandom;
  /** Called before the node's process ends. `onUp` is called when the node is ready again. */
  readonly onDown: (id: string) => void;
  readonly onUp: (id: string) => void;
  /** Kills the backend by calling `kill`, and accounts for the requests that this aborts. */
  readonly killBackend: (id: string, kill: () => Promise<unknown>) => Promise<void>;
  /** Called when every node considers the backend up again. */
  readonly onBackendUp: (id: string) => void;
}

export type Fault = FaultOn<FaultContext, ClusterNode>;

const others = (context: FaultContext, node: ClusterNode): string[] =>
  context.cluster.nodes.filter((other) => other !== node).map(({ id }) => id);

async function restart({ onUp }: FaultContext, node: ClusterNode): Promise<void> {
  node.process.start();
  await node.waitReady(RECOVERY_MS);
  onUp(node.id);
}

const kill: Fault['begin'] = async (context, node) => {
  context.onDown(node.id);
  await node.process.end('SIGKILL');
  return () => restart(context, node);
};

/** A graceful shutdown: the node transfers leadership and finishes its requests. */
const stop: Fault['begin'] = async (context, node) => {
  context.onDown(node.id);
  await node.process.end('SIGTERM');
  return () => restart(context, node);
};

const killOthers: Fault['begin'] = async (context, node) => {
  const rest = context.cluster.nodes.filter((other) => other !== node);
  for (const other of rest) context.onDown(other.id);
  await Promise.all(rest.map((other) => other.process.end('SIGKILL')));
  return async () => {
    await Promise.all(rest.map((other) => restart(context, other)));
  };
};

/** Simulates a power outage. The nodes restart independently, in any order. */
const killAll: Fault['begin'] = async (context) => {
  const { nodes } = context.cluster;
  for (const { id } of nodes) context.onDown(id);
  await Promise.all(nodes.map((node) => node.process.end('SIGKILL')));
  return async () => {
    await Promise.all(nodes.map((node) => restart(context, node)));
  };
};

const pause: Fault['begin'] = (_context, node) => {
  node.process.signal('SIGSTOP');
  return Promise.resolve(() => node.process.signal('SIGCONT'));
};

const isolate: Fault['begin'] = (context, node) => {
  const { relays } = context.cluster;
  const rest = others(context, node);
  relays.partition([node.id], rest);
  return Promise.resolve(() => relays.partition([node.id], rest, { kind: 'pass' }));
};

/** Blocks the node's outgoing (`mute`) or incoming (`deaf`) bytes, regardless of which side opened the connection. */
export const oneWay =
  (direction: 'mute' | 'deaf'): Fault['begin'] =>
  (context, node) => {
    const { relays } = context.cluster;
    const setAll = (kind: 'hold' | 'pass'): void => {
      for (const other of others(context, node)) {
        if (direction === 'mute') relays.set(node.id, other, { kind });
        else relays.set(other, node.id, { kind });
      }
    };
    setAll('hold');
    return Promise.resolve(() => setAll('pass'));
  };

const slowLinks: Fault['begin'] = (context, node) => {
  const { relays } = context.cluster;
  const rest = others(context, node);
  relays.partition([node.id], rest, { kind: 'delay', delayMs: context.random.integer(20, 150) });
  return Promise.resolve(() => relays.partition([node.id], rest, { kind: 'pass' }));
};

const breakLinks: Fault['begin'] = async (context, node) => {
  for (let round = 0; round < 10; round += 1) {
    for (const other of others(context, node)) context.cluster.relays.reset(node.id, other);
    await sleep(context.random.integer(20, 200));
  }
  return () => undefined;
};

const transfer: Fault['begin'] = async (context, node) => {
  const listed = context.cluster.nodes.length > ALL_VOTE_MAX_COUNT ? await members(context) : null;
  const canLead = (other: string): boolean => listed?.some(({ id, voter }) => id === other && voter) ?? true;
  const to = context.random.pick(others(context, node).filter(canLead));
  // The transfer may be rejected, because in combined runs the target can be down.
  await node.call('POST', '/v1/leader/transfer', { body: { to } }).catch(() => undefined);
  return () => undefined;
};

interface Member {
  readonly id: string;
  readonly voter: boolean;
}

/** Returns the member list from the first node that can serve a consistent read. */
export async function members({ cluster }: FaultContext): Promise<readonly Member[]> {
  return waitFor(
    'the list of members',
    async () => {
      const running = cluster.nodes.filter(({ process }) => process.isRunning);
      // At most two nodes have a fault at a time, and each request makes a node poll all of its peers.
      const responses = running.slice(0, 3).map((node) => node.call('GET', '/v1/members', { timeoutMs: 3_000 }));
      const { body } = await Promise.any(responses.map(async (response) => requireOk(await response)));
      return body.items as Member[];
    },
    { timeoutMs: RECOVERY_MS, everyMs: 100 },
  );
}

function requireOk(reply: TestResponse): TestResponse {
  if (reply.status !== 200) throw new Error(`status ${reply.status}`);
  return reply;
}

/**
 * Removes the node from the cluster. Returns false if the removal is rejected, as it should be if it would cost the
 * quorum. A request with an unknown outcome may still take effect later, so it is retried until it succeeds.
 */
function removeMember({ cluster }: FaultContext, node: ClusterNode): Promise<boolean> {
  let wasRequested = false;
  const tryRemove = async (): Promise<{ readonly removed: boolean } | null> => {
    const other = cluster.nodes.find((candidate) => candidate !== node && candidate.process.isRunning);
    const reply = await other?.call('DELETE', `/v1/members/${node.id}`).catch(() => null);
    if (reply?.status === 409 && !wasRequested) return { removed: false };
    wasRequested = true;
    return reply?.status === 404 || (reply?.status ?? 500) < 300 ? { removed: true } : null;
  };
  const options = { timeoutMs: RECOVERY_MS, everyMs: 200 };
  return waitFor(`${node.id} to be removed`, tryRemove, options).then((outcome) => outcome.removed);
}

/** Removes the node, wipes its Raft data, and lets it rejoin as a new replica. */
const replace: Fault['begin'] = async (context, node) => {
  const { cluster, onDown } = context;
  // The node counts as down from here on, because a removed member rejects requests.
  onDown(node.id);
  if (!(await removeMember(context, node))) {
    context.onUp(node.id);
    return () => undefined;
  }
  await node.process.end('SIGKILL');
  rmSync(`${node.dataDir}/raft`, { recursive: true, force: true });
  await node.joinThrough(context.random.pick(cluster.nodes.filter((candidate) => candidate !== node)));
  return async () => {
    await restart(context, node);
    const needsVote = cluster.nodes.length <= ALL_VOTE_MAX_COUNT;
    const isBack = async (): Promise<boolean> =>
      (await members(context)).some(({ id, voter }) => id === node.id && (voter || !needsVote));
    await waitFor(`${node.id} to be a full member again`, isBack, { timeoutMs: RECOVERY_MS, everyMs: 100 });
  };
};

const stepClock: Fault['begin'] = ({ cluster, random }, node) => {
  const hours = random.pick([-26, -1, 1, 26]);
  cluster.faults.stepClock(node.id, hours * 3_600);
  return Promise.resolve(() => cluster.faults.stepClock(node.id, 0));
};

const slowDisk: Fault['begin'] = ({ cluster, random }, node) => {
  cluster.faults.slowDisk(node.id, random.pick([30, 150, 1_500]));
  return Promise.resolve(() => cluster.faults.slowDisk(node.id, 0));
};

const fillDisk: Fault['begin'] = async ({ cluster }, node) => {
  await cluster.faults.fillDisk(node.dataDir);
  return () => cluster.faults.freeDisk(node.dataDir);
};

/** Makes fdatasync fail. The node must exit, because a disk that has failed a sync cannot be trusted. */
const failDisk: Fault['begin'] = async (context, node) => {
  context.onDown(node.id);
  context.cluster.faults.failDisk(node.id, node.process.pid, 'posix/io/sync/fdatasync', ERRNO_EIO);
  await node.process.waitForEnd();
  return () => restart(context, node);
};

const killBackend: Fault['begin'] = async (context) => {
  const { backends } = context.cluster;
  const backend = context.random.pick(backends.filter(({ isRunning }) => isRunning));
  await context.killBackend(backend.id, () => backend.kill());
  return async () => {
    await backend.start();
    await waitForBackend(context, backend.id);
  };
};

/** Waits until every node uses a recovered backend again, and notifies the workload. */
export async function waitForBackend(context: FaultContext, id: string): Promise<void> {
  const { nodes } = context.cluster;
  const isUp = async (node: ClusterNode): Promise<boolean> => {
    const { body } = await node.call('GET', '/v1/health?consistency=local', { timeoutMs: 3_000 });
    const items = body.items as { readonly backend: string; readonly verdict: string }[];
    return items.some((item) => item.backend === id && item.verdict === 'up');
  };
  const isUpEverywhere = async (): Promise<boolean> => (await Promise.all(nodes.map(isUp))).every(Boolean);
  await waitFor(`${id} to be up`, isUpEverywhere, { timeoutMs: RECOVERY_MS, everyMs: 50 });
  // A proxy thread that recently failed to connect avoids the backend for a little longer.
  await sleep(SUSPECTED_MS);
  context.onBackendUp(id);
}

const hasClocks = ({ cluster }: FaultContext): boolean => cluster.faults.hasClocks;
export const hasSlowDisks = ({ cluster }: FaultContext): boolean => cluster.faults.hasSlowDisks;
const hasFailingDisks = ({ cluster }: FaultContext): boolean => cluster.faults.hasFailingDisks;
const hasSmallDisks = ({ cluster }: FaultContext): boolean => cluster.faults.hasSmallDisks;

const SHORT: readonly [number, number] = [1_000, 3_000];

/** All faults, in the order of the report. */
export const FAULTS: readonly Fault[] = [
  { name: 'leader killed', on: 'leader', lastsMs: SHORT, begin: kill },
  { name: 'follower killed', on: 'follower', lastsMs: SHORT, begin: kill },
  { name: 'all others killed', on: 'any', lastsMs: [2_000, 4_000], begin: killOthers, alone: true },
  { name: 'all killed at once', on: 'any', lastsMs: [0, 500], begin: killAll, alone: true },
  { name: 'leader stopped gracefully', on: 'leader', lastsMs: SHORT, begin: stop },
  { name: 'leader paused', on: 'leader', lastsMs: SHORT, begin: pause },
  { name: 'follower paused', on: 'follower', lastsMs: SHORT, begin: pause },
  { name: 'leader cut off', on: 'leader', lastsMs: [2_000, 5_000], begin: isolate },
  { name: 'follower cut off', on: 'follower', lastsMs: [2_000, 5_000], begin: isolate },
  { name: 'leader cannot send', on: 'leader', lastsMs: [2_000, 5_000], begin: oneWay('mute') },
  { name: 'leader cannot receive', on: 'leader', lastsMs: [2_000, 5_000], begin: oneWay('deaf') },
  { name: 'links slow', on: 'any', lastsMs: [2_000, 4_000], begin: slowLinks },
  { name: 'links reset repeatedly', on: 'any', lastsMs: [0, 500], begin: breakLinks },
  { name: 'leadership handed over', on: 'leader', lastsMs: [200, 800], begin: transfer },
  { name: 'member removed, wiped, joined', on: 'follower', lastsMs: [500, 1_500], begin: replace },
  { name: 'clock steps', on: 'any', lastsMs: [2_000, 4_000], begin: stepClock, possible: hasClocks },
  { name: 'slow disk', on: 'leader', lastsMs: [2_000, 4_000], begin: slowDisk, possible: hasSlowDisks },
  { name: 'disk fails', on: 'any', lastsMs: [500, 1_500], begin: failDisk, possible: hasFailingDisks },
  { name: 'disk full', on: 'leader', lastsMs: [6_000, 8_000], begin: fillDisk, possible: hasSmallDisks },
  { name: 'backend killed', on: 'any', lastsMs: [1_500, 3_000], begin: killBackend },
];
