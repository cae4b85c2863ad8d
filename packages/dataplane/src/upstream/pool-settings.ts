/**
 * The options and current settings of a connection pool. Settings can change with any new routing table, and
 * connections opened with the old settings are then not reused.
 */
import { isDeepStrictEqual } from 'node:util';
import type { UpstreamSpec } from '@flotilla/shared';
import type { BackendCredentials } from '@flotilla/shared/runtime';
import type { MemoryBudget } from '../base/memory-budget.ts';
import type { Timers } from '../base/timers.ts';
import type { BackendRuntime } from '../routing/table.ts';
import type { DialTarget } from '../wire/dial-lookup.ts';
import { Dialer } from './dial.ts';
import type { Outcome } from './outcome.ts';

export interface UpstreamPoolOptions extends DialTarget {
  readonly runtime: BackendRuntime;
  readonly timers: Timers;
  readonly memory: MemoryBudget;
  readonly record: (outcome: Outcome) => void;
}

export class PoolSettings {
  spec: UpstreamSpec;
  dialer: Dialer;

  constructor(spec: UpstreamSpec, context: BackendCredentials | null) {
    this.spec = spec;
    this.dialer = new Dialer(spec, context);
  }

  /** Applies the settings and returns true if they have changed. Called for every request. */
  update(spec: UpstreamSpec, context: BackendCredentials | null): boolean {
    const isSame = context === this.dialer.context && (spec === this.spec || isDeepStrictEqual(spec, this.spec));
    this.spec = spec;
    if (!isSame) this.dialer = new Dialer(spec, context);
    return !isSame;
  }
}
