/** The control thread's side of the Kubernetes provider: runs its thread and relays the messages. */
import { on } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { Worker } from 'node:worker_threads';
import type { Outcome, Provider, ReadonlyState, Update } from '@flotilla/controlplane/provider';
import type { Logger } from '@flotilla/shared/runtime';
import type { Applied, Report } from './controller.ts';
import { inheritedPoolsOf } from './inherited-pools.ts';
import { type Membership, membershipOf } from './membership.ts';
import { submittedOwners } from './migrations/host-owners.ts';
import type { KubernetesSettings } from './settings.ts';

const THREAD = new URL('thread.ts', import.meta.url);
/** Most of what a translation allocates survives, and V8 would respond by growing the young generation to 64 MiB. */
const YOUNG_GENERATION_MB = 12;
const MEMBERSHIP_CHECK_MS = 1_000;

export class KubernetesProvider implements Provider {
  readonly #settings: KubernetesSettings;
  readonly #log: Logger;
  readonly #state: () => ReadonlyState;
  readonly #membership: (previous?: Membership) => Membership;
  #current: { readonly worker: Worker; sequence: number } | null = null;

  constructor(settings: KubernetesSettings, log: Logger, state: () => ReadonlyState, level: () => number) {
    this.#state = state;
    this.#membership = (previous) => membershipOf(state(), level(), previous);
    this.#settings = settings;
    this.#log = log;
  }

  async *watch(signal: AbortSignal): AsyncGenerator<Update> {
    const owners = submittedOwners(Array.from(this.#state().submissions.entries(), ([, row]) => row));
    const plainPools = new Set<string>();
    for (const [name, { upstream }] of this.#state().pools.entries()) if (upstream.tls === null) plainPools.add(name);
    const allocatedIps = new Map<string, string>();
    for (const [, { allocated }] of this.#state().allocations.entries())
      for (const { name, ip } of allocated) allocatedIps.set(name, ip);
    const { listeners, pools } = this.#state();
    const inherited = new Set([...listeners.entries(), ...pools.entries()].map(([name]) => name));
    const inheritedPools = inheritedPoolsOf(this.#state());
    let membership = this.#membership();
    const worker = new Worker(THREAD, {
      name: 'kubernetes',
      workerData: {
        ...this.#settings,
        owners,
        inherited,
        inheritedPools,
        plainPools,
        allocatedIps,
        membership,
      },
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB },
    });
    // An error while the thread is being terminated must not crash the control thread.
    worker.on('error', () => undefined);
    const current = { worker, sequence: 0 };
    this.#current = current;
    const timer = setInterval(() => {
      const previous = membership;
      membership = this.#membership(previous);
      if (!isDeepStrictEqual(previous, membership)) worker.postMessage(membership);
    }, MEMBERSHIP_CHECK_MS);
    try {
      for await (const [report] of on(worker, 'message', { signal, close: ['exit'] }) as AsyncIterable<[Report]>) {
        if (report.type === 'warning') this.#log.warn(report.message);
        else {
          current.sequence = report.sequence;
          yield report.update;
        }
      }
      throw new Error('the Kubernetes thread has ended');
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      clearInterval(timer);
      await worker.terminate();
    }
  }

  applied(outcome: Outcome): void {
    this.#current?.worker.postMessage({ outcome, sequence: this.#current.sequence } satisfies Applied);
  }
}
