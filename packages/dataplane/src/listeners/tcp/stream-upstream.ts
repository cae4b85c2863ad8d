/**
 * Connects a raw stream to a backend. It waits for one that is full or restarting, and retries others on failure. No
 * client data is sent before the connection is established, so a retry is always safe.
 */
import type { LookupFunction } from 'node:net';
import { backendTlsName, type OutcomeName, type PoolSpec } from '@flotilla/shared';
import { type Accepted, proxiedAddresses } from '../../base/connection.ts';
import type { Timer } from '../../base/timers.ts';
import { ERROR, type HttpError } from '../../message/errors.ts';
import { engineOf } from '../../request/engine.ts';
import type { Backend, BackendRuntime, Pool } from '../../routing/table.ts';
import { connectError, credentialsOf } from '../../upstream/dial.ts';
import { outcomeOf } from '../../upstream/ending.ts';
import { recordOutcome } from '../../upstream/outcome.ts';
import { poolQueueOf } from '../../upstream/pool-factory.ts';
import { PoolQueue } from '../../upstream/pool-queue.ts';
import type { QueuedRequest } from '../../upstream/queue-lane.ts';
import { proxyHeader } from '../../upstream/proxy-header-out.ts';
import type { Selector } from '../../upstream/selector.ts';
import { SESSION_QUEUE_LIMITS } from '../../upstream/session-wait.ts';
import { rotatingLookup } from '../../wire/dial-lookup.ts';
import { dialPlain } from '../../wire/dial-plain.ts';
import { dialTls } from '../../wire/dial-tls.ts';
import type { DialedWire, Receiver } from '../../wire/wire.ts';
import { FIXED_PORT } from '../backend-port.ts';
import { withTlsExtensions } from '../tls/tls-extensions.ts';

export interface Upstream {
  readonly backend: Backend;
  /** The pool's settings when the backend was dialed. They can be newer than those that the client was routed with. */
  readonly spec: PoolSpec;
  readonly socket: DialedWire;
  /** Receives data from the backend. */
  receiver: Receiver | null;
}

export interface ConnectEvents {
  queued(): void;
  attemptBegan(backend: Backend): void;
  attemptFailed(outcome: OutcomeName): void;
  /** `reason` is set if a queue has refused the stream, or this node had no socket for it. */
  done(upstream: Upstream | null, reason?: string): void;
}

const RECONNECT_PAUSE_MS = 200;

/** The streams that wait for one backend, because of their session or hash. They must not block the pool's queue. */
const backendQueues = new WeakMap<BackendRuntime, PoolQueue>();
const lookups = new WeakMap<BackendRuntime, LookupFunction>();

/**
 * Calls `done` once, with a connected upstream that counts as in flight on its backend, or with null. Returns a
 * function that cancels the attempt. The selector must have made its first choice.
 */
export function connectUpstream(accepted: Accepted, selector: Selector, events: ConnectEvents): () => void {
  const connector = new Connector(accepted, selector, events);
  connector.attempt();
  return () => connector.cancel();
}

class Connector implements QueuedRequest {
  readonly exchange = {};
  readonly #accepted: Accepted;
  readonly #selector: Selector;
  readonly #events: ConnectEvents;
  #queue: PoolQueue | null = null;
  #socket: DialedWire | null = null;
  #pause: Timer | null = null;
  /** Null until the first round of attempts has failed. */
  #reconnectUntilMs: number | null = null;
  #isCanceled = false;
  /** True if the stream leaves its queue with a connection reserved. */
  #hasReserved = false;
  /** Why the last attempt failed. */
  #error: HttpError | null = null;

  constructor(accepted: Accepted, selector: Selector, events: ConnectEvents) {
    this.#accepted = accepted;
    this.#selector = selector;
    this.#events = events;
  }

  attempt(): void {
    const { context } = this.#accepted;
    const { backend, pool, waitsForPool: takesAny } = this.#selector;
    if (backend === null || pool === null) return this.#reconnectOrGiveUp();
    if (this.#selector.waitsForSession) {
      this.#queue = poolQueueOf(pool, context);
      this.#events.queued();
      return this.#queue.add(this, SESSION_QUEUE_LIMITS, pool.backends.length);
    }
    // A slot that another thread has freed goes to the streams that are already waiting.
    backendQueues.get(backend.runtime)?.serve();
    if (reserve(backend, pool)) return this.#connect(backend, pool);
    this.#queue = takesAny
      ? poolQueueOf(pool, context)
      : backendQueues.getOrInsertComputed(backend.runtime, () => new PoolQueue(context.timers, true));
    this.#events.queued();
    const { maxPending, queueTimeoutMs } = pool.spec.upstream;
    const limits = { maxPending, queueTimeoutMs: Math.min(queueTimeoutMs, this.#selector.queueLimitMs) };
    this.#queue.add(this, limits, takesAny ? pool.backends.length : 1);
  }

  get queueKey(): string {
    return this.#selector.queueKey;
  }

  cancel(): void {
    this.#isCanceled = true;
    this.#queue?.cancelWaiting(this);
    this.#pause?.cancel();
    this.#socket?.destroy();
  }

  findBackend(): boolean {
    const hasWaitedForSession = this.#selector.waitsForSession;
    this.#selector.chooseFromQueue();
    const { backend, pool, waitsForSession } = this.#selector;
    this.#hasReserved = false;
    // The wait for a session's backend has other limits than that for a connection, so each has its own entry in a queue.
    if (waitsForSession || hasWaitedForSession) return waitsForSession !== hasWaitedForSession;
    return backend === null || pool === null || (this.#hasReserved = reserve(backend, pool));
  }

  leaveQueue(): void {
    this.#queue = null;
    const { backend, pool } = this.#selector;
    if (backend !== null && pool !== null && this.#hasReserved) this.#connect(backend, pool);
    else this.attempt();
  }

  /** A stream that could not get its own backend may use another one that has room now. Backups take no overflow. */
  fail(error: HttpError): void {
    const priority = this.#selector.backend?.spec.priority;
    const accepts = (other: Backend, pool: Pool): boolean =>
      other.spec.priority === priority &&
      !this.#selector.waitsForSession &&
      ((this.#hasReserved = reserve(other, pool)) || this.#selector.mayAwaitPermit(other, pool));
    if (!this.#selector.retry('connect-failure', accepts)) this.#events.done(null, error.reason);
    else if (this.#selector.queueLimitMs < Infinity) this.attempt();
    else this.leaveQueue();
  }

  #connect(backend: Backend, { spec }: Pool): void {
    const { context, backendPort = FIXED_PORT } = this.#accepted;
    const port = backendPort(backend.port);
    if (port === null) {
      backend.runtime.end();
      return this.#retry();
    }
    this.#events.attemptBegan(backend);
    const upstream = dial(this.#accepted, backend, port, spec);
    const { socket } = upstream;
    this.#socket = socket;
    const timer = context.timers.after(spec.upstream.connectTimeoutMs, () => {
      this.#error ??= ERROR.connectTimeout;
      socket.destroy();
    });
    const failed = (): void => {
      timer.cancel();
      backend.runtime.end();
      if (!this.#isCanceled) this.#onConnectFailed(upstream, port);
    };
    this.#error = null;
    socket.on('error', (error) => {
      this.#error ??= connectError(error, spec.upstream);
      socket.destroy();
    });
    socket.once('close', failed);
    socket.once(spec.upstream.tls === null ? 'connect' : 'secureConnect', () => {
      timer.cancel();
      socket.off('close', failed);
      recordOutcome(context, backend, 'stream-connected');
      if (this.#selector.session !== null) engineOf(context).affinity.confirm(this.#selector.session);
      socket.once('close', () => release(backend.runtime));
      this.#events.done(upstream);
    });
  }

  #onConnectFailed({ backend, spec }: Upstream, port: number): void {
    const outcome = outcomeOf({ phase: 'connect', reason: (this.#error ?? ERROR.connectFailure).reason });
    this.#events.attemptFailed(outcome);
    // Any client can connect to a port of a range that the backend does not use at the moment. That must not eject the
    // backend, or move the client's session to one where the port belongs to another client.
    if (port === backend.port) {
      // The repeated attempts of one stream must not eject the backend that it is waiting for.
      const isRepeated = this.#reconnectUntilMs !== null && outcome !== 'no-socket';
      recordOutcome(this.#accepted.context, backend, isRepeated ? 'backend-unreachable' : outcome, { isStream: true });
    } else if (spec.affinity !== null) return this.#events.done(null);
    this.#retry();
  }

  #retry(): void {
    if (this.#selector.retry('connect-failure')) this.attempt();
    else this.#reconnectOrGiveUp();
  }

  #reconnectOrGiveUp(): void {
    const { timers } = this.#accepted.context;
    const { pool, tried } = this.#selector;
    const reason = this.#error === ERROR.noSocket ? ERROR.noSocket.reason : undefined;
    // No backend counts as tried if none was available, or if the pool allows no retries.
    if (pool === null || tried.length === 0) return this.#events.done(null, reason);
    const { reconnectMs, queueTimeoutMs } = pool.latest.spec.upstream;
    this.#reconnectUntilMs ??= timers.nowMs + Math.min(reconnectMs, queueTimeoutMs);
    const leftMs = this.#reconnectUntilMs - timers.nowMs;
    if (leftMs <= 0) return this.#events.done(null, reason);
    this.#pause = timers.after(Math.min(leftMs, RECONNECT_PAUSE_MS), () => {
      this.#selector.startOver();
      this.attempt();
    });
  }
}

const reserve = ({ runtime }: Backend, { spec }: Pool): boolean => runtime.tryBegin(spec.upstream);

function release(runtime: BackendRuntime): void {
  runtime.end();
  backendQueues.get(runtime)?.serve();
  runtime.waiting.queue?.serve();
}

/** Returns the PROXY header that precedes the client's data. */
export function streamProxyHeader({ endpoints, tls }: Accepted, version: 'v1' | 'v2'): string {
  const addresses = proxiedAddresses(endpoints);
  if (tls === null || version === 'v1') return proxyHeader(version, addresses);
  return proxyHeader(version, { ...addresses, extensions: withTlsExtensions(addresses.extensions, tls) });
}

function dial(accepted: Accepted, backend: Backend, port: number, spec: PoolSpec): Upstream {
  const receiver: Receiver = {
    received: (buffer, length) => upstream.receiver?.received(buffer, length),
    spliceTarget: (length) => upstream.receiver?.spliceTarget?.(length) ?? null,
    spliced: (length) => upstream.receiver?.spliced?.(length),
  };
  const { tls, proxyProtocol } = spec.upstream;
  const lookup = spec.upstream.rotateAddresses
    ? lookups.getOrInsertComputed(backend.runtime, rotatingLookup)
    : undefined;
  const address = { host: backend.host, port, lookup, access: accepted.context };
  const secure = tls && {
    credentials: credentialsOf(tls, accepted.context.table().certificates),
    name: backendTlsName(backend.host, tls.serverName),
    altNames: tls.subjectAltNames,
    verify: tls.verify,
    // Only the protocol that was agreed with the client is offered.
    alpn: accepted.tls?.alpn ?? '',
    preface: proxyProtocol === 'none' ? null : () => streamProxyHeader(accepted, proxyProtocol),
  };
  const socket = secure === null ? dialPlain(address, receiver) : dialTls(address, secure, receiver);
  const upstream: Upstream = { backend, spec, socket, receiver: null };
  return upstream;
}
