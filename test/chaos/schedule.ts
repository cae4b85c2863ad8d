/**
 * Schedules overlapping faults. A seed determines the faults, their targets and their durations. At most `atOnce` are
 * active at a time, and at most one per node. The injected faults are counted, so that a run with too little coverage
 * is noticed.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiCall } from '../harness/api.ts';
import type { SeededRandom } from '../harness/random.ts';

const STATUS_TIMEOUT_MS = 400;
const BETWEEN_MS: readonly [number, number] = [200, 1_200];

/** The target of a fault: a process or a container. */
export interface Target {
  readonly id: string;
  readonly call: ApiCall;
}

export interface FaultOn<S, N extends Target> {
  readonly name: string;
  /** The minimum and maximum duration of the fault. */
  readonly lastsMs: readonly [number, number];
  /** Returns false if this machine cannot inject the fault. */
  readonly possible?: (context: S) => boolean;
  /** Injects the fault and returns a function that undoes it. */
  readonly begin: (context: S, node: N) => Promise<() => Promise<void> | void>;
  /** Set if the fault affects several nodes. Such a fault is never combined with others. */
  readonly alone?: boolean;
  /** The role of the node to target. */
  readonly on: 'leader' | 'follower' | 'any';
}

interface HasRandom {
  readonly random: SeededRandom;
}

export interface ScheduleOptions<S, N extends Target> {
  /** Called before each fault with the number of faults so far. */
  readonly isDone: (count: number) => boolean;
  readonly atOnce: number;
  readonly nodes: readonly N[];
  readonly faults: readonly FaultOn<S, N>[];
  readonly log?: (text: string) => void;
}

/** Polls all nodes once and returns the leader with the highest term, or null if none responds as leader. */
async function currentLeader<N extends Target>(nodes: readonly N[]): Promise<N | null> {
  const polls = nodes.map(async (node) => {
    const { body } = await node.call('GET', '/v1/status', { timeoutMs: STATUS_TIMEOUT_MS });
    return body.role === 'leader' ? { node, term: body.term as number } : null;
  });
  const found = (await Promise.allSettled(polls)).flatMap((poll) => (poll.status === 'fulfilled' ? poll.value : null));
  const leaders = found.filter((leader) => leader !== null).toSorted((a, b) => b.term - a.term);
  return leaders[0]?.node ?? null;
}

export async function pickTarget<S, N extends Target>(
  nodes: readonly N[],
  random: SeededRandom,
  { on }: FaultOn<S, N>,
): Promise<N> {
  const leader = await currentLeader(nodes);
  if (on === 'leader' && leader !== null) return leader;
  return random.pick(on === 'follower' ? nodes.filter((node) => node !== leader) : nodes);
}

/** Injects a fault, waits for its duration, and undoes it. */
export async function injectFault<S extends HasRandom, N extends Target>(
  context: S,
  fault: FaultOn<S, N>,
  node: N,
): Promise<void> {
  const undo = await fault.begin(context, node);
  await sleep(context.random.integer(...fault.lastsMs));
  await undo();
}

/**
 * Returns how often each fault was injected, and rejects if one could not be undone. The sequence of faults and their
 * durations depend only on the seed: a fault whose target is busy waits for it.
 */
export async function runCombined<S extends HasRandom, N extends Target>(
  context: S,
  options: ScheduleOptions<S, N>,
): Promise<ReadonlyMap<string, number>> {
  const { isDone, atOnce, nodes, log = () => undefined } = options;
  const faults = options.faults.filter((fault) => fault.alone !== true && (fault.possible?.(context) ?? true));
  /** The active faults, by target ID. */
  const active = new Map<string, Promise<void>>();
  const counts = new Map<string, number>();
  const errors: Error[] = [];
  for (let count = 0; !isDone(count) && errors.length === 0; count += 1) {
    const fault = context.random.pick(faults);
    const random = context.random.fork();
    if (active.size >= atOnce) await Promise.race(active.values());
    const node = await pickTarget(nodes, context.random.fork(), fault);
    const target = fault.name === 'backend killed' ? 'backends' : node.id;
    await active.get(target);
    counts.set(fault.name, (counts.get(fault.name) ?? 0) + 1);
    log(`${fault.name}: ${target}`);
    const task = injectFault({ ...context, random }, fault, node)
      .catch((error: unknown) => {
        errors.push(new Error(`${fault.name} on ${target}: ${(error as Error).message}`, { cause: error }));
      })
      .finally(() => active.delete(target));
    active.set(target, task);
    await sleep(context.random.integer(...BETWEEN_MS));
  }
  await Promise.all(active.values());
  if (errors[0] !== undefined) throw errors[0];
  return counts;
}
