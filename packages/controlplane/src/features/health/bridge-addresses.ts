/**
 * Health checks of containers that have an address on the bridge of a container engine. Each engine assigns the same
 * addresses, so on another machine a check would reach the wrong container.
 */
import type { Withheld } from '../../publish/publisher.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import type { probe } from './probe.ts';

const ON_OTHER_ENGINE = 'its address is on the bridge of another Docker engine';

/** Returns a probe that fails without a connection for the backends that `foreign` lists. */
export function skippingForeign(run: typeof probe, foreign: () => Withheld): typeof probe {
  return (target, done) => {
    if (foreign().get(target.pool)?.has(target.backend) !== true) return run(target, done);
    const timer = setImmediate(() => done({ ok: false, latencyMs: 0, detail: ON_OTHER_ENGINE }, 'EHOSTUNREACH'));
    return () => clearImmediate(timer);
  };
}

/** True if some observers cannot check the backend. Their votes must not keep the nodes of its engine from using it. */
export function hasForeignObservers({ observations }: ReadonlyState, key: string): boolean {
  return observations.get(key)?.some(({ detail }) => detail === ON_OTHER_ENGINE) === true;
}
