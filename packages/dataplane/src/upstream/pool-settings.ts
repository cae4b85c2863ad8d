/**
 * What a pool of connections is given: its backend, and how to reach it. A new table may bring other settings with any request;
 * connections that were made by the former ones are not used with them.
 */
import { isDeepStrictEqual } from 'node:util';
import type { SecureContext } from 'node:tls';
import type { UpstreamSpec } from '@flotilla/shared';
import type { Timers } from '../base/timers.ts';
import type { BackendRuntime } from '../routing/table.ts';
import { Dialer } from './dial.ts';

export interface UpstreamPoolOptions {
  readonly host: string;
  readonly port: number;
  readonly runtime: BackendRuntime;
  readonly timers: Timers;
}

export class PoolSettings {
  spec: UpstreamSpec;
  dialer: Dialer;

  constructor(spec: UpstreamSpec, context: SecureContext | null) {
    this.spec = spec;
    this.dialer = new Dialer(spec, context);
  }

  /** Called for every request. True: they are others than before. */
  follow(spec: UpstreamSpec, context: SecureContext | null): boolean {
    const isSame = context === this.dialer.context && (spec === this.spec || isDeepStrictEqual(spec, this.spec));
    this.spec = spec;
    if (!isSame) this.dialer = new Dialer(spec, context);
    return !isSame;
  }
}
