/**
 * Faults one upon the other: a seed decides which, on whom, for how long; up to so many stand at once, none on a node that
 * another one has in hand. Says what it did, so that a run that exercised too little is seen.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiCall } from '../harness/api.ts';
import type { SeededRandom } from '../harness/random.ts';

const STATUS_TIMEOUT_MS = 400;
const BETWEEN_MS: readonly [number, number] = [200, 1_200];

/** Whom faults are done to: a process or a container. */
export interface Target {
  readonly id: string;
  readonly call: ApiCall;
}

export interface FaultOn<S, N extends Target> {
  readonly name: string;
  /** How long it stands before it is undone. */
  readonly lastsMs: readonly [number, number];
  /** False where this machine cannot. */
  readonly possible?: (stage: S) => boolean;
  /** Answers how to undo it. */
  readonly begin: (stage: S, node: N) => Promise<() => Promise<void> | void>;
  /** It has more than one node in hand: never combined with others. */
  readonly alone?: boolean;
  /** `leader`: the node that leads; `any`: any; `follower`: any that does not lead. */
  readonly on: 'leader' | 'follower' | 'any';
}

interface Chance {
  readonly random: SeededRandom;
}

export interface ScheduleOptions<S, N extends Target> {
  /** Called before each fault with the number of faults so far. */
  readonly isDone: (count: number) => boolean;
  readonly atOnce: number;
  readonly nodes: readonly N[];
  readonly faults: readonly FaultOn<S, N>[];
  readonly say?: (text: string) => void;
}

/** Who leads as far as a short look can tell. */
async function presentLeader<N extends Target>(nodes: readonly N[]): Promise<N | null> {
  const looks = nodes.map(async (node) => {
    const { body } = await node.call('GET', '/v1/status', { timeoutMs: STATUS_TIMEOUT_MS });
    return body.role === 'leader' ? { node, term: body.term as number } : null;
  });
  const found = (await Promise.allSettled(looks)).flatMap((look) => (look.status === 'fulfilled' ? look.value : null));
  const leaders = found.filter((look) => look !== null).toSorted((a, b) => b.term - a.term);
  return leaders[0]?.node ?? null;
}

export async function targetOf<S, N extends Target>(
  nodes: readonly N[],
  random: SeededRandom,
  { on }: FaultOn<S, N>,
): Promise<N> {
  const leader = await presentLeader(nodes);
  if (on === 'leader' && leader !== null) return leader;
  return random.pick(on === 'follower' ? nodes.filter((node) => node !== leader) : nodes);
}

/** Begins, lets it stand, undoes it. */
export async function endure<S extends Chance, N extends Target>(
  stage: S,
  fault: FaultOn<S, N>,
  node: N,
): Promise<void> {
  const undo = await fault.begin(stage, node);
  await sleep(stage.random.integer(...fault.lastsMs));
  await undo();
}

/**
 * Returns how often each fault was injected, and rejects if one could not be undone. The sequence of faults and their durations
 * depend only on the seed: a fault whose target is busy waits for it.
 */
export async function runCombined<S extends Chance, N extends Target>(
  stage: S,
  options: ScheduleOptions<S, N>,
): Promise<ReadonlyMap<string, number>> {
  const { isDone, atOnce, nodes, say = () => undefined } = options;
  const faults = options.faults.filter((fault) => fault.alone !== true && (fault.possible?.(stage) ?? true));
  /** By the id of the target. */
  const active = new Map<string, Promise<void>>();
  const counts = new Map<string, number>();
  const errors: Error[] = [];
  for (let count = 0; !isDone(count) && errors.length === 0; count += 1) {
    const fault = stage.random.pick(faults);
    const random = stage.random.fork();
    if (active.size >= atOnce) await Promise.race(active.values());
    const node = await targetOf(nodes, stage.random.fork(), fault);
    const target = fault.name === 'backend killed' ? 'backends' : node.id;
    await active.get(target);
    counts.set(fault.name, (counts.get(fault.name) ?? 0) + 1);
    say(`${fault.name}: ${target}`);
    const task = endure({ ...stage, random }, fault, node)
      .catch((error: unknown) => {
        errors.push(new Error(`${fault.name} on ${target}: ${(error as Error).message}`, { cause: error }));
      })
      .finally(() => active.delete(target));
    active.set(target, task);
    await sleep(stage.random.integer(...BETWEEN_MS));
  }
  await Promise.all(active.values());
  if (errors[0] !== undefined) throw errors[0];
  return counts;
}
