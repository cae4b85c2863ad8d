/**
 * A UDP listener on one proxy thread, fed by the sockets in `udp-endpoint.ts`. Each combination of client address,
 * client port and local address gets a session with its own socket to one backend.
 *
 * SO_REUSEPORT hashes addresses and ports, so a client stays on one thread. Sessions end after an idle timeout. If the
 * session table is full, new clients are rejected and counted, because evicting a session would silently break it.
 */
import { createSocket } from 'node:dgram';
import type { Socket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import { sendDatagram } from '@flotilla/shared/runtime';
import { AccessList, CLIENT_DENIED } from '../base/access-list.ts';
import type { DataplaneContext } from '../base/context.ts';
import type { Timer } from '../base/timers.ts';
import type { ListenerStats } from '../metrics/stats-recorder.ts';
import { canonicalAddress, clientNetwork } from '../routing/address.ts';
import type { Backend, ListenerTable, RouteTable } from '../routing/table.ts';
import type { DatagramPeer } from '../wire/datagram-socket.ts';
import type { Admission } from './admission.ts';
import { portMapping } from './backend-port.ts';
import { chooseByAddress, pickByAddress } from './choose-by-address.ts';
import { UDP_SESSIONS_MAX_COUNT, UDP_WAITING_MAX_COUNT } from './limits.ts';
import type { ListenerEnvironment } from './stream-listener.ts';
import { logStream } from './stream-log.ts';

export interface UdpSession {
  readonly listener: UdpListener;
  readonly peer: DatagramPeer;
  readonly onEnd: () => void;
  readonly route: RouteTable;
  readonly backend: Backend;
  readonly backendPort: number;
  socket: Socket;
  /** The IP family of `socket`. */
  family: 4 | 6;
  readonly idle: Timer;
  readonly startedMs: number;
  readonly client: string;
  /** The address or network that counts toward the per-client limit. */
  readonly network: string;
  bytesIn: number;
  bytesOut: number;
  /** Datagrams queued until the socket is connected. Null once it is. */
  waiting: Buffer[] | null;
}

export class UdpListener {
  readonly name: string;
  readonly stats: ListenerStats;
  readonly #context: DataplaneContext;
  readonly #admission: Admission;
  readonly #sessions = new Set<UdpSession>();
  readonly #access = new AccessList();
  #table: ListenerTable;
  #removed = false;

  constructor(table: ListenerTable, environment: ListenerEnvironment) {
    this.name = table.spec.name;
    this.#context = environment.context;
    this.stats = this.#context.stats.listener(this.name);
    this.#admission = environment.admission;
    this.#table = table;
  }

  update(table: ListenerTable): string {
    this.#table = table;
    if (this.#access.update(table.spec))
      for (const session of this.#sessions) {
        if (this.#access.admits(session.client)) continue;
        this.#countError(CLIENT_DENIED, session.route);
        this.#end(session, CLIENT_DENIED);
      }
    return '';
  }

  table(): ListenerTable {
    return this.#table;
  }

  get connectionCount(): number {
    return this.#sessions.size;
  }

  /** Rejects new clients. Existing sessions continue. */
  stopAccepting(): void {
    this.#removed = true;
  }

  /** Does nothing: sessions end only by idle timeout or at the drain deadline. */
  closeConnections(): void {}

  destroyConnections(): number {
    const count = this.#sessions.size;
    for (const session of this.#sessions) {
      this.#countError('drain-deadline', session.route);
      this.#end(session);
    }
    return count;
  }

  forward(session: UdpSession, datagram: Buffer): void {
    this.#context.timers.restart(session.idle, this.#table.spec.timeouts.udpIdleMs);
    this.stats.bytesIn += datagram.length;
    session.bytesIn += datagram.length;
    if (session.waiting === null) sendDatagram(session.socket, datagram);
    else if (session.waiting.length < UDP_WAITING_MAX_COUNT) session.waiting.push(datagram);
  }

  /** Returns null if the client is refused. `port` is the configured port that received the datagram. */
  open(peer: DatagramPeer, port: number, onEnd: () => void): UdpSession | null {
    if (this.#removed) return null;
    const client = canonicalAddress(peer.ip);
    if (!this.#access.admits(client)) {
      this.stats.error(CLIENT_DENIED);
      return null;
    }
    const { maxConnections, maxConnectionsPerClient } = this.#table.spec;
    if (this.#sessions.size >= Math.min(this.#admission.share(maxConnections), UDP_SESSIONS_MAX_COUNT)) {
      this.stats.error('max-connections');
      return null;
    }
    const network = clientNetwork(client);
    const route = this.#table.matchSni('');
    const pool = route?.pool(() => this.#context.random()) ?? null;
    const backend = pool === null ? null : chooseByAddress(this.#context, pool, pickByAddress(client));
    const backendPort = backend === null ? null : portMapping(this.#table.spec, port)(backend.port);
    if (route === null || backend === null || backendPort === null) {
      this.#countError(pool === null ? 'no-route' : 'no-backend', route);
      return null;
    }
    if (!this.#admission.enterClient(this.name, network, maxConnectionsPerClient)) {
      this.#context.limitCounters.connectionRefused(this.name, network);
      this.#countError('max-connections-per-client', route);
      return null;
    }
    const family = isIPv6(backend.host) ? 6 : 4;
    const idle = this.#context.timers.after(this.#table.spec.timeouts.udpIdleMs, () => this.#end(session));
    const session: UdpSession = {
      listener: this,
      peer,
      onEnd,
      route,
      backend,
      backendPort,
      socket: createSocket({ type: `udp${family}` }),
      family,
      idle,
      startedMs: this.#context.nowMs(),
      client,
      network,
      bytesIn: 0,
      bytesOut: 0,
      waiting: [],
    };
    backend.runtime.begin();
    this.stats.open++;
    this.#sessions.add(session);
    this.#connect(session);
    return session;
  }

  #countError(reason: string, route: RouteTable | null): void {
    this.stats.error(reason);
    if (route !== null) this.stats.route(route).streamError();
  }

  #connect(session: UdpSession): void {
    const { backend, backendPort, socket } = session;
    // End the session, so that the client's next datagram can go to another backend.
    const failed = (): void => {
      // Any client can send to a port of a range that the backend does not use at the moment.
      if (backendPort === backend.port)
        backend.runtime.suspectUntilMs = this.#context.nowMs() + this.#table.spec.timeouts.udpIdleMs;
      this.#end(session);
    };
    // Reports ECONNREFUSED caused by an earlier datagram.
    socket.on('error', failed);
    socket.on('message', (reply) => {
      this.stats.bytesOut += reply.length;
      session.bytesOut += reply.length;
      this.#context.timers.restart(session.idle, this.#table.spec.timeouts.udpIdleMs);
      session.peer.send(reply);
    });
    // Connect the socket, so that the kernel drops datagrams from other sources.
    socket.connect(backendPort, backend.host, (error?: NodeJS.ErrnoException | null) => {
      if (!this.#sessions.has(session)) return;
      // DNS and routing errors are passed only to this callback, not emitted as events.
      if (error instanceof Error) {
        if (session.family === 6 || error.syscall !== 'getaddrinfo') failed();
        else this.#connectByIpv6(session);
        return;
      }
      for (const datagram of session.waiting ?? []) socket.send(datagram);
      session.waiting = null;
    });
  }

  /** Retries with IPv6 after the host name failed to resolve to an IPv4 address. */
  #connectByIpv6(session: UdpSession): void {
    session.socket.close();
    session.socket = createSocket({ type: 'udp6' });
    session.family = 6;
    this.#connect(session);
  }

  #end(session: UdpSession, reason = ''): void {
    if (!this.#sessions.delete(session)) return;
    session.idle.cancel();
    session.socket.close();
    session.backend.runtime.end();
    this.#admission.leaveClient(this.name, session.network);
    this.stats.open--;
    this.stats.request(session.backend.pool, session.backend.id, 0, this.#context.nowMs() - session.startedMs);
    this.stats.route(session.route).request(0, 0);
    logStream(this.#context, this.#table.spec, { ...session, serverName: '', reason });
    session.onEnd();
  }
}
