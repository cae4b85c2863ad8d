/** Lets another feature run the health check of a backend outside its schedule. Such a check affects no verdict. */
import type { CheckPlan } from './check-plan.ts';
import type { probe } from './probe.ts';

type Probe = typeof probe;

export class ExtraChecks {
  /** Called for each scheduled check that passes. */
  onPass: (pool: string, id: string, latencyMs: number) => void = () => {};
  readonly #plan: Pick<CheckPlan, 'targetOf'>;
  readonly #probe: Probe;

  constructor(plan: Pick<CheckPlan, 'targetOf'>, runProbe: Probe) {
    this.#plan = plan;
    this.#probe = runProbe;
  }

  /** Returns a function that cancels the check. `done` is never called synchronously. */
  run(pool: string, id: string, timeoutMs: number, done: Parameters<Probe>[1]): () => void {
    const target = this.#plan.targetOf(pool, id);
    if (target !== undefined) return this.#probe({ ...target, health: { ...target.health, timeoutMs } }, done);
    const failure = setImmediate(done, { ok: false, latencyMs: 0, detail: 'the backend has no check' });
    return () => clearImmediate(failure);
  }
}
