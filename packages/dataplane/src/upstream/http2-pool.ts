/**
 * One proxy thread's pool of HTTP/2 connections to one backend. Each connection carries many requests. As with
 * HTTP/1.1, the in-flight count, limits and queue apply to requests rather than connections.
 */
import type { UpstreamSpec } from '@flotilla/shared';
import type { BackendCredentials } from '@flotilla/shared/runtime';
import type { Timers } from '../base/timers.ts';
import type { WindowMemory } from '../http2/window-tuner.ts';
import { NO_WEBSOCKETS_REMEMBERED_MS, UPSTREAM_SWEEP_MS } from '../limits.ts';
import type { Wire } from '../wire/wire.ts';
import { Http1Pool } from './http1-pool.ts';
import { DnsWatch } from './dns-watch.ts';
import { findLostAddresses } from './lost-address.ts';
import { PoolSettings, type UpstreamPoolOptions } from './pool-settings.ts';
import { type SessionPool, UpstreamSession } from './session.ts';
import { isWebSocket, type StreamPool, UpstreamStream } from './stream.ts';
import { Sweeper } from './sweeper.ts';
import type { UpstreamHandle, Upstreams, UpstreamUser } from './user.ts';
import { WaitingQueue } from './waiting-queue.ts';

export class Http2Pool implements Upstreams, SessionPool, StreamPool {
  readonly speaksHttp10 = false;
  readonly #options: UpstreamPoolOptions;
  readonly #queue: WaitingQueue;
  readonly #settings: PoolSettings;
  readonly #sweeper: Sweeper;
  readonly #dns: DnsWatch;
  #sessions: UpstreamSession[] = [];
  /** The HTTP/1.1 pool for WebSockets, created if the backend does not support them over HTTP/2 (RFC 8441). */
  #http1: Http1Pool | null = null;
  #lacksWebSocketsUntilMs = 0;

  constructor(options: UpstreamPoolOptions, spec: UpstreamSpec, context: BackendCredentials | null) {
    this.#options = options;
    this.#settings = new PoolSettings(spec, context);
    const { host, timers } = options;
    this.#dns = new DnsWatch(host, timers, () => this.#retireMoved());
    this.#sweeper = new Sweeper(
      timers,
      () => this.#sweep(),
      () => this.#retireOneIdle(),
    );
    this.#queue = new WaitingQueue(this.#settings, { ...options, serve: (user) => user.assigned(this.#take(user)) });
  }

  get timers(): Timers {
    return this.#options.timers;
  }

  get memory(): WindowMemory {
    return this.#options.memory;
  }

  /** Applies the current settings, and retires all connections if they have changed. Called for every request. */
  configure(spec: UpstreamSpec, context: BackendCredentials | null): void {
    if (this.#settings.update(spec, context)) this.retire();
  }

  acquire(user: UpstreamUser, fresh: boolean): UpstreamHandle | null {
    if (this.#http1 !== null && isWebSocket(user) && this.timers.nowMs < this.#lacksWebSocketsUntilMs)
      return this.#http1.acquire(user, fresh);
    return this.#queue.admits(user) ? this.#take(user) : null;
  }

  cancelWaiting(user: UpstreamUser): void {
    this.#queue.cancel(user);
    this.#http1?.cancelWaiting(user);
  }

  lacksWebSockets(): void {
    const { spec, dialer } = this.#settings;
    this.#lacksWebSocketsUntilMs = this.timers.nowMs + NO_WEBSOCKETS_REMEMBERED_MS;
    this.#http1 ??= new Http1Pool(this.#options, { ...spec, protocol: 'http1' }, dialer.context);
  }

  /** Stops using the current connections. Their open streams finish normally. */
  retire(): void {
    this.#http1?.retire();
    this.#http1 = null;
    const sessions = this.#sessions;
    this.#sessions = [];
    for (const session of sessions) if (session.isReady || session.isIdle) session.retire();
  }

  #take(user: UpstreamUser): UpstreamStream {
    const stream = new UpstreamStream(user, this);
    this.assign(stream, false);
    return stream;
  }

  assign(stream: UpstreamStream, waited: boolean): void {
    let session = this.#sessions.find((candidate) => candidate.isReady && candidate.hasRoom);
    session ??= this.#sessions.find((candidate) => candidate.hasRoom);
    session ??= this.#connect();
    stream.session = session;
    session.add(stream, waited);
  }

  #connect(): UpstreamSession {
    const { host, port, access } = this.#options;
    const session = new UpstreamSession(this, { host, port, access, dialer: this.#settings.dialer });
    this.#sessions.push(session);
    this.#sweeper.after(UPSTREAM_SWEEP_MS);
    return session;
  }

  replace(session: UpstreamSession): void {
    if (session.takesStreams && this.#sessions.includes(session) && this.#sessions.every(({ isReady }) => isReady))
      this.#connect();
  }

  streamEnded(stream: UpstreamStream): void {
    const { session } = stream;
    session?.remove(stream);
    // A connection that was still being established when it left the pool has not been retired yet.
    if (session instanceof UpstreamSession && session.isIdle && !this.#sessions.includes(session)) session.retire();
    this.#options.runtime.end();
    this.#queue.serve();
  }

  reached(): void {
    for (const session of this.#sessions.filter(({ isUnresponsive }) => isUnresponsive)) session.retire();
    this.#queue.reached();
  }

  refused(): void {
    this.#queue.refused();
  }

  sessionClosed(session: UpstreamSession): void {
    const index = this.#sessions.indexOf(session);
    if (index >= 0) this.#sessions.splice(index, 1);
  }

  #retireOneIdle(): Wire | undefined {
    const session = this.#sessions.find(({ isReady, isIdle, takesStreams }) => isReady && isIdle && takesStreams);
    session?.retire();
    return session?.wire;
  }

  #retireMoved(): void {
    for (const session of [...this.#sessions])
      if (session.isReady && !session.hasCurrentAddress(this.#dns)) session.retire();
  }

  #sweep(): void {
    const { nowMs } = this.timers;
    const { keepAliveMs, maxConnectionAgeMs } = this.#settings.spec;
    for (const session of [...this.#sessions]) {
      const isTooOld = maxConnectionAgeMs !== 0 && session.openedMs <= nowMs - maxConnectionAgeMs;
      const isUnused = session.isIdle && session.idleSinceMs <= nowMs - keepAliveMs;
      if (session.isReady && (isTooOld || isUnused)) session.retire();
    }
    this.#dns.refreshIfDue();
    findLostAddresses(this.#sessions, (lost) => {
      for (const session of this.#sessions.filter(({ localAddress }) => localAddress === lost)) session.retire();
    });
    if (this.#sessions.length > 0) this.#sweeper.after(UPSTREAM_SWEEP_MS);
  }
}
