/** Probes the machines of provided endpoints, and keeps this node's observations in the replicated state up to date. */
import { type HealthSpec, type PoolSpec } from '@flotilla/shared';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import { parseAddress } from '@flotilla/shared/schema';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { backendKey } from '../../state-machine/index.ts';
import type { ObserverSets } from '../../state/derived.ts';
import { TCP_CHECK } from './connection-check.ts';
import { OBSERVE_BATCH_MAX, OBSERVE_BATCH_MS } from './limits.ts';
import { Prober } from './prober.ts';
import { probe } from './probe.ts';
import type { ObserveMachines } from './state/commands.ts';
import { MACHINE_TAG } from './state/machine-tag.ts';
import { machineAddress, machineOf } from './state/machines.ts';
import { observes } from './state/observer-sets.ts';
import type { ProbeTarget } from './target.ts';

/** Notices a dead machine after 1.1 to 1.6 s: up to one interval, then three timeouts with short pauses between them. */
const CHECK: HealthSpec = { ...TCP_CHECK, intervalMs: 500, timeoutMs: 300, unhealthyAfter: 3, healthyAfter: 3 };
/** With more machines, the interval grows, so that the rate of probes is bounded. */
const MACHINES_PER_INTERVAL_COUNT = 500;
/** The dead machine may have run the leader, so a proposal must follow the election closely. */
const RETRY_MS = 100;
const PROPOSAL_TIMEOUT_MS = 1_000;
const GROUP = 'machines';
const NO_RESPONSE_CODES = new Set(['ETIMEDOUT', 'EHOSTUNREACH', 'ENETUNREACH', 'EHOSTDOWN']);

export class MachineWatch {
  readonly #host: ClusterHost;
  readonly #log: Logger;
  readonly #prober: Prober = new Prober({
    onOpinion: () => this.reconcile(),
    isKnownUp: (_group, machine) => this.#inherited(machine) === 'up',
    isKnownDown: (_group, machine) => this.#inherited(machine) === 'down',
    // Without jitter, the probes run in a few bursts. Waking the thread for each would cost more than the probe itself.
    random: () => 0.5,
    probe: (target, done) => this.#probe(target, done),
  });
  readonly #byPool = new Map<string, readonly string[]>();
  /** The number of pools that use each machine. */
  readonly #machines = new Map<string, number>();
  #timer: NodeJS.Timeout | null = null;
  /** Null while this node probes all machines. */
  #sets: ObserverSets | null = null;
  #isStarted = false;
  #isClosed = false;

  constructor(host: ClusterHost, log: Logger) {
    this.#host = host;
    this.#log = log;
  }

  /** Takes the pools of a routing snapshot. Without `removed`, they replace all others. */
  setPools(pools: readonly PoolSpec[], removed: readonly string[] = [...this.#byPool.keys()]): void {
    this.#isStarted = true;
    const { state } = this.#host;
    let hasChanged = false;
    const assign = (pool: string, machines: readonly string[]): void => {
      for (const machine of machines) hasChanged = this.#count(machine, 1) === 1 || hasChanged;
      for (const machine of this.#byPool.get(pool) ?? []) hasChanged = this.#count(machine, -1) === 0 || hasChanged;
      if (machines.length === 0) this.#byPool.delete(pool);
      else this.#byPool.set(pool, machines);
    };
    for (const pool of removed) assign(pool, []);
    for (const { name, backends } of pools) {
      const tagged = backends.filter(({ tags }) => MACHINE_TAG in tags);
      assign(name, [...new Set(tagged.flatMap(({ id }) => machineOf(state, backendKey(name, id)) ?? []))]);
    }
    if (hasChanged) this.#prober.setTargets(this.#targets());
  }

  /** Limits the probes to the machines that this node observes, unless it needs all results. */
  setScope(needsAllResults: boolean): void {
    const sets = needsAllResults ? null : this.#host.state.derived.observerSets;
    if (sets === this.#sets) return;
    this.#sets = sets;
    this.#prober.setTargets(this.#targets());
  }

  /** This node's own result for a machine, if it has one. */
  reaches(machine: string): boolean | undefined {
    return this.#prober.opinion(GROUP, machine)?.ok;
  }

  /** True if one of this node's results contradicts the cluster's verdict. */
  get isDisputed(): boolean {
    const { machines } = this.#host.state;
    return this.#prober.opinions().some(({ backend, ok }) => machines.get(backend)?.verdict === (ok ? 'down' : 'up'));
  }

  /** Discards the results from before a possible pause of this node. */
  recheck(): void {
    this.#prober.recheck();
  }

  /** Proposes the opinions that the state lacks. Call it periodically, because the state drops those of an absent node. */
  reconcile(delayMs = OBSERVE_BATCH_MS): void {
    if (this.#timer !== null || this.#isClosed || !this.#isStarted) return;
    if (this.#machines.size + this.#host.state.machines.size === 0) return;
    this.#timer = setTimeout(() => void this.#report(), delayMs);
  }

  close(): void {
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#prober.close();
  }

  /** In a large cluster, a new observer starts from the verdict, so that one lost packet does not count as a failure. */
  #inherited(machine: string): string | undefined {
    const { derived, machines } = this.#host.state;
    return derived.observerSets === null ? undefined : machines.get(machine)?.verdict;
  }

  #count(machine: string, by: number): number {
    const count = (this.#machines.get(machine) ?? 0) + by;
    if (count === 0) this.#machines.delete(machine);
    else this.#machines.set(machine, count);
    return count;
  }

  #targets(): ProbeTarget[] {
    const intervalMs = CHECK.intervalMs * Math.ceil(this.#machines.size / MACHINES_PER_INTERVAL_COUNT);
    const health = { ...CHECK, intervalMs };
    const common = { pool: GROUP, health, http2: false, proxyProtocol: 'none', tls: null } as const;
    return [...this.#machines.keys()].flatMap((backend) => {
      if (this.#sets?.of(backend).has(this.#host.nodeId) === false) return [];
      const address = parseAddress(machineAddress(backend));
      return address === null ? [] : { ...common, backend, ...address, secret: () => undefined };
    });
  }

  /** A refusal comes from the machine's kernel, and proves that it runs. A local error, such as EMFILE, proves nothing. */
  #probe(...[target, done]: Parameters<typeof probe>): () => void {
    return probe(target, (result, code = '') => {
      if (result.ok || NO_RESPONSE_CODES.has(code)) return done(result);
      const wasUp = this.#prober.opinion(GROUP, target.backend)?.ok ?? this.#inherited(target.backend) === 'up';
      done({ ...result, ok: code === 'ECONNREFUSED' || code === 'ECONNRESET' || wasUp });
    });
  }

  async #report(): Promise<void> {
    const host = this.#host;
    const { state, nodeId: node } = host;
    const observations = this.#unreported();
    // Any report makes the state machine forget the machines that have no endpoints left.
    const isDue = observations.length > 0 || [...state.machines.keys()].some((machine) => !this.#machines.has(machine));
    const mayReport = isDue && state.members.has(node);
    try {
      if (mayReport && host.status().leader !== null)
        await host.proposeOwn({ type: 'observe.machines', node, observations }, PROPOSAL_TIMEOUT_MS);
    } catch (error) {
      logFailure(this.#log, error, 'cannot report the health of machines yet');
    }
    this.#timer = null;
    if (mayReport) this.reconcile(RETRY_MS);
  }

  #unreported(): ObserveMachines['observations'] {
    const { state, nodeId } = this.#host;
    const stored = (machine: string) => state.machines.get(machine)?.observations.find(({ node }) => node === nodeId);
    return this.#prober
      .opinions()
      .filter(({ backend }) => observes(state, nodeId, backend))
      .filter(({ backend, ok }) => stored(backend)?.ok !== ok && this.#prober.freshOpinion(GROUP, backend) !== null)
      .map(({ backend, ok, detail }) => ({ machine: backend, ok, detail }))
      .take(OBSERVE_BATCH_MAX)
      .toArray();
  }
}
