/**
 * One UDP listener on one proxy thread: a session per client address, client port and local address, each with its own socket to one
 * backend. Its datagrams come from the sockets in `udp-endpoint.ts`.
 *
 * The kernel keeps a client on one thread (SO_REUSEPORT hashes addresses and ports). Sessions end after a silence; on a full
 * table new clients are refused and counted, because forgetting an old session would break it without a sign.
 */
import { createSocket } from 'node:dgram';
import type { Socket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import type { DataplaneContext } from '../base/context.ts';
import type { Timer } from '../base/timers.ts';
import type { ListenerStats } from '../metrics/stats-recorder.ts';
import { canonicalAddress, clientNetwork } from '../routing/address.ts';
import type { Backend, ListenerTable } from '../routing/table.ts';
import type { DatagramPeer } from '../wire/datagram-socket.ts';
import type { Admission } from './admission.ts';
import { chooseByAddress, pickByAddress } from './choose-by-address.ts';
import { UDP_SESSIONS_MAX_COUNT, UDP_WAITING_MAX_COUNT } from './limits.ts';
import type { ListenerEnvironment } from './stream-listener.ts';
import { logStream } from './stream-log.ts';

export interface UdpSession {
  readonly listener: UdpListener;
  readonly peer: DatagramPeer;
  readonly onEnd: () => void;
  readonly backend: Backend;
  socket: Socket;
  /** Of the socket. */
  family: 4 | 6;
  readonly idle: Timer;
  readonly startedMs: number;
  readonly client: string;
  /** Counted under this address or network. */
  readonly network: string;
  bytesIn: number;
  bytesOut: number;
  /** Datagrams that came before the socket was connected; null since then. */
  waiting: Buffer[] | null;
}

export class UdpListener {
  readonly name: string;
  readonly stats: ListenerStats;
  readonly #context: DataplaneContext;
  readonly #admission: Admission;
  readonly #sessions = new Set<UdpSession>();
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
    return '';
  }

  table(): ListenerTable {
    return this.#table;
  }

  get connectionCount(): number {
    return this.#sessions.size;
  }

  /** New clients are turned away; sessions go on. */
  stopAccepting(): void {
    this.#removed = true;
  }

  /** Sessions end by silence only. */
  closeConnections(): void {}

  destroyConnections(): number {
    const count = this.#sessions.size;
    for (const session of this.#sessions) {
      this.stats.error('drain-deadline');
      this.#end(session);
    }
    return count;
  }

  forward(session: UdpSession, datagram: Buffer): void {
    this.#context.timers.restart(session.idle, this.#table.spec.timeouts.udpIdleMs);
    this.stats.bytesIn += datagram.length;
    session.bytesIn += datagram.length;
    if (session.waiting === null) session.socket.send(datagram);
    else if (session.waiting.length < UDP_WAITING_MAX_COUNT) session.waiting.push(datagram);
  }

  /** Returns null if the client is refused. */
  open(peer: DatagramPeer, onEnd: () => void): UdpSession | null {
    if (this.#removed) return null;
    const { maxConnections, maxConnectionsPerClient } = this.#table.spec;
    if (this.#sessions.size >= Math.min(this.#admission.share(maxConnections), UDP_SESSIONS_MAX_COUNT)) {
      this.stats.error('max-connections');
      return null;
    }
    const client = canonicalAddress(peer.ip);
    const network = clientNetwork(client);
    const pool = this.#table.matchSni('')?.pool(() => this.#context.random()) ?? null;
    const backend = pool === null ? null : chooseByAddress(this.#context, pool, pickByAddress(client));
    if (backend === null) {
      this.stats.error(pool === null ? 'no-route' : 'no-backend');
      return null;
    }
    if (!this.#admission.enterClient(this.name, network, maxConnectionsPerClient)) {
      this.stats.error('max-connections-per-client');
      return null;
    }
    const family = isIPv6(backend.host) ? 6 : 4;
    const idle = this.#context.timers.after(this.#table.spec.timeouts.udpIdleMs, () => this.#end(session));
    const session: UdpSession = {
      listener: this,
      peer,
      onEnd,
      backend,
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

  #connect(session: UdpSession): void {
    const { backend, socket } = session;
    // The session ends, so that the next datagram may go elsewhere.
    const failed = (): void => {
      backend.runtime.suspectUntilMs = this.#context.nowMs() + this.#table.spec.timeouts.udpIdleMs;
      this.#end(session);
    };
    // ECONNREFUSED of an earlier datagram.
    socket.on('error', failed);
    socket.on('message', (answer) => {
      this.stats.bytesOut += answer.length;
      session.bytesOut += answer.length;
      this.#context.timers.restart(session.idle, this.#table.spec.timeouts.udpIdleMs);
      session.peer.send(answer);
    });
    // Connected, so that the kernel drops what strangers send to it.
    socket.connect(backend.port, backend.host, (error?: NodeJS.ErrnoException | null) => {
      if (!this.#sessions.has(session)) return;
      // No such name, no way there: told to the callback alone.
      if (error instanceof Error) {
        if (session.family === 6 || error.syscall !== 'getaddrinfo') failed();
        else this.#connectByIpv6(session);
        return;
      }
      for (const datagram of session.waiting ?? []) socket.send(datagram);
      session.waiting = null;
    });
  }

  /** The name has no IPv4 address. */
  #connectByIpv6(session: UdpSession): void {
    session.socket.close();
    session.socket = createSocket({ type: 'udp6' });
    session.family = 6;
    this.#connect(session);
  }

  #end(session: UdpSession): void {
    if (!this.#sessions.delete(session)) return;
    session.idle.cancel();
    session.socket.close();
    session.backend.runtime.end();
    this.#admission.leaveClient(this.name, session.network);
    this.stats.open--;
    this.stats.request(session.backend.pool, session.backend.id, 0, this.#context.nowMs() - session.startedMs);
    logStream(this.#context, this.#table.spec, { ...session, serverName: '', reason: '' });
    session.onEnd();
  }
}
