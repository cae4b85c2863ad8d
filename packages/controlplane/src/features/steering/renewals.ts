/**
 * Renews everything that the steering process holds for a limited time. A lease is renewed in two independent ways, through the log
 * and by keep-alives; either is enough. It does not decide which addresses the node should have: agent-view.ts does.
 */
import { addressLifetimeSeconds, errorText, type ToSteering } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { anycastLifeMs, leaseLostMs, overdueLeadMs, renewalsMax, renewEveryMs } from '../../limits.ts';
import { KeepAliveLink, type KeepAliveSetup, monotonicMs } from './keep-alive/link.ts';
import { type OwnLease, renewedUntil, type Standing } from './agent-view.ts';

/** What the node wants to keep. */
export interface Kept {
  readonly leases: readonly OwnLease[];
  /** Tokens of addresses that need no lease. */
  readonly unleased: readonly number[];
}

export interface RenewalsOptions {
  readonly host: ClusterHost;
  readonly session: string;
  readonly keepAlive: KeepAliveSetup;
  readonly kept: () => Kept;
  readonly send: (message: ToSteering) => void;
  /** Called when `standings` has changed. */
  readonly onStandings: () => void;
  readonly log: Logger;
}

interface Times {
  /** When the last renewal that the log confirmed was proposed. */
  loggedMs: number;
  /** Shortly before the kernel removes the address; null until the first usable renewal. */
  overdueMs: number | null;
  lostMs: number;
}

export class Renewals {
  readonly #options: RenewalsOptions;
  readonly keepAlives: KeepAliveLink;
  readonly #timer: NodeJS.Timeout;
  /** By token. */
  #times = new Map<number, Times>();
  #standings: ReadonlyMap<number, Standing> = new Map();
  #proposing = 0;

  constructor(options: RenewalsOptions) {
    this.#options = options;
    const { host, keepAlive, log } = options;
    this.keepAlives = new KeepAliveLink({
      ...keepAlive,
      host,
      onRenewed: (tokens, untilMs) => this.#noteRenewed(tokens, untilMs),
      onLost: (tokens) => this.#noteLost(tokens),
      log,
    });
    this.#timer = setInterval(() => {
      this.renew();
      // After this thread was blocked, the renewals of that time are still waiting as messages.
      setImmediate(() => this.#reviewStandings());
    }, renewEveryMs);
  }

  /** By token, for leases that have been renewed at least once. */
  get standings(): ReadonlyMap<number, Standing> {
    return this.#standings;
  }

  renew(): void {
    const { kept, send } = this.#options;
    const { leases, unleased } = kept();
    const atMs = monotonicMs();
    if (unleased.length > 0) send({ type: 'renewed', tokens: unleased, untilMs: atMs + anycastLifeMs });
    const fresh = (): Times => ({ loggedMs: -Infinity, overdueMs: null, lostMs: -Infinity });
    this.#times = new Map(leases.map(({ token }) => [token, this.#times.get(token) ?? fresh()]));
    const own = [...this.#times].map(([token, { loggedMs }]) => ({ token, loggedMs }));
    this.keepAlives.update(own, unleased);
    if (leases.length > 0 && this.#proposing < renewalsMax) void this.#renewInLog(leases, atMs);
  }

  close(): Promise<void> {
    clearInterval(this.#timer);
    return this.keepAlives.close();
  }

  async #renewInLog(leases: readonly OwnLease[], atMs: number): Promise<void> {
    const { host, session, send, log } = this.#options;
    const items = leases.map(({ name, token }) => ({ name, token }));
    this.#proposing++;
    try {
      await host.proposeOwn({ type: 'lease.renew', items }, Math.min(...leases.map(({ ttlMs }) => ttlMs)));
      const asked = items.map(({ token }) => token);
      const renewed = renewedUntil(host.state, { nodeId: host.nodeId, session }, { asked, atMs });
      if (renewed === null) return;
      for (const times of this.#timesOf(renewed.tokens)) times.loggedMs = Math.max(times.loggedMs, atMs);
      this.#noteRenewed(renewed.tokens, renewed.untilMs);
      send({ type: 'renewed', ...renewed });
    } catch (error) {
      log.debug({ reason: errorText(error) }, 'leases were not renewed in the log');
    } finally {
      this.#proposing--;
    }
  }

  #noteRenewed(tokens: readonly number[], untilMs: number): void {
    const nowMs = monotonicMs();
    const lifeMs = addressLifetimeSeconds(untilMs, nowMs) * 1_000;
    if (lifeMs <= 0) return;
    for (const times of this.#timesOf(tokens))
      times.overdueMs = Math.max(times.overdueMs ?? 0, nowMs + lifeMs - overdueLeadMs);
  }

  #noteLost(tokens: readonly number[]): void {
    for (const times of this.#timesOf(tokens)) times.lostMs = monotonicMs();
  }

  #timesOf(tokens: readonly number[]): Times[] {
    return tokens.flatMap((token) => this.#times.get(token) ?? []);
  }

  #reviewStandings(): void {
    const nowMs = monotonicMs();
    const before = this.#standings;
    const standings = new Map<number, Standing>();
    for (const [token, { overdueMs, lostMs }] of this.#times) {
      if (overdueMs === null) continue;
      const isInTime = before.get(token) === 'overdue' || nowMs < overdueMs + overdueLeadMs;
      if (nowMs < overdueMs) standings.set(token, 'valid');
      else if (nowMs - lostMs < leaseLostMs) standings.set(token, 'lost');
      else standings.set(token, isInTime ? 'overdue' : 'lapsed');
    }
    this.#standings = standings;
    if ([...standings].some(([token, standing]) => before.get(token) !== standing)) this.#options.onStandings();
  }
}
