/** Holds a proxy thread's routing table and applies snapshots, deltas and this node's health overlay to it. */
import {
  type BackendDelta,
  type HealthOverlay,
  NO_HEALTH_OVERLAY,
  overlayVerdicts,
  type RoutingSnapshot,
  type RoutingUpdate,
} from '@flotilla/shared';
import { applyDelta, type DeltaHead } from './apply-delta.ts';
import { buildTable, type LiveTable, TableBuilder } from './build-table.ts';
import type { LogClock } from './log-clock.ts';
import type { PickInputs } from './pick-plan.ts';
import { prepareListener } from './prepare-listener.ts';
import type { RuntimeRegistry } from './runtime-registry.ts';
import type { BackendRuntime, Pool } from './table.ts';

const RETIRED_POOLS_PER_STEP_COUNT = 256;

const EMPTY_SNAPSHOT: RoutingSnapshot = {
  index: 0,
  revision: 0,
  logTimeMs: 0,
  listeners: [],
  virtualAddresses: [],
  pools: [],
  certificates: [],
  settings: { viaName: 'flotilla', affinityKey: '' },
};

export class CurrentTable {
  readonly #registry: RuntimeRegistry;
  readonly #inputs: PickInputs;
  readonly #clock: LogClock;
  #table: LiveTable;
  #locallyDown: readonly BackendRuntime[] = [];
  #overlay = NO_HEALTH_OVERLAY;

  constructor(registry: RuntimeRegistry, inputs: PickInputs, clock: LogClock) {
    this.#registry = registry;
    this.#inputs = inputs;
    this.#clock = clock;
    this.#table = buildTable(EMPTY_SNAPSHOT, registry, inputs);
  }

  table(): LiveTable {
    return this.#table;
  }

  /** Yields after a few milliseconds of work. Nothing else may change the table until the generator is done. */
  *update(update: RoutingUpdate): Generator<void> {
    for (const listener of update.snapshot.listeners) yield* prepareListener(listener);
    for (const { added } of update.routeSplices?.values() ?? []) yield* prepareListener({ routes: added });
    const builder = new TableBuilder(this.#table, update, { registry: this.#registry, inputs: this.#inputs });
    for (const part of update.parts ?? []) yield* builder.add(part);
    this.#clock.set(update.snapshot.logTimeMs);
    this.#table = builder.finish();
    this.#applyOverlay(NO_HEALTH_OVERLAY, 0);
    for (const [index, { built }] of builder.replaced.entries()) {
      if ((index + 1) % RETIRED_POOLS_PER_STEP_COUNT === 0) yield;
      if (built !== null) this.#retireBackends(built);
    }
  }

  #retireBackends({ spec, backends }: Pool): void {
    const successor = this.#table.pools.get(spec.name);
    for (const { id, runtime } of backends)
      if (successor?.backend(id)?.runtime !== runtime) this.#registry.remove(runtime);
    if (successor === undefined) this.#registry.removeMark(spec.name);
  }

  /** Applies deltas, unless the table is already at or past their index. */
  change(head: DeltaHead, deltas: readonly BackendDelta[]): void {
    if (head.index <= this.#table.index) return;
    this.#clock.set(head.logTimeMs);
    this.#table = applyDelta(this.#table, head, deltas);
  }

  overlay(overlay: HealthOverlay): void {
    const previous = this.#overlay;
    this.#overlay = overlay;
    this.#applyOverlay(previous, this.#clock.nowMs());
  }

  /** Closes all pooled connections, so that they do not keep the thread alive. */
  close(): void {
    this.#registry.sweep(new Set());
  }

  #applyOverlay(previous: HealthOverlay, upSinceMs: number): void {
    const { pools } = this.#table;
    for (const runtime of this.#locallyDown) runtime.locallyDown = false;
    this.#locallyDown = this.#overlay.down
      .filter(({ joining }) => joining !== 'resuming')
      .flatMap(({ pool, id }) => pools.get(pool)?.backend(id)?.runtime ?? []);
    for (const runtime of this.#locallyDown) runtime.locallyDown = true;
    const here = overlayVerdicts(this.#overlay);
    for (const { down, up = [] } of [previous, this.#overlay])
      for (const { pool, id } of [...down, ...up]) pools.get(pool)?.override(id, here(pool, id), upSinceMs);
  }
}
