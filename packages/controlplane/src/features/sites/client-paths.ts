/** Caches the paths and certificates of the names until the routing changes, because reports are built at every tick. */
import type { ListenerSpec, RemovedNames, RoutingSnapshot } from '@flotilla/shared';
import { certificateFacts } from '@flotilla/shared/runtime';
import { acmeDomains } from '@flotilla/shared/schema';
import type { ControlLinks } from '../../ports.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { servedCertificate } from '../configuration/state/index.ts';
import { type NamePath, namePath } from './name-path.ts';
import type { SiteName } from './plan.ts';

interface Coverage {
  /** False if no certificate is meant for the host, so that any of the listener's may be that of an alias. */
  readonly isNamed: boolean;
  /** When the last of the certificates expires, or -Infinity if none has been issued. */
  readonly untilMs: number;
}

export class ClientPaths {
  readonly #hostRoutes: ControlLinks['hostRoutes'];
  readonly #listeners = new Map<string, ListenerSpec>();
  readonly #facts = new Map<string, ReturnType<typeof certificateFacts>>();
  readonly #coverage = new Map<string, Coverage>();
  #paths = new WeakMap<SiteName, Map<string, NamePath>>();

  /** Without a router, only the `pool` of a record counts. */
  constructor(hostRoutes?: ControlLinks['hostRoutes']) {
    this.#hostRoutes = hostRoutes;
  }

  get listeners(): ListenerSpec[] {
    return [...this.#listeners.values()];
  }

  update({ listeners, certificates }: RoutingSnapshot, removed?: RemovedNames): void {
    for (const name of removed?.listeners ?? this.#listeners.keys()) this.#listeners.delete(name);
    for (const name of removed?.certificates ?? this.#facts.keys()) this.#facts.delete(name);
    for (const listener of listeners) this.#listeners.set(listener.name, listener);
    for (const { name } of certificates) this.#facts.delete(name);
    if (removed?.listeners.length === 0 && listeners.length + certificates.length === 0) return;
    this.#paths = new WeakMap();
    this.#coverage.clear();
  }

  path(name: SiteName, address: string): NamePath {
    const hostRoutes = this.#hostRoutes;
    if (hostRoutes === undefined) return { visits: [], lacksRoute: false, doubt: '' };
    const byAddress = this.#paths.getOrInsertComputed(name, () => new Map());
    return byAddress.getOrInsertComputed(address, () =>
      namePath({ listeners: this.listeners, hostRoutes, address, pool: name.pool }, name),
    );
  }

  coverage(state: ReadonlyState, { name: listener, tls }: ListenerSpec, host: string): Coverage {
    return this.#coverage.getOrInsertComputed(`${listener} ${host}`, () => {
      const wildcard = host.replace(/^[^.]+/, '*');
      const covers = (names: readonly string[] = []): boolean => names.includes(host) || names.includes(wildcard);
      const assigned = tls?.certificateByName?.[host] ?? tls?.certificateByName?.[wildcard];
      const names = assigned === undefined ? (tls?.certificates ?? []) : [assigned];
      const read = (name: string) => certificateFacts(servedCertificate(state, name)?.certPem ?? '');
      const issued = names.flatMap((name) => this.#facts.getOrInsertComputed(name, read) ?? []);
      const covering = issued.filter(({ dnsNames }) => covers(dnsNames));
      const orders = names.flatMap((name) => state.certificates.get(name)?.acme ?? []);
      const isNamed = covering.length > 0 || orders.some((acme) => covers(acmeDomains(acme)));
      const untilMs = (isNamed ? covering : issued).reduce((max, item) => Math.max(max, item.notAfterMs), -Infinity);
      return { isNamed, untilMs };
    });
  }
}
