/** Keeps track of the pools that may have a problem, so that a healthy configuration costs nothing, whatever its size. */
import { type HealthOverlay, overlayVerdicts } from '@flotilla/shared';
import { dnsPools } from '../../metrics/pool-family.ts';
import type { Finding } from '../../node/finding.ts';
import { backendKey, type Changes, type ReadonlyState } from '../../state-machine/index.ts';
import { backendIds } from '../configuration/state/index.ts';
import { isUnusual, type LocalVerdicts, poolFindings } from './pool-rules.ts';
import type { RouteIndex } from './route-index.ts';

/** Closing a site repairs nothing, so the problems of its pools stay listed, and are not reported to have ended. */
const CLOSED = { severity: 'planned', effect: 'Clients get a maintenance page.' } as const;

export class PoolWatch {
  readonly #state: () => ReadonlyState;
  readonly #routes: () => RouteIndex;
  /** Null if all pools must be read. */
  #suspects: Set<string> | null = null;

  constructor(state: () => ReadonlyState, routes: () => RouteIndex) {
    this.#state = state;
    this.#routes = routes;
  }

  reset(): void {
    this.#suspects = null;
  }

  /** Returns true if the changes can affect the findings. */
  note({ config, items, backends }: Changes): boolean {
    const suspects = this.#suspects;
    if (suspects === null) return true;
    if (config) for (const pool of items.pools) suspects.add(pool);
    let isAffected = config;
    for (const { pool, id } of backends) {
      if (isUnusual(this.#state(), backendKey(pool, id))) suspects.add(pool);
      isAffected ||= suspects.has(pool);
    }
    return isAffected;
  }

  /** With an overlay, this node's own checks replace the verdicts, as they do without a quorum. */
  findings(overlay: HealthOverlay | null): Finding[] {
    const state = this.#state();
    const suspects = (this.#suspects ??= new Set(state.pools.keys()));
    for (const name of suspects) {
      const row = state.pools.get(name);
      const ids = row === undefined ? null : backendIds(state, row);
      const isSuspect = ids?.length === 0 || ids?.some((id) => isUnusual(state, backendKey(name, id))) === true;
      if (!isSuspect) suspects.delete(name);
    }
    return this.#evaluate(suspects, overlay === null ? undefined : overlayVerdicts(overlay));
  }

  /** Returns the findings of the pools in which this node avoids backends that the cluster uses. */
  localFindings(overlay: HealthOverlay): Finding[] {
    if (overlay.down.length === 0) return [];
    return this.#evaluate(new Set(overlay.down.map(({ pool }) => pool)), overlayVerdicts(overlay));
  }

  /** Returns nothing for a pool that also has clients of DNS, which belong to no site. */
  sitesOf(pool: string): string[] {
    return dnsPools(this.#state()).includes(pool) ? [] : [...(this.#routes().useOf(pool)?.sites ?? [])];
  }

  #evaluate(names: ReadonlySet<string>, local: LocalVerdicts | undefined): Finding[] {
    if (names.size === 0) return [];
    const state = this.#state();
    const inDns = new Set(dnsPools(state));
    return [...names].flatMap((name) => {
      const row = state.pools.get(name);
      const use = this.#routes().useOf(name);
      const hasClients = use !== undefined || inDns.has(name);
      if (row === undefined || !(hasClients || this.#routes().isClosed(name))) return [];
      // Clients that DNS sends to a backend never pass a node.
      const clients = {
        hosts: use?.hosts ?? new Set<string>(),
        isObserved: use?.isObserved === true && !inDns.has(name),
      };
      const findings = poolFindings(state, row, clients, local);
      return hasClients ? findings : findings.map((finding) => ({ ...finding, ...CLOSED }));
    });
  }
}
