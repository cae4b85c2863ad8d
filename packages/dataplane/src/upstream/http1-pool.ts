/**
 * The connections of one proxy thread to one backend: idle ones on a stack (the last used is the least likely to be stale),
 * new ones when there is none, a bounded queue where the backend takes no more.
 *
 * It hangs on the backend's runtime and so outlives configuration changes; what is in flight when its backend is removed
 * finishes, then its connection closes.
 */
import type { SecureContext } from 'node:tls';
import type { UpstreamSpec } from '@flotilla/shared';
import { FAULT } from '../http1/faults.ts';
import { HTTP10_REMEMBERED_MS, UPSTREAM_IDLE_MAX_COUNT, UPSTREAM_RECENT_MS, UPSTREAM_SWEEP_MS } from '../limits.ts';
import { UpstreamConnection } from './connection.ts';
import type { ConnectionOwner } from './connection.ts';
import { connectFault } from './dial.ts';
import { NameWatch } from './name-watch.ts';
import { PoolSettings } from './pool-settings.ts';
import type { UpstreamPoolOptions } from './pool-settings.ts';
import { proxyHeader } from './proxy-header-out.ts';
import { Sweeper } from './sweeper.ts';
import { PROOF } from './user.ts';
import type { Upstreams, UpstreamUser } from './user.ts';
import { WaitingQueue } from './waiting-queue.ts';

export class Http1Pool implements ConnectionOwner, Upstreams {
  #speaksHttp10UntilMs = 0;
  readonly #options: UpstreamPoolOptions;
  readonly #settings: PoolSettings;
  readonly #sweeper: Sweeper;
  #retired = false;
  readonly #idle: UpstreamConnection[] = [];
  /** Idle too, but each waits for its own client. */
  readonly #personal = new Set<UpstreamConnection>();
  readonly #queue: WaitingQueue;
  readonly #names: NameWatch;

  constructor(options: UpstreamPoolOptions, spec: UpstreamSpec, context: SecureContext | null) {
    this.#options = options;
    this.#settings = new PoolSettings(spec, context);
    const { host, port, runtime, timers } = options;
    this.#names = new NameWatch(host, timers, () => this.#closeOutdated());
    this.#sweeper = new Sweeper(timers, () => this.#sweep());
    const serve = (user: UpstreamUser) => user.assigned(this.#take(user, false));
    this.#queue = new WaitingQueue(this.#settings, { host, port, runtime, timers, serve });
  }

  /** Forgotten after a while: a proxy or an error page that answered once must not decide for ever what is sent. */
  get speaksHttp10(): boolean {
    return this.#speaksHttp10UntilMs > this.#options.timers.nowMs;
  }

  set speaksHttp10(speaks: boolean) {
    this.#speaksHttp10UntilMs = speaks ? this.#options.timers.nowMs + HTTP10_REMEMBERED_MS : 0;
  }

  get idleCount(): number {
    return this.#idle.length;
  }

  /** Called for every request. */
  configure(spec: UpstreamSpec, context: SecureContext | null): void {
    if (!this.#settings.follow(spec, context)) return;
    this.#closeIdle();
    this.#closePersonal();
  }

  acquire(user: UpstreamUser, fresh: boolean): UpstreamConnection | null {
    return this.#queue.admits(user) ? this.#take(user, fresh) : null;
  }

  #take(user: UpstreamUser, fresh: boolean): UpstreamConnection {
    const idle = fresh ? undefined : (this.#ownOf(user) ?? this.#idleFor(user));
    if (idle === undefined) return this.#connect(user);
    this.#options.runtime.begin();
    idle.assign(user);
    return idle;
  }

  #ownOf({ exchange: { own } }: UpstreamUser): UpstreamConnection | undefined {
    if (own === null) return undefined;
    const { connection } = own;
    return connection instanceof UpstreamConnection && this.#personal.delete(connection) ? connection : undefined;
  }

  #idleFor(user: UpstreamUser): UpstreamConnection | undefined {
    const last = this.#idle.at(-1);
    if (last === undefined) return undefined;
    const { proof } = user;
    if (proof !== PROOF.none) {
      const isRecent = this.#options.timers.nowMs - last.idleSinceMs < UPSTREAM_RECENT_MS;
      if (!isRecent || (proof === PROOF.reused && !last.isReused)) {
        // The new one takes the place of the oldest: else there would be one more after each such request.
        this.#idle[0]?.destroy();
        return undefined;
      }
    }
    return this.#idle.pop();
  }

  cancelWaiting(user: UpstreamUser): void {
    this.#queue.cancel(user);
  }

  /** By a connection whose user is done with it. */
  released(connection: UpstreamConnection): void {
    const { runtime, timers } = this.#options;
    runtime.end();
    const isOver = this.#retired || this.#isOutdated(connection);
    if (connection.isPersonal && !isOver) this.#personal.add(connection);
    else if (isOver || this.#settings.spec.proxyProtocol !== 'none' || this.#idle.length >= UPSTREAM_IDLE_MAX_COUNT) {
      this.#idle.push(connection);
      connection.destroy();
    } else {
      connection.idleSinceMs = timers.nowMs;
      this.#idle.push(connection);
      this.#sweeper.after(UPSTREAM_SWEEP_MS);
    }
    this.#queue.serve();
  }

  /** Too old, or to an address that the backend no longer has. */
  #isOutdated(connection: UpstreamConnection): boolean {
    const { maxConnectionAgeMs } = this.#settings.spec;
    if (maxConnectionAgeMs !== 0 && this.#options.timers.nowMs - connection.openedMs >= maxConnectionAgeMs) return true;
    const { generation } = this.#names;
    if (connection.generation === generation) return false;
    connection.generation = generation;
    return !this.#names.leadsTo(connection.socket);
  }

  #closeOutdated(): void {
    for (const connection of [...this.#idle, ...this.#personal]) if (this.#isOutdated(connection)) connection.destroy();
  }

  /** By a connection that is gone. Those that were not idle were counted as in flight. */
  closed(connection: UpstreamConnection, wasIdle: boolean): void {
    if (wasIdle) {
      this.#personal.delete(connection);
      const at = this.#idle.lastIndexOf(connection);
      if (at >= 0) this.#idle.splice(at, 1);
      return;
    }
    this.#options.runtime.end();
    this.#queue.serve();
  }

  brokeUnanswered(): void {
    this.#closeIdle();
  }

  /** The backend left the configuration. */
  retire(): void {
    this.#retired = true;
    this.#closeIdle();
    this.#closePersonal();
  }

  #closePersonal(): void {
    for (const connection of this.#personal) connection.destroy();
  }

  #closeIdle(): void {
    for (const connection of this.#idle.splice(0)) connection.destroy();
  }

  #connect(user: UpstreamUser): UpstreamConnection {
    const { host, port, runtime, timers } = this.#options;
    const { spec, dialer } = this.#settings;
    const queue = this.#queue;
    runtime.begin();
    const socket = dialer.dial(host, port, {
      addresses: () => user.proxiedAddresses(),
      connected() {
        timeout.cancel();
        if (runtime.suspectUntilMs !== 0) runtime.suspectUntilMs = 0;
        queue.reached();
        if (spec.proxyProtocol !== 'none' && spec.tls === null)
          connection.out.text(proxyHeader(spec.proxyProtocol, user.proxiedAddresses()));
        connection.connected();
      },
      received: (buffer, length) => connection.received(buffer, length),
    });
    const timeout = timers.after(spec.connectTimeoutMs, () => connection.connectFailed(FAULT.connectTimeout));
    // Before the connection's own handlers: it would only know that the socket is lost.
    socket.once('error', (error: NodeJS.ErrnoException) => {
      timeout.cancel();
      const fault = connectFault(error, spec);
      if (fault === FAULT.connectFailure && connection.isConnecting) queue.refused();
      connection.connectFailed(fault);
    });
    const connection = new UpstreamConnection(this, socket, user);
    connection.openedMs = timers.nowMs;
    // Where it leads is newer than what was last found out.
    connection.generation = this.#names.generation;
    return connection;
  }

  #sweep(): void {
    const oldest = this.#options.timers.nowMs - this.#settings.spec.keepAliveMs;
    // The bottom of the stack is the longest idle.
    while (this.#idle.length > 0 && (this.#idle[0] as UpstreamConnection).idleSinceMs <= oldest)
      (this.#idle[0] as UpstreamConnection).destroy();
    if (this.#settings.spec.maxConnectionAgeMs !== 0) this.#closeOutdated();
    this.#names.look();
    if (this.#idle.length > 0) this.#sweeper.after(UPSTREAM_SWEEP_MS);
  }
}
