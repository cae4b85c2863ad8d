/**
 * Finds the harm of a change that shows without traffic: ports that are not open, pools without a healthy backend, and
 * addresses without a holder. Pure.
 */
import type { Counts } from '@flotilla/shared/harm-rule';
import type { ReadonlyState } from '../../../state/state.ts';
import { ADDRESS_GRACE_MS, EMPTY_POOL_GRACE_MS, PORT_GRACE_MS } from './limits.ts';
import { addressesWithoutHolder, poolCondition } from './availability.ts';
import { closedKey } from './baseline.ts';
import type { Harm } from './evidence.ts';
import type { Scope } from './scope.ts';
import type { ChangeRow } from './tables.ts';

/** The errors of the ports that nodes cannot open, by node and listener. Null if a node does not report. */
export type BindErrors = ReadonlyMap<string, Readonly<Record<string, string>> | null>;

interface Outage extends Harm {
  /** How long the outage may last before it counts as harm. */
  readonly graceMs: number;
}

interface Facts {
  readonly state: ReadonlyState;
  readonly bindErrors: BindErrors;
  /** The traffic from before the change, by series. */
  readonly baseline: ReadonlyMap<string, Counts>;
  /** What later changes have affected, or null if there were none. */
  readonly later: Scope | null;
}

export class Outages {
  readonly #change: ChangeRow;
  readonly #scope: Scope;
  /** When each current outage was first seen, by its text. */
  #sinceMs = new Map<string, number>();

  constructor(change: ChangeRow, scope: Scope) {
    this.#change = change;
    this.#scope = scope;
  }

  /** The texts of all outages that the last `check` found, including those within their grace period. */
  get current(): string[] {
    return [...this.#sinceMs.keys()];
  }

  /** Returns the outages that have outlasted their grace period. */
  check(facts: Facts, nowMs: number): Harm[] {
    const outages = [...this.#ofPorts(facts), ...this.#ofPools(facts), ...this.#ofAddresses(facts)];
    const sinceMs = new Map(outages.map(({ text }) => [text, this.#sinceMs.get(text) ?? nowMs]));
    this.#sinceMs = sinceMs;
    return outages.filter(({ text, graceMs }) => nowMs - (sinceMs.get(text) ?? nowMs) >= graceMs);
  }

  *#ofPorts({ bindErrors, baseline, later }: Facts): Generator<Outage> {
    const { closed, listeners } = this.#scope;
    for (const [name, { port }] of closed) {
      const requests = baseline.get(closedKey(name))?.requests ?? 0;
      const text = `port ${port} is closed, but listener ${name} had ${requests} requests on it in the minute before`;
      if (requests > 0) yield { kind: 'port', text, graceMs: 0 };
    }
    for (const [node, errors] of bindErrors) {
      for (const [name, error] of Object.entries(errors ?? {})) {
        if (listeners.get(name)?.isOpened !== true || later?.listeners.get(name)?.isOpened === true) continue;
        const text = `${node} cannot open the port of listener ${name}: ${error}`;
        yield { kind: 'port', text, graceMs: PORT_GRACE_MS };
      }
    }
  }

  *#ofPools({ state, later }: Facts): Generator<Outage> {
    const { changedPools, newlyUsedPools } = this.#scope;
    const { poolsDown, before } = this.#change;
    const wasWorking = (pool: string): boolean => !poolsDown.includes(pool) && before.pools?.[pool] !== null;
    for (const pool of new Set([...[...changedPools].filter(wasWorking), ...newlyUsedPools])) {
      if (!state.pools.has(pool) || later?.changedPools.has(pool) === true) continue;
      const condition = poolCondition(state, pool);
      const graceMs = condition === 'empty' ? EMPTY_POOL_GRACE_MS : 0;
      if (condition !== 'up') yield { kind: 'pool', text: `pool ${pool} has no healthy backend`, graceMs };
    }
  }

  *#ofAddresses({ state }: Facts): Generator<Outage> {
    const { addressesDown, after } = this.#change;
    const configured = new Set(after.steering?.addresses.map(({ name }) => name));
    for (const name of addressesWithoutHolder(state))
      if (configured.has(name) && !addressesDown.includes(name))
        yield { kind: 'address', text: `address ${name} has no holder`, graceMs: ADDRESS_GRACE_MS };
  }
}
