/** Runs the probes of an app on a node that serves clients: on this one, unless it is drained, starting or a witness. */
import { FlotillaError, isWitness, type ProbeDestination, type ProbeOutcome } from '@flotilla/shared';
import { logFailure } from '@flotilla/shared/runtime';
import type { NodeServices } from '../../node/feature.ts';
import type { Caller } from '../../rpc/delegated-call.ts';
import { planProbes } from '../apps/index.ts';
import { PROBE_TIMEOUT_MS, RUNNING_APPS_MAX_COUNT, THREAD_TIMEOUT_MS } from './limits.ts';
import { Sender } from './sender.ts';

const LEADER: Caller = { role: 'operator', actor: 'node:probes', authorization: null };
const CALL_TIMEOUT_MS = PROBE_TIMEOUT_MS + 3 * THREAD_TIMEOUT_MS;

export class Dispatcher {
  readonly #node: NodeServices;
  readonly #sender: Sender;
  /** Callers with the same request share one run, so that probes, which pass all limits, cannot flood an app. */
  readonly #running = new Map<string, Promise<ProbeOutcome[]>>();

  constructor(node: NodeServices) {
    this.#node = node;
    this.#sender = new Sender(node);
  }

  /** Returns the node that should run probes in place of this one, or null. */
  deputy(): string | null {
    const { state, nodeId } = this.#node.api.host();
    const serves = (id: string): boolean => {
      const row = state.members.get(id);
      return row?.alive === true && row.ready && !isWitness(row) && !state.drains.has(id);
    };
    return serves(nodeId) ? null : (state.members.sortedKeys().find(serves) ?? null);
  }

  /** The request gets the field `here`, so that it is forwarded only once. */
  async forward(id: string, path: string, body: object, caller: Caller): Promise<ProbeOutcome[]> {
    const call = { method: 'POST', path, body: { ...body, here: true }, caller, timeoutMs: CALL_TIMEOUT_MS } as const;
    return ((await this.#node.api.callMember(id, call)) as { items: ProbeOutcome[] }).items;
  }

  /** Returns no results if no node has run the probes. */
  async runForLeader(app: string, pool: string | null): Promise<ProbeOutcome[]> {
    try {
      const deputy = this.deputy();
      if (deputy === null) return await this.#run(app, preferring(pool));
      return await this.forward(deputy, `/v1/apps/${app}/probes`, pool === null ? {} : { pool }, LEADER);
    } catch (error) {
      logFailure(this.#node.log, error, 'cannot run the probes of an app', { app });
      return [];
    }
  }

  runForCaller(app: string, destination: ProbeDestination | null): Promise<ProbeOutcome[]> {
    const key = JSON.stringify([app, destination]);
    if (!this.#running.has(key) && this.#running.size >= RUNNING_APPS_MAX_COUNT)
      throw new FlotillaError('TOO_MANY', 'too many probes are running');
    return this.#running.getOrInsertComputed(key, () =>
      this.#run(app, destination).finally(() => this.#running.delete(key)),
    );
  }

  async #run(app: string, destination: ProbeDestination | null): Promise<ProbeOutcome[]> {
    const { probes } = planProbes(this.#node.api.host().state, app);
    const outcomes = await Promise.all(probes.map((plan) => this.#sender.send(plan, destination)));
    return outcomes.filter((outcome) => outcome !== null);
  }
}

export const preferring = (pool: string | null): ProbeDestination | null =>
  pool === null ? null : { routedPool: pool, pool, backend: null };
