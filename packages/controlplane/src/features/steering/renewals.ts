/**
 * Renews the addresses that the steering agent holds, all of which have a limited lifetime. A lease is renewed in two
 * independent ways, through the log and by keep-alives; either is enough. agent-view.ts decides which addresses the
 * node should hold.
 */
import { addressLifetimeSeconds, type ToSteering } from '@flotilla/shared';
import { alignedInterval, logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering } from '../configuration/state/index.ts';
import { isAddressLease } from '../locks/state/index.ts';
import { KeepAliveLink, type KeepAliveSetup, monotonicMs } from './keep-alive/link.ts';
import {
  fallbackFields,
  isKeepAliveMissed,
  isLogRenewalDue,
  loggedAfterStoreMs,
  logRenewalEveryMs,
  MISSED_RATIO,
} from './keep-alive/schedule.ts';
import { type OwnLease, renewedUntil, type LeaseStatus } from './agent-view.ts';
import { ANYCAST_LIFE_MS, LEASE_LOST_MS, OVERDUE_LEAD_MS, RENEWALS_MAX, RENEW_EVERY_MS } from './limits.ts';

/** The leases and addresses that the node wants renewed. */
export interface Renewable {
  readonly leases: readonly OwnLease[];
  /** Tokens of addresses that need no lease. */
  readonly unleased: readonly number[];
}

export interface RenewalsOptions {
  readonly host: ClusterHost;
  readonly session: string;
  readonly keepAlive: KeepAliveSetup;
  readonly renewable: () => Renewable;
  readonly send: (message: ToSteering) => void;
  /** Called when `statuses` has changed. */
  readonly onStatusChange: () => void;
  readonly log: Logger;
}

const NEVER = -Infinity;

interface Times {
  proposedMs: number;
  keptAliveMs: number;
  /** When the last renewal that the log confirmed was proposed. */
  loggedMs: number;
  /** A time shortly before the kernel removes the address, or null until the first usable renewal. */
  overdueMs: number | null;
  lostMs: number;
}

export class Renewals {
  readonly #options: RenewalsOptions;
  readonly keepAlives: KeepAliveLink;
  #stopTimer: (() => void) | undefined;
  #everyMs = RENEW_EVERY_MS;
  #logEveryMs = RENEW_EVERY_MS;
  /** Keyed by fencing token. */
  #times = new Map<number, Times>();
  #statuses: ReadonlyMap<number, LeaseStatus> = new Map();
  #proposing = 0;
  #updatedMs = NEVER;
  /** When the timer last sent keep-alives. */
  #sentMs = NEVER;
  #isClosed = false;

  constructor(options: RenewalsOptions) {
    this.#options = options;
    const { host, keepAlive, log } = options;
    this.keepAlives = new KeepAliveLink({
      ...keepAlive,
      host,
      onRenewed: (tokens, untilMs) => {
        for (const times of this.#timesOf(tokens)) times.keptAliveMs = monotonicMs();
        this.#noteRenewed(tokens, untilMs);
      },
      onLost: (tokens) => this.#noteLost(tokens),
      log,
    });
  }

  /** Renewals begin as soon as there is an address, and continue until `close`. */
  start(): void {
    if (this.#isClosed) return;
    this.#stopTimer ??= alignedInterval(RENEW_EVERY_MS, () => {
      if (!usesAddresses(this.#options.host.state)) return;
      this.#restartTimer();
      this.renew();
    });
  }

  #restartTimer(): void {
    this.#stopTimer?.();
    const timer = setInterval(() => {
      if (this.#isRoutine()) {
        this.keepAlives.repeat();
      } else {
        this.renew();
        // If this thread was blocked, renewals from that period are still queued as messages. Process them first.
        setImmediate(() => this.#updateStatuses());
      }
      this.#sentMs = monotonicMs();
    }, this.#everyMs);
    this.#stopTimer = () => clearInterval(timer);
  }

  /**
   * Whether the next keep-alives need no new view of the state. Building one twenty times a second is too much work with
   * hundreds of addresses, and it matters only once a keep-alive is missing.
   */
  #isRoutine(): boolean {
    const nowMs = monotonicMs();
    if (nowMs - this.#updatedMs > RENEW_EVERY_MS - this.#everyMs) return false;
    const isLogDue = this.#times
      .values()
      .some((times) => isLogRenewalDue(times, this.#everyMs, nowMs, this.#logEveryMs));
    return !isLogDue && this.keepAlives.hasAckedAllSince(nowMs - MISSED_RATIO * this.#everyMs);
  }

  /** The status of each lease that has been renewed at least once, by fencing token. */
  get statuses(): ReadonlyMap<number, LeaseStatus> {
    return this.#statuses;
  }

  renew(): void {
    const { renewable, send } = this.#options;
    const { leases, unleased } = renewable();
    const atMs = (this.#updatedMs = monotonicMs());
    if (unleased.length > 0) send({ type: 'renewed', tokens: unleased, untilMs: atMs + ANYCAST_LIFE_MS });
    const fresh = (): Times => ({
      proposedMs: NEVER,
      keptAliveMs: NEVER,
      loggedMs: NEVER,
      overdueMs: null,
      lostMs: NEVER,
    });
    this.#times = new Map(leases.map(({ token }) => [token, this.#times.get(token) ?? fresh()]));
    const own = [...this.#times].map(([token, { loggedMs }]) => ({ token, loggedMs }));
    const everyMs = this.keepAlives.update(own, unleased);
    if (everyMs !== this.#everyMs && !this.#isClosed) {
      this.#everyMs = everyMs;
      this.#restartTimer();
    }
    this.#logEveryMs = logRenewalEveryMs(this.#options.host.state);
    const isDue = this.#times.values().some((times) => isLogRenewalDue(times, everyMs, atMs, this.#logEveryMs));
    if (!isDue || this.#proposing >= RENEWALS_MAX) return;
    for (const times of this.#times.values()) times.proposedMs = atMs;
    void this.#renewInLog(leases, atMs);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#stopTimer?.();
    return this.keepAlives.close();
  }

  async #renewInLog(leases: readonly OwnLease[], atMs: number): Promise<void> {
    const { host, session, send, log } = this.#options;
    const items = leases.map(({ name, token }) => ({ name, token }));
    const isMissed = this.#times.values().some((times) => isKeepAliveMissed(times, this.#sentMs, this.#everyMs, atMs));
    const fallback = isMissed ? fallbackFields(host.state, host.status().store !== undefined) : undefined;
    const timeoutMs = Math.max(fallback?.minTtlMs ?? 0, Math.min(...leases.map(({ ttlMs }) => ttlMs)));
    const requested = items.map(({ token }) => token);
    const onStored = (): void => {
      for (const times of this.#timesOf(requested))
        times.loggedMs = loggedAfterStoreMs(times.loggedMs, atMs, monotonicMs());
    };
    this.#proposing++;
    try {
      await host.proposeOwn({ type: 'lease.renew', items, ...fallback }, timeoutMs, onStored);
      const renewed = renewedUntil(host.state, { nodeId: host.nodeId, session }, { requested, atMs });
      if (renewed === null) return;
      for (const times of this.#timesOf(renewed.tokens)) times.loggedMs = Math.max(times.loggedMs, atMs);
      this.#noteRenewed(renewed.tokens, renewed.untilMs);
      send({ type: 'renewed', ...renewed });
    } catch (error) {
      logFailure(log, error, 'leases were not renewed in the log');
    } finally {
      this.#proposing--;
    }
  }

  #noteRenewed(tokens: readonly number[], untilMs: number): void {
    const nowMs = monotonicMs();
    const lifeMs = addressLifetimeSeconds(untilMs, nowMs) * 1_000;
    if (lifeMs <= 0) return;
    for (const times of this.#timesOf(tokens))
      times.overdueMs = Math.max(times.overdueMs ?? 0, nowMs + lifeMs - OVERDUE_LEAD_MS);
  }

  #noteLost(tokens: readonly number[]): void {
    for (const times of this.#timesOf(tokens)) times.lostMs = monotonicMs();
  }

  #timesOf(tokens: readonly number[]): Times[] {
    return tokens.flatMap((token) => this.#times.get(token) ?? []);
  }

  #updateStatuses(): void {
    const nowMs = monotonicMs();
    const before = this.#statuses;
    const statuses = new Map<number, LeaseStatus>();
    for (const [token, { overdueMs, lostMs }] of this.#times) {
      if (overdueMs === null) continue;
      const isInTime = before.get(token) === 'overdue' || nowMs < overdueMs + OVERDUE_LEAD_MS;
      if (nowMs < overdueMs) statuses.set(token, 'valid');
      else if (nowMs - lostMs < LEASE_LOST_MS) statuses.set(token, 'lost');
      else statuses.set(token, isInTime ? 'overdue' : 'lapsed');
    }
    this.#statuses = statuses;
    if ([...statuses].some(([token, status]) => before.get(token) !== status)) this.#options.onStatusChange();
  }
}

/** The lease of a removed address still needs votes to end. */
function usesAddresses(state: ReadonlyState): boolean {
  if (activeSteering(state).addresses.length > 0) return true;
  for (const [name] of state.leases.entries()) if (isAddressLease(name)) return true;
  return false;
}
