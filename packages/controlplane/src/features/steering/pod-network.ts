/**
 * Checks whether this node reaches the pods. They have no health checks here, and after a reboot the node runs before
 * the network plug-in has restored the routes to them. `state/pod-reachability.ts` compares the results of the nodes.
 *
 * A round of probes passes if one pod responds, even with a refusal. That is too weak after a reboot, when routes
 * return one by one and the default gateway may refuse in the place of a pod. A node therefore starts with a proof:
 * a pod on each sampled machine must accept a connection on its own port.
 *
 * | phase | a round passes if | a round with pods first sets the result to | next phase |
 * |---|---|---|---|
 * | `proving` | the proof is complete, and a pod responds | `unreached` | `running` after a pass, `unproven` at the deadline |
 * | `unproven` | a pod responds | `unreached` | `running` after a pass |
 * | `running` | a pod responds | (unchanged) | none, so new pods need no proof |
 *
 * The deadline is `PROOF_MAX_MS` after the first round, or `NEXT_PROOF_MAX_MS` after the last proof of a machine.
 * Each round then changes the result that the node reports:
 *
 * | result | the round passes | it fails | there are no pods |
 * |---|---|---|---|
 * | `reached` | `reached` | none | none |
 * | none | `reached` after `CERTAIN_ROUNDS_COUNT` in a row | `unreached` after as many in a row | none |
 * | `unreached` | none | `unreached` | none |
 */
import { parseAddress } from '@flotilla/shared/schema';
import { interfaceAddresses } from '../../node/public-addresses.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { probeConnection } from '../health/index.ts';
import { machineAddress, machineOf } from '../health/state/index.ts';
import type { PodReach } from './state/tables.ts';

const INTERVAL_MS = 1_000;
const TIMEOUT_MS = 500;
const SAMPLE_COUNT = 8;
/**
 * A result is withdrawn at once, but its opposite needs this many rounds. If the pods themselves fail or return, the
 * nodes therefore do not contradict each other, although they notice it at different times.
 */
const CERTAIN_ROUNDS_COUNT = 4;
/** The pod's kernel refuses connections to the discard port, so the application sees nothing. */
const CLOSED_PORT = 9;
/** Limits the wait for proof, because the cause may be a pod that is ready but accepts no connections. */
const PROOF_MAX_MS = 60_000;
/** Routes return within seconds of each other. A machine that stays unproven for longer probably denies ingress. */
const NEXT_PROOF_MAX_MS = 10_000;

interface Pod {
  readonly key: string;
  readonly host: string;
  readonly port: number;
  readonly machine: string;
  readonly isLocal: boolean;
}

type Phase = 'proving' | 'unproven' | 'running';
type Outcome = 'passed' | 'failed' | 'no-pods';

export class PodNetwork {
  /** The number of consecutive rounds that passed, or if negative, that failed. It is 0 while there are no pods. */
  #streak = 0;
  /** While this pod responds, no other is probed. */
  #responder: Pod | undefined;
  /** True if pods respond only on their own ports, as under a NetworkPolicy. */
  #isFiltered = false;
  #hasPassed = false;
  /** The machines on which a pod has accepted a connection. */
  readonly #proven = new Set<string>();
  #proofEndsMs: number | undefined;
  #isRunning = false;
  #dueMs = 0;

  /** Undefined if there are no pods, or if the result has just changed. */
  get reach(): PodReach | undefined {
    if (Math.abs(this.#streak) < CERTAIN_ROUNDS_COUNT) return undefined;
    return this.#streak > 0 ? 'reached' : 'unreached';
  }

  /** Runs a round if one is due. */
  async check(state: ReadonlyState, nowMs = performance.now()): Promise<void> {
    if (this.#isRunning || nowMs < this.#dueMs) return;
    this.#dueMs = nowMs + INTERVAL_MS;
    this.#isRunning = true;
    this.#proofEndsMs ??= nowMs + PROOF_MAX_MS;
    try {
      const provenCount = this.#proven.size;
      const outcome = await this.#round(state, this.#phase(nowMs, this.#proofEndsMs));
      if (this.#proven.size > provenCount) this.#proofEndsMs = nowMs + NEXT_PROOF_MAX_MS;
      this.#hasPassed ||= outcome === 'passed';
      this.#streak = nextStreak(this.#streak, outcome);
    } finally {
      this.#isRunning = false;
    }
  }

  #phase(nowMs: number, proofEndsMs: number): Phase {
    if (this.#hasPassed) return 'running';
    return nowMs < proofEndsMs ? 'proving' : 'unproven';
  }

  async #round(state: ReadonlyState, phase: Phase): Promise<Outcome> {
    const last = this.#responder;
    // A local responder is not reused, because remote pods may have appeared, and only those test the routes.
    if (last?.isLocal === false && state.backends.has(last.key) && isResponse(await knock(last.host))) return 'passed';
    const pods = samplePods(state);
    if (pods.length === 0) return 'no-pods';
    if (phase !== 'running') this.#streak = -CERTAIN_ROUNDS_COUNT;
    if (phase === 'proving' && !(await this.#prove(state))) return 'failed';
    return (await this.#anyResponds(pods)) ? 'passed' : 'failed';
  }

  /** Tries the closed port first. If that fails although a route exists, a NetworkPolicy may be the cause. */
  async #anyResponds(pods: readonly Pod[]): Promise<boolean> {
    const results = await Promise.all(pods.map(({ host }) => knock(host)));
    this.#responder = pods[results.findIndex(isResponse)];
    if (this.#responder !== undefined || results.every((result) => result === 'no-route')) {
      this.#isFiltered = false;
      return this.#responder !== undefined;
    }
    // The pods' own ports are probed only until one responds, because some servers block a client that keeps
    // connecting without a login.
    this.#isFiltered ||= (await Promise.all(pods.map(({ host, port }) => knock(host, port)))).some(isResponse);
    return this.#isFiltered;
  }

  /** Returns true if every sampled machine is proven. UDP pods accept no connections, so they are not sampled. */
  async #prove(state: ReadonlyState): Promise<boolean> {
    const udpPools = new Set<string | null>();
    for (const [, { listener, route }] of state.providedRoutes.entries())
      if (state.listeners.get(listener)?.protocol === 'udp') udpPools.add(route.pool);
    const open = samplePods(state, udpPools).filter(({ machine }) => !this.#proven.has(machine));
    await Promise.all(
      open.map(async ({ host, port, machine }) => {
        if ((await knock(host, port)) === 'accepted') this.#proven.add(machine);
      }),
    );
    return open.every(({ machine }) => this.#proven.has(machine));
  }
}

function nextStreak(streak: number, outcome: Outcome): number {
  if (outcome === 'no-pods') return 0;
  return outcome === 'passed' ? Math.max(streak, 0) + 1 : Math.min(streak, 0) - 1;
}

type ProbeResult = 'accepted' | 'refused' | 'no-route' | 'failure';

const isResponse = (result: ProbeResult): boolean => result === 'accepted' || result === 'refused';

function knock(host: string, port = CLOSED_PORT): Promise<ProbeResult> {
  return new Promise((resolve) =>
    probeConnection({ host, port, timeoutMs: TIMEOUT_MS }, ({ ok }, code) => {
      if (ok) resolve('accepted');
      else if (code === 'ECONNREFUSED' || code === 'ECONNRESET') resolve('refused');
      else resolve(code === 'ENETUNREACH' ? 'no-route' : 'failure');
    }),
  );
}

/** Draws one pod each from several machines. Local pods need no routes, so they count only if there are no others. */
function samplePods(state: ReadonlyState, skippedPools?: ReadonlySet<string | null>): Pod[] {
  const pods: Pod[] = [];
  const hosts = new Map<string, string | undefined>();
  let ownIps: ReadonlySet<string | undefined> | undefined;
  for (const [key, { config, pool }] of state.backends.entries()) {
    if (skippedPools?.has(pool)) continue;
    const machine = machineOf(state, key);
    if (machine === undefined || config.state !== 'enabled' || state.machines.get(machine)?.verdict === 'down')
      continue;
    const address = parseAddress(config.address);
    const machineHost = hosts.getOrInsertComputed(machine, () => parseAddress(machineAddress(machine))?.host);
    // Node ports and pods in the host's network respond without the pod network.
    if (address === null || address.host === machineHost) continue;
    ownIps ??= interfaceAddresses();
    pods.push({ key, ...address, machine, isLocal: ownIps.has(machineHost) });
  }
  const remote = pods.filter(({ isLocal }) => !isLocal);
  const groups = [...Map.groupBy(remote.length > 0 ? remote : pods, ({ machine }) => machine).values()];
  return Array.from({ length: SAMPLE_COUNT }, () => draw(draw(groups).flat())).flat();
}

/** Removes a random item, if there is one. */
const draw = <T>(items: T[]): T[] => items.splice(Math.floor(Math.random() * items.length), 1);
