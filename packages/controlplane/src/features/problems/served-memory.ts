/** Remembers what this node has served, and when its TLS settings changed, to tell a new fault from an odd request. Pure. */
import type { RouteCounts } from '@flotilla/shared';

const ROUTES_MAX_COUNT = 25_000;
const TARGETS_MAX_COUNT = 32;

interface Served {
  /** The time of the latest TLS handshake after which a request was served, or 0. */
  securedMs: number;
  /** The oldest come first. */
  readonly targets: Set<number>;
}

export class ServedMemory {
  /** By `listener/route ID`. */
  readonly #routes = new Map<string, Served>();
  readonly #certificateChangedMs = new Map<string, number>();
  readonly #listeners = new Map<string, { readonly settings: string; readonly changedMs: number }>();

  of(key: string): Served | undefined {
    return this.#routes.get(key);
  }

  add({ keys, servedTargets = [], securedMs = [] }: RouteCounts): void {
    for (const [position, targets] of servedTargets.entries()) {
      if (targets.length === 0) continue;
      const served = this.#routes.getOrInsertComputed(keys[position] ?? '', () => ({
        securedMs: 0,
        targets: new Set(),
      }));
      served.securedMs = Math.max(served.securedMs, securedMs[position] ?? 0);
      for (const target of targets) served.targets.add(target);
      dropOldest(served.targets, TARGETS_MAX_COUNT);
    }
    dropOldest(this.#routes, ROUTES_MAX_COUNT);
  }

  noteCertificate(name: string, nowMs: number): void {
    this.#certificateChangedMs.delete(name);
    dropOldest(this.#certificateChangedMs.set(name, nowMs), ROUTES_MAX_COUNT);
  }

  /** `tls` is null if the listener has none, or was removed. The first settings of a listener are no change. */
  noteListener(
    name: string,
    tls: Readonly<Record<'minVersion' | 'clientAuth' | 'clientCa', unknown>> | null,
    nowMs: number,
  ): void {
    if (tls === null) return void this.#listeners.delete(name);
    const settings = JSON.stringify([tls.minVersion, tls.clientAuth, tls.clientCa]);
    const known = this.#listeners.get(name);
    if (known?.settings !== settings)
      this.#listeners.set(name, { settings, changedMs: known === undefined ? 0 : nowMs });
  }

  /** When the settings of a listener or one of these certificates last changed, or 0. */
  tlsChangedMs(listener: string, certificates: readonly string[]): number {
    const times = certificates.map((name) => this.#certificateChangedMs.get(name) ?? 0);
    return Math.max(this.#listeners.get(listener)?.changedMs ?? 0, ...times);
  }
}

function dropOldest<Key>(items: Set<Key> | Map<Key, unknown>, maxCount: number): void {
  for (const key of items.keys()) {
    if (items.size <= maxCount) return;
    items.delete(key);
  }
}
