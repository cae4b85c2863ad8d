/**
 * A TCP-based listener on one proxy thread. It admits connections from the sockets in `tcp-endpoint.ts`, identifies the
 * client, passes the connection to its protocol handler, and enforces connection age limits and drains.
 *
 * A configuration change replaces only its table. A new listener is created only if it keeps none of its ports.
 */
import { AccessList, CLIENT_DENIED } from '../base/access-list.ts';
import { NO_EXTENSIONS } from '../base/connection.ts';
import type { ClientConnection, Endpoints, ListenerHandle, PortMapping, TlsIdentity } from '../base/connection.ts';
import type { DataplaneContext } from '../base/context.ts';
import { Roster } from '../base/roster.ts';
import type { RosterItem } from '../base/roster.ts';
import type { Timer } from '../base/timers.ts';
import type { ListenerStats } from '../metrics/stats-recorder.ts';
import { canonicalAddress, clientNetwork } from '../routing/address.ts';
import type { ListenerTable } from '../routing/table.ts';
import type { Wire } from '../wire/wire.ts';
import type { Admission } from './admission.ts';
import { portMapping } from './backend-port.ts';
import { CONNECTION_AGE_JITTER_RATIO } from './limits.ts';
import { peekServerName } from './peek-server-name.ts';
import type { Protocols } from './protocols.ts';
import { readProxyHeader } from './proxy-header-reader.ts';
import { TlsTermination } from './tls-termination.ts';
import type { SessionTickets } from './tls-tickets.ts';

export interface ListenerEnvironment {
  readonly context: DataplaneContext;
  readonly admission: Admission;
  readonly protocols: Protocols;
  readonly tickets: SessionTickets;
}

interface Tracked extends RosterItem {
  readonly socket: Wire;
  readonly backendPort: PortMapping;
  /** Null until the client is identified. */
  clientIp: string | null;
  /** Null while waiting for a PROXY header or the TLS handshake. */
  connection: ClientConnection | null;
  age: Timer | null;
  /** The address or network that counts toward the per-client limit. Null until the client is identified. */
  client: string | null;
}

export class StreamListener implements ListenerHandle {
  readonly name: string;
  readonly stats: ListenerStats;
  readonly #environment: ListenerEnvironment;
  readonly #connections = new Roster<Tracked>();
  readonly #tls: TlsTermination;
  readonly #access = new AccessList();
  #table: ListenerTable;
  #removed = false;

  constructor(table: ListenerTable, environment: ListenerEnvironment) {
    this.name = table.spec.name;
    this.stats = environment.context.stats.listener(this.name);
    this.#environment = environment;
    this.#table = table;
    this.#tls = new TlsTermination(this.name, environment.context.timers, environment.tickets);
  }

  /** Applies the table to new connections and requests. Returns '' or the error in its TLS settings. */
  update(table: ListenerTable): string {
    this.#table = table;
    if (this.#access.update(table.spec)) this.#closeDenied();
    return this.#configureTls();
  }

  table(): ListenerTable {
    return this.#table;
  }

  get #terminatesTls(): boolean {
    const { protocol, tls } = this.#table.spec;
    return protocol === 'https' || (protocol === 'tcp' && tls !== null);
  }

  closing(): boolean {
    return this.#removed || this.#environment.context.draining();
  }

  get connectionCount(): number {
    return this.#connections.count;
  }

  /** Marks the listener as closing. Open connections continue until they are closed or destroyed. */
  stopAccepting(): void {
    this.#removed = true;
    this.#tls.close();
  }

  closeConnections(): void {
    for (const { connection } of this.#connections.all()) connection?.close();
  }

  /** Destroys the connections that remain at the drain deadline, counts them as errors and returns their number. */
  destroyConnections(): number {
    const open = this.#connections.all();
    for (const tracked of open) this.#cut(tracked, 'drain-deadline');
    return open.length;
  }

  /** Without this, a client could keep its access for as long as it keeps a connection open. */
  #closeDenied(): void {
    for (const tracked of this.#connections.all())
      if (tracked.clientIp !== null && !this.#access.admits(tracked.clientIp)) this.#cut(tracked, CLIENT_DENIED);
  }

  #cut({ connection, socket }: Tracked, reason: string): void {
    this.stats.error(reason);
    if (connection === null) socket.destroy();
    else connection.destroy(reason);
  }

  #configureTls(): string {
    const { spec } = this.#table;
    if (!this.#terminatesTls) return '';
    return this.#tls.configure(spec, this.#environment.context.table());
  }

  /** `port` is the configured port of the listening socket. */
  accept(socket: Wire, port: number): void {
    const { admission } = this.#environment;
    const { spec } = this.#table;
    const peerIp = socket.remoteAddress;
    if (peerIp === undefined) {
      socket.destroy();
      return;
    }
    const isProxy = this.#table.trustsProxyProtocol(peerIp);
    if (!isProxy && !this.#admitOrReset(socket, peerIp)) return;
    if (!admission.enterListener(this.name, spec.maxConnections)) {
      this.stats.error('max-connections');
      socket.resetAndDestroy();
      return;
    }
    const backendPort = portMapping(spec, port);
    const tracked: Tracked = {
      socket,
      backendPort,
      clientIp: null,
      connection: null,
      age: null,
      client: null,
      position: -1,
    };
    this.#connections.add(tracked);
    this.stats.open++;
    socket.on('close', () => this.#onClosed(tracked));
    if (!isProxy) {
      this.#onClientIdentified(tracked, new SocketEndpoints(socket, peerIp));
      return;
    }
    readProxyHeader(
      socket,
      { timers: this.#environment.context.timers, timeoutMs: spec.timeouts.headerMs },
      (result) => {
        if (result.type === 'error') this.#reject(socket, result.reason);
        else if (this.#admitOrReset(socket, result.endpoints?.clientIp ?? peerIp))
          this.#onClientIdentified(tracked, result.endpoints ?? new SocketEndpoints(socket, peerIp));
      },
    );
  }

  #admitOrReset(socket: Wire, clientIp: string): boolean {
    if (this.#access.admits(clientIp)) return true;
    this.stats.error(CLIENT_DENIED);
    socket.resetAndDestroy();
    return false;
  }

  #onClosed(tracked: Tracked): void {
    const { admission } = this.#environment;
    this.#connections.remove(tracked);
    this.stats.open--;
    tracked.age?.cancel();
    admission.leaveListener(this.name);
    if (tracked.client !== null) admission.leaveClient(this.name, tracked.client);
  }

  /** Enforces the per-client limit, then starts the TLS handshake or the protocol handler. */
  #onClientIdentified(tracked: Tracked, endpoints: Endpoints): void {
    const { admission } = this.#environment;
    const { spec } = this.#table;
    const { socket } = tracked;
    const client = clientNetwork(endpoints.clientIp);
    if (!admission.enterClient(this.name, client, spec.maxConnectionsPerClient)) {
      this.#environment.context.limitCounters.connectionRefused(this.name, client);
      this.#reject(socket, 'max-connections-per-client');
      return;
    }
    tracked.client = client;
    tracked.clientIp = endpoints.clientIp;
    if (!this.#terminatesTls) this.#start(tracked, { socket, endpoints, tls: null });
    else if (this.#table.passesThrough) this.#passOrTerminate(tracked, endpoints);
    else this.#terminate(tracked, endpoints);
  }

  #passOrTerminate(tracked: Tracked, endpoints: Endpoints): void {
    const { socket } = tracked;
    const { timers } = this.#environment.context;
    const timeout = timers.after(this.#table.spec.timeouts.headerMs, () =>
      this.#reject(socket, 'client-hello-timeout'),
    );
    socket.once('close', () => timeout.cancel());
    peekServerName(socket, ({ serverName }) => {
      timeout.cancel();
      if (this.#table.matchSni(serverName) === null) this.#terminate(tracked, endpoints);
      else this.#start(tracked, { socket, endpoints, tls: null });
    });
  }

  #terminate(tracked: Tracked, endpoints: Endpoints): void {
    const { socket } = tracked;
    this.#tls.handshake(socket, (result) => {
      if (result.type === 'error') this.#reject(socket, result.reason);
      else this.#start(tracked, { socket: result.socket, endpoints, tls: result.identity });
    });
  }

  #start(tracked: Tracked, client: { socket: Wire; endpoints: Endpoints; tls: TlsIdentity | null }): void {
    if (tracked.socket.destroyed) return;
    const { context, protocols } = this.#environment;
    const { spec } = this.#table;
    if (spec.protocol === 'udp') return;
    // Reading the PROXY header paused the socket. Resume it first, because the protocol handler may pause it again.
    if (client.socket.isPaused()) client.socket.resume();
    const isPassedThrough = spec.protocol === 'https' && client.tls === null;
    const connection = protocols[isPassedThrough ? 'tls' : spec.protocol]({
      socket: client.socket,
      endpoints: client.endpoints,
      tls: client.tls,
      listener: this,
      context,
      backendPort: tracked.backendPort,
    });
    tracked.connection = connection;
    if (spec.maxConnectionAgeMs <= 0) return;
    const jitter = 1 + (context.random() * 2 - 1) * CONNECTION_AGE_JITTER_RATIO;
    tracked.age = context.timers.after(spec.maxConnectionAgeMs * jitter, () => {
      if (connection.expire === undefined) connection.close();
      else connection.expire();
    });
  }

  #reject(socket: Wire, reason: string): void {
    this.stats.error(reason);
    socket.destroy();
  }
}

/** The addresses of a socket. The local address is read on demand, which saves most connections a system call. */
class SocketEndpoints implements Endpoints {
  readonly clientIp: string;
  readonly clientPort: number;
  readonly extensions = NO_EXTENSIONS;
  readonly #socket: Wire;

  constructor(socket: Wire, peerIp: string) {
    this.clientIp = canonicalAddress(peerIp);
    this.clientPort = socket.remotePort ?? 0;
    this.#socket = socket;
  }

  get localIp(): string {
    return canonicalAddress(this.#socket.localAddress ?? '');
  }

  get localPort(): number {
    return this.#socket.localPort ?? 0;
  }
}
