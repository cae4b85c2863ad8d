/**
 * Proxies a raw stream (`tcp` with or without terminated TLS, or `tls` routed by SNI) in both directions, with
 * backpressure, half-close support and an idle timeout.
 *
 * The payload is not inspected, except for the ClientHello of a connection that is passed through, which is forwarded unchanged.
 */
import { ANY_REQUEST, poolKind, type OutcomeName, OUTCOMES } from '@flotilla/shared';
import type { Accepted, ClientConnection, Served } from '../../base/connection.ts';
import type { Timer } from '../../base/timers.ts';
import { SocketWriter } from '../../http1/socket-writer.ts';
import { GAVE_UP_AFTER_MS } from '../../limits.ts';
import { clientNetwork } from '../../routing/address.ts';
import type { Backend, RouteTable } from '../../routing/table.ts';
import { outcomeOf } from '../../upstream/ending.ts';
import { recordOutcome } from '../../upstream/outcome.ts';
import { isWithdrawn } from '../../upstream/configured-backends.ts';
import { keepReadingOnWriteError } from '../../wire/keep-reading.ts';
import { receive } from '../../wire/receive.ts';
import type { DialedWire, Receiver, Wire } from '../../wire/wire.ts';
import { StreamSelector } from '../choose-by-address.ts';
import { parseClientHello } from '../tls/client-hello.ts';
import { BACKEND_POLL_MS, UNUSED_STREAM_MS } from '../limits.ts';
import { type EndedStream, logRetriedStream, logStream } from '../stream-log.ts';
import { connectUpstream, streamProxyHeader, type Upstream } from './stream-upstream.ts';

/** How often per idle timeout the sockets are checked for a peer that is still reading buffered data. */
const PROGRESS_POLLS_COUNT = 4;
/** A queued client is no longer read once it has sent this much. */
const EARLY_MAX_BYTES = 16_384;
const EARLY_CHUNKS_MAX_COUNT = 64;

export class StreamProxy implements ClientConnection {
  readonly #accepted: Accepted;
  readonly #startedMs: number;
  #upstream: Upstream | null = null;
  #toUpstream: SocketWriter | null = null;
  #cancelConnect: () => void = () => {};
  #idle: Timer | null = null;
  #idleMs = 0;
  #backendCheck: Timer | null = null;
  #serverName = '';
  #matchedRoute: RouteTable | null = null;
  /** Client data that arrived before the backend connection was established. */
  readonly #early: Buffer[] = [];
  #clientEnded = false;
  #isWatching = false;
  #poolName = '';
  /** The latest attempt, with the outcome of a failure to connect. */
  #attempt: { readonly backend: Backend; failure: OutcomeName | null } | null = null;
  #hasBackendFailed = false;
  #reason = '';
  #bytesIn = 0;
  #bytesOut = 0;
  /** Time of the last activity, from the coarse clock. */
  #lastByteMs = 0;

  constructor(accepted: Accepted) {
    this.#accepted = accepted;
    this.#startedMs = accepted.context.nowMs();
    accepted.socket.once('close', (hadError) => this.#onClosed(hadError));
    accepted.socket.once('end', () => (this.#clientEnded = true));
    const { spec } = accepted.listener.table();
    if (spec.protocol === 'tls' || spec.protocol === 'https') this.#readClientHello(spec.timeouts.headerMs);
    else this.#route(accepted.tls?.serverName ?? '');
  }

  /** Does nothing: a stream runs until a peer closes it or the drain deadline passes. */
  close(): void {}

  served(): Served | null {
    const route = this.#matchedRoute;
    if (route === null || this.#bytesOut === 0 || this.#reason !== '') return null;
    const client = () => clientNetwork(this.#accepted.endpoints.clientIp);
    return { route, startedMs: this.#startedMs, client, kinds: () => [ANY_REQUEST, poolKind(this.#poolName)] };
  }

  /** Closes the stream at its maximum age. Both sides get a FIN rather than a reset. */
  expire(): void {
    this.#fail('connection-age');
  }

  reconfigure(): void {
    const { context, listener } = this.#accepted;
    const upstream = this.#upstream;
    if (upstream === null || this.#idle === null || this.#idle.deadlineMs === Infinity) return;
    const { tunnelMs } = listener.table().spec.timeouts;
    if (tunnelMs !== this.#idleMs) context.timers.restart(this.#idle, 0);
    this.#idleMs = tunnelMs;
    // The streams of a removed pool keep its last setting.
    const closeWhenDown = context.table().pools.get(upstream.backend.pool)?.spec.closeWhenDown;
    if (closeWhenDown === true)
      this.#backendCheck ??= context.timers.after(BACKEND_POLL_MS, () => this.#checkBackend(upstream));
    if (closeWhenDown !== false) return;
    this.#backendCheck?.cancel();
    this.#backendCheck = null;
  }

  destroy(reason = 'drain-deadline'): void {
    if (this.#reason === '') this.#reason = reason;
    this.#accepted.socket.destroy();
  }

  #readClientHello(timeoutMs: number): void {
    const { socket, context } = this.#accepted;
    let seen: Buffer = Buffer.alloc(0);
    const timer = context.timers.after(timeoutMs, () => this.#fail('client-hello-timeout'));
    const ended = (): void => this.#fail('client-hello-missing');
    const received = (buffer: Buffer, length: number): void => {
      seen = Buffer.concat([seen, buffer.subarray(0, length)]);
      const result = parseClientHello(seen);
      if (result.type === 'more') return;
      timer.cancel();
      socket.off('end', ended);
      if (result.type === 'error') this.#fail(result.reason);
      else {
        this.#early.push(seen);
        this.#route(result.serverName);
      }
    };
    receive(socket, { received });
    socket.once('end', ended);
    socket.once('close', () => timer.cancel());
  }

  #route(serverName: string): void {
    const { socket, listener } = this.#accepted;
    this.#serverName = serverName;
    // Stop reading until the backend connection is established.
    socket.pause();
    this.#matchedRoute = listener.table().matchSni(serverName);
    const selector = new StreamSelector(this.#accepted, serverName);
    const pool = selector.poolOf(this.#matchedRoute);
    if (pool === null) {
      this.#fail('no-route');
      return;
    }
    this.#poolName = pool.spec.name;
    selector.start(pool);
    this.#cancelConnect = connectUpstream(this.#accepted, selector, {
      queued: () => this.#watchClient(),
      attemptBegan: (backend) => this.#beginAttempt(backend),
      attemptFailed: (outcome) => {
        if (this.#attempt !== null) this.#attempt.failure = outcome;
      },
      done: (upstream, reason = 'no-backend') => {
        this.#poolName = (selector.pool ?? pool).spec.name;
        if (upstream === null) this.#fail(reason);
        else this.#established(upstream);
      },
    });
  }

  #beginAttempt(backend: Backend): void {
    const { context, listener } = this.#accepted;
    const failure = this.#attempt?.failure ?? null;
    if (failure !== null) logRetriedStream(context, listener.table().spec, this.#ended(failure));
    this.#attempt = { backend, failure: null };
  }

  /** Reads from a queued client, because a paused socket does not report that the client has left. */
  #watchClient(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    const { socket, listener } = this.#accepted;
    let earlyBytes = 0;
    const received = (buffer: Buffer, length: number): void => {
      this.#early.push(Buffer.from(buffer.subarray(0, length)));
      earlyBytes += length;
      if (earlyBytes >= EARLY_MAX_BYTES || this.#early.length >= EARLY_CHUNKS_MAX_COUNT) socket.pause();
    };
    socket.once('end', () => {
      if (this.#upstream === null && listener.table().spec.abortOnClose) socket.destroy();
    });
    socket.resume();
    receive(socket, { received });
  }

  #established(upstream: Upstream): void {
    const { socket: client, context, listener } = this.#accepted;
    this.#cancelConnect = () => {};
    this.#upstream = upstream;
    keepReadingOnWriteError(client);
    keepReadingOnWriteError(upstream.socket);
    const toUpstream = (this.#toUpstream = new SocketWriter(upstream.socket));
    const toClient = new SocketWriter(client);
    const { proxyProtocol, tls } = upstream.spec.upstream;
    if (proxyProtocol !== 'none' && tls === null) toUpstream.text(streamProxyHeader(this.#accepted, proxyProtocol));
    this.#idleMs = listener.table().spec.timeouts.tunnelMs;
    this.#lastByteMs = context.nowMs();
    this.#idle = context.timers.after(this.#idleMs / PROGRESS_POLLS_COUNT, () =>
      this.#checkIdle([toClient, toUpstream]),
    );
    if ((context.table().pools.get(this.#poolName)?.spec ?? upstream.spec).closeWhenDown)
      this.#backendCheck = context.timers.after(BACKEND_POLL_MS, () => this.#checkBackend(upstream));
    const { stats } = listener;
    const fromClient = this.#forwarder(client, toUpstream, (length) => {
      stats.bytesIn += length;
      this.#bytesIn += length;
    });
    // Resume first, because the early data may be enough to pause the client again.
    client.resume();
    for (const chunk of this.#early.splice(0)) fromClient.received(chunk, chunk.length);
    toUpstream.flush();
    receive(client, fromClient);
    upstream.receiver = this.#forwarder(upstream.socket, toClient, (length) => {
      if (this.#bytesOut === 0) recordOutcome(context, upstream.backend, 'stream-responded');
      stats.bytesOut += length;
      this.#bytesOut += length;
    });
    if (this.#clientEnded) toUpstream.end();
    else client.on('end', () => toUpstream.end());
    upstream.socket.on('end', () => {
      this.#onBackendEnded(upstream);
      toClient.end();
    });
    upstream.socket.on('drain', () => client.resume());
    client.on('drain', () => upstream.socket.resume());
    upstream.socket.once('close', (hadError) => {
      // Some servers use a reset to close a connection that has been served and that the client has ended.
      if (hadError && (this.#bytesOut === 0 || !this.#clientEnded)) this.#hasBackendFailed = true;
      if (hadError) this.#onBackendEnded(upstream);
      if (hadError) toClient.abort();
      else toClient.end();
    });
  }

  /**
   * A backend that ends a stream before the client does, without having sent anything, has failed. That must not eject
   * it, because any client can cause a close or a reset by sending invalid data.
   */
  #onBackendEnded({ backend }: Upstream): void {
    const isUnused = this.#bytesIn === 0 && this.#accepted.context.timers.nowMs - this.#lastByteMs >= UNUSED_STREAM_MS;
    if (this.#bytesOut > 0 || this.#clientEnded || isUnused) return;
    this.#hasBackendFailed = true;
    recordOutcome(this.#accepted.context, backend, 'stream-reset', { mayBeProvoked: true });
  }

  #forwarder(from: Wire, to: SocketWriter, count: (length: number) => void): Receiver {
    const { timers } = this.#accepted.context;
    const forwarded = (length: number): void => {
      count(length);
      this.#lastByteMs = timers.nowMs;
      if (to.isCongested) from.pause();
    };
    return {
      received(buffer, length) {
        to.copy(buffer, 0, length);
        to.flush();
        forwarded(length);
      },
      spliceTarget: (length) => to.spliceTarget(length),
      spliced: forwarded,
    };
  }

  /** Activity only records a timestamp, so when the timer fires, check it and restart the timer if time remains. */
  #checkIdle(writers: readonly SocketWriter[]): void {
    const { context } = this.#accepted;
    for (const writer of writers) if (writer.pollProgress()) this.#lastByteMs = context.nowMs();
    const leftMs = this.#lastByteMs + this.#idleMs - context.nowMs();
    if (leftMs <= 0 || this.#idle === null) this.#fail('stream-idle-timeout');
    else context.timers.restart(this.#idle, Math.min(leftMs, this.#idleMs / PROGRESS_POLLS_COUNT));
  }

  /** Closes the stream if its backend is down, in maintenance or no longer configured. */
  #checkBackend({ backend }: Upstream): void {
    const { context } = this.#accepted;
    if (context.table().pools.get(backend.pool)?.grade(backend).keepsOpen !== true) this.#fail('backend-down');
    else if (this.#backendCheck !== null) context.timers.restart(this.#backendCheck, BACKEND_POLL_MS);
  }

  #fail(reason: string): void {
    this.#reason = reason;
    this.#accepted.listener.stats.error(reason);
    this.#accepted.socket.destroy();
  }

  /** Sends the client's remaining data to the backend and then closes, unless it reads nothing for the idle timeout. */
  #flushAndClose(upstream: DialedWire): void {
    const { timers } = this.#accepted.context;
    if (upstream.writableLength > 0) this.#toUpstream?.pollProgress();
    const deadline: Timer = timers.after(this.#idleMs, () => {
      if (this.#toUpstream?.pollProgress() === true) timers.restart(deadline, this.#idleMs);
      else upstream.destroy();
    });
    upstream.once('close', () => deadline.cancel());
    upstream.destroySoon();
  }

  /** Runs when the client socket closes, either normally or after an error. */
  #onClosed(hadError: boolean): void {
    this.#idle?.cancel();
    this.#backendCheck?.cancel();
    this.#cancelConnect();
    const socket = this.#upstream?.socket ?? null;
    // Delivering the client's last data must not keep the thread alive.
    socket?.unref();
    if (hadError) this.#toUpstream?.abort();
    else if (!this.#clientEnded || this.#reason !== '') socket?.destroy();
    else if (socket !== null) this.#flushAndClose(socket);
    this.#record(this.#outcome());
  }

  #outcome(): OutcomeName {
    if (this.#upstream !== null) {
      const reason = this.#reason || (this.#hasBackendFailed ? 'stream-reset' : '');
      const { backend } = this.#upstream;
      return outcomeOf({
        phase: 'stream',
        reason,
        isWithdrawn: reason !== '' && isWithdrawn(this.#accepted.context, backend),
      });
    }
    // Streams have the same reason whether the pool had no backend or its backends could not be reached.
    const failure = this.#attempt?.failure ?? null;
    if (this.#reason === 'no-backend' && failure !== null) return failure;
    const hasWaitedLong = this.#poolName !== '' && this.#accepted.context.nowMs() - this.#startedMs >= GAVE_UP_AFTER_MS;
    return outcomeOf({ phase: 'stream', reason: this.#reason || 'client-abort', hasWaitedLong });
  }

  #record(outcome: OutcomeName): void {
    const { context, listener } = this.#accepted;
    const { stats } = listener;
    const [attempt, route, backend] = [this.#attempt, this.#matchedRoute, this.#upstream?.backend ?? null];
    if (backend !== null) stats.request(backend.pool, backend.id, 0, context.nowMs() - this.#startedMs);
    if (attempt !== null) stats.backend(attempt.backend.pool, attempt.backend.id).attempt(attempt.failure ?? outcome);
    logStream(context, listener.table().spec, route, this.#ended(outcome));
    if (route === null) return;
    if (backend !== null) stats.route(route).stream(backend.pool);
    if (this.#reason !== '') stats.route(route).streamError(outcome, this.#poolName);
    else if (this.#hasBackendFailed) stats.route(route).backendFailed(this.#poolName);
    else if (OUTCOMES[outcome].isFailure) stats.route(route).note('failures');
    if (this.#reason !== '' && backend === null) stats.route(route).note('incomplete');
    // The released metric `flotilla_route_errors_total` includes these planned closes.
    if (this.#reason === 'backend-down' && outcome === 'stream-closed') stats.route(route).note('broken');
  }

  #ended(outcome: OutcomeName): EndedStream {
    const backend = this.#attempt?.backend;
    return {
      client: this.#accepted.endpoints.clientIp,
      serverName: this.#serverName,
      reason: this.#reason,
      outcome,
      pool: backend?.pool ?? this.#poolName,
      backend: backend?.id ?? '',
      startedMs: this.#startedMs,
      bytesIn: this.#bytesIn,
      bytesOut: this.#bytesOut,
    };
  }
}
