/**
 * Authenticated messaging over TCP. Each node dials two connections to every peer, for control messages and log data,
 * so that bulk traffic never delays a heartbeat. It sends on these and receives on the connections that peers dialed.
 * Sends never block: without a connection or queue space, a message is dropped and counted, and Raft retries.
 */
import { messageTag, readMessage, writeMessage } from '../codec/messages.ts';
import type { Lane } from '../core/effects.ts';
import type { AppendRequest, Message } from '../core/messages.ts';
import type { Index, ReplicaId, SnapshotMeta, Term } from '../core/types.ts';
import { entryBytes } from '../codec/entries.ts';
import { FormatError } from '../codec/bytes.ts';
import type { PeerAddress, RaftMetrics, Transport, TransportHandlers } from '../driver/ports.ts';
import { silentLogger, systemClock, systemRandom } from '../driver/system.ts';
import type { Connection } from './connection.ts';
import { type Accepted, ConnectionWatch, pong } from './connection-watch.ts';
import { serveFormation, requestFormation } from './formation-hello.ts';
import type { FormationState } from './formation-hello.ts';
import { FrameType, MESSAGE_TAG_MAX } from './framing.ts';
import { SESSION_BYTES } from './handshake.ts';
import type { Hello } from './handshake.ts';
import type { LocalIdentity } from './identity.ts';
import { Incoming } from './incoming.ts';
import * as limits from './limits.ts';
import type { PeerContact, RefusalCode, TcpTransportOptions, TransportTls } from './options.ts';
import { dialPeer } from './outgoing.ts';
import type { DialTarget } from './outgoing.ts';
import { Peer } from './peer.ts';
import { Refusals } from './refusals.ts';
import { acceptSnapshot, streamSnapshot } from './snapshot-stream.ts';
import { StallHeartbeats } from './stall-heartbeats.ts';
import { peerFingerprint, trustedBy } from './tls.ts';

export class TcpTransport implements Transport {
  readonly #options: TcpTransportOptions;
  readonly #local: LocalIdentity;
  readonly #metrics: RaftMetrics;
  readonly #incoming: Incoming;
  readonly #watch: ConnectionWatch;
  readonly #heartbeats: StallHeartbeats;
  readonly #peers = new Map<ReplicaId, Peer>();
  readonly #accepted = new Set<Accepted>();
  /** Functions that abort the one-off connections for snapshots and formation. */
  readonly #oneOffConnections = new Set<() => void>();
  #addresses: readonly PeerAddress[] = [];
  /** Provisionally accepted members of a newer configuration, with its index. See {@link TcpTransport.setPeers}. */
  readonly #provisional = new Map<ReplicaId, { readonly address: PeerAddress; readonly confIndex: Index }>();
  #handlers: TransportHandlers | null = null;
  #formation: ((caller: Hello) => FormationState) | null = null;
  #screen: (hello: Hello) => boolean = () => true;
  #isMember: (replica: ReplicaId) => boolean = () => false;
  #port = 0;
  #listening: Promise<void> | null = null;
  #closed = false;

  constructor(options: TcpTransportOptions) {
    this.#options = options;
    this.#metrics = options.metrics ?? {};
    const clock = options.clock ?? systemClock;
    const random = options.random ?? systemRandom;
    this.#local = {
      clusterName: options.clusterName,
      clusterId: options.clusterId,
      replica: options.replica,
      address: options.advertise ?? options.listen,
      confIndex: 0,
      secrets: [options.secret],
      session: Buffer.from(random.bytes(SESSION_BYTES)).toString('hex'),
      tls: options.tls,
      clock,
      random,
      refusals: new Refusals(options.logger ?? silentLogger, this.#metrics, clock.nowMs),
    };
    this.#watch = new ConnectionWatch(clock, this.#peers, this.#accepted);
    this.#heartbeats = new StallHeartbeats(this.#local, options);
    this.#incoming = new Incoming(this.#local, {
      screen: (hello) => this.#screen(hello),
      admit: (hello) => this.#admit(hello),
      accepted: (connection, hello) => this.#accept(connection, hello),
    });
  }

  /** The bound port. Available after `listen`. */
  get port(): number {
    return this.#port;
  }

  get replica(): ReplicaId {
    return this.#local.replica;
  }

  /** All replicas that this node knows, including itself. */
  get members(): readonly ReplicaId[] {
    return [this.#local.replica, ...this.#addresses.map((peer) => peer.replica)];
  }

  /** The connectivity to and from each peer. */
  get contacts(): readonly PeerContact[] {
    const reported = [...this.#peers].filter(([, peer]) => peer.isReported);
    return reported.map(([replica, { addresses, control, bulk }]) => ({
      replica,
      reached: control.connection !== null,
      heard: [...this.#accepted].some(({ hello }) => hello.from === replica && hello.channel === 'control'),
      faults: addresses.failures,
      ...((control.isReplacing || bulk.isReplacing) && { isRenewing: true as const }),
    }));
  }

  /** Starts listening, so that formation requests can be served. `start` also calls this. */
  listen(): Promise<void> {
    this.#listening ??= this.#incoming.listen(this.#options.listen.host, this.#options.listen.port).then((port) => {
      this.#port = port;
      if (this.#local.address.port === 0) this.#local.address = { ...this.#local.address, port };
      this.#watch.start();
    });
    // Allow a retry after a failure.
    this.#listening.catch(() => (this.#listening = null));
    return this.#listening;
  }

  /** Sets the cluster id after formation. */
  joined(clusterId: string): void {
    this.#local.clusterId = clusterId;
  }

  /**
   * Uses new certificates without interrupting a link, unless the peer's CA is no longer trusted.
   * Throws and changes nothing if the certificates are invalid.
   */
  renewTls(tls: TransportTls): void {
    const isTrusted = trustedBy(tls);
    this.#incoming.renew(tls);
    if (String(tls.cert) !== String(this.#local.tls?.cert)) this.#replaceConnections();
    this.#local.tls = tls;
    this.#closeUnless(({ socket }) => isTrusted(socket));
  }

  /** Presents the first secret, accepts all of them, and closes the connections that proved any other. */
  renewSecrets(secrets: LocalIdentity['secrets']): void {
    if (secrets[0] !== this.#local.secrets[0]) this.#replaceConnections();
    this.#local.secrets = secrets;
    this.#closeUnless(({ secret }) => secrets.includes(secret));
  }

  #replaceConnections(): void {
    for (const peer of this.#peers.values()) peer.replaceConnections();
  }

  #closeUnless(isTrusted: (connection: Connection) => boolean): void {
    this.#heartbeats.update();
    const dialed = [...this.#peers.values()].flatMap(({ control, bulk }) => [control, bulk]);
    for (const { connection } of [...this.#accepted, ...dialed])
      if (connection !== null && !isTrusted(connection)) connection.close('local');
  }

  /** Sets the source of the state that is returned to formation requests. */
  answerFormation(state: (caller: Hello) => FormationState): void {
    this.#formation = state;
  }

  /** Sets a check of each authenticated peer, including those that expect another replica of this node. */
  screenPeers(accepts: (hello: Hello) => boolean): void {
    this.#screen = accepts;
  }

  /** Sets a check for members whose addresses are not known yet, as during a replay. They get BUSY, not NOT_MEMBER. */
  recognizeMembers(isMember: (replica: ReplicaId) => boolean): void {
    this.#isMember = isMember;
  }

  async start(handlers: TransportHandlers): Promise<void> {
    await this.listen();
    this.#watch.blocked = handlers.blocked;
    this.#handlers = {
      onHeartbeatLane: (peer, isUp) => handlers.onHeartbeatLane?.(peer, isUp),
      onMessage: (from, message) => handlers.onMessage(from, message),
      onSnapshot: (inbound) => handlers.onSnapshot(inbound),
      onLinkUp: (peer) => {
        this.#heartbeats.setControlLane(peer, this.#peers.get(peer)?.control.connection ?? null);
        handlers.onLinkUp(peer);
      },
      onLinkDown: (peer, reset) => {
        this.#heartbeats.setControlLane(peer, null);
        handlers.onLinkDown(peer, reset);
      },
    };
    this.#watch.postponeSearch();
    this.setPeers(this.#addresses);
  }

  setPeers(peers: readonly PeerAddress[], confIndex: Index = this.#local.confIndex): void {
    this.#local.confIndex = confIndex;
    for (const [replica, peer] of this.#provisional) if (peer.confIndex <= confIndex) this.#provisional.delete(replica);
    const known = new Set(peers.map((peer) => peer.replica));
    const provisional = [...this.#provisional.values()]
      .map(({ address }) => address)
      .filter(({ replica }) => !known.has(replica));
    this.#addresses = [...peers, ...provisional].filter((peer) => peer.replica !== this.#local.replica);
    if (this.#handlers === null || this.#closed) return;
    const wanted = new Set(this.#addresses.map((peer) => peer.replica));
    for (const replica of this.#peers.keys()) if (!wanted.has(replica)) this.#drop(replica);
    for (const address of this.#addresses) {
      const peer = this.#peers.get(address.replica) ?? new Peer(this.#local, address, this.#handlers);
      this.#peers.set(address.replica, peer);
      peer.configure(address);
    }
  }

  send(to: ReplicaId, given: Message, lane: Lane): boolean {
    const message = given.type === 'busy' ? { ...given, forMs: this.#heartbeats.announce(to, given.forMs) } : given;
    const peer = this.#peers.get(to);
    if (message.type !== 'busy') peer?.need();
    const connection = lane === 'control' ? peer?.control.connection : peer?.bulk.connection;
    if (!connection) {
      this.#metrics.messageDropped?.(lane, 'no-link');
      return false;
    }
    const size = message.type === 'append' ? appendBytes(message) : 0;
    const sent = connection.send(messageTag(message), (writer) => writeMessage(writer, message), size);
    if (!sent) this.#metrics.messageDropped?.(lane, 'full');
    // The core has already batched the entries. The follower can write them while this thread applies earlier ones.
    else if (message.type === 'busy' || (message.type === 'append' && message.entries.length > 0)) connection.flush();
    return sent;
  }

  expectTurn(inMs: number): void {
    this.#heartbeats.expectTurn(inMs);
  }

  muteStallHeartbeats(isMuted: boolean): void {
    this.#heartbeats.mute(isMuted);
  }

  async sendSnapshot(
    to: ReplicaId,
    term: Term,
    meta: SnapshotMeta,
    read: (offsetBytes: number) => AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const address = this.#peers.get(to)?.addresses.current;
    if (!address) throw new Error(`no address is known for ${to}`);
    await this.#withConnection({ ...address, channel: 'snapshot', expected: to }, (connection) => {
      connection.admit(limits.FRAME_CONTROL_MAX_BYTES, limits.QUEUE_BULK_MAX_BYTES);
      return streamSnapshot(connection, { term, meta, read }, this.#local.clock);
    });
  }

  /** Exchanges formation state with the node at this address. */
  askFormation(host: string, port: number, own: FormationState): Promise<FormationState> {
    return this.#withConnection({ host, port, channel: 'formation', expected: '' }, (connection) => {
      connection.admit(limits.FRAME_CONTROL_MAX_BYTES, limits.FRAME_CONTROL_MAX_BYTES);
      return requestFormation(connection, own, this.#local.clock);
    });
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#watch.stop();
    for (const peer of this.#peers.values()) peer.close();
    this.#peers.clear();
    for (const cancel of [...this.#oneOffConnections]) cancel();
    const closing = this.#incoming.close();
    for (const { connection } of [...this.#accepted]) connection.end();
    for (const { connection } of [...this.#accepted]) connection.socket.destroy();
    await Promise.all([closing, this.#heartbeats.close()]);
  }

  /** Runs `run` on a one-off connection, which is closed afterwards or when the transport closes. */
  async #withConnection<T>(target: DialTarget, run: (connection: Connection) => Promise<T>): Promise<T> {
    const { result, cancel } = dialPeer(this.#local, target);
    let end = cancel;
    const abort = (): void => end();
    this.#oneOffConnections.add(abort);
    try {
      const { connection } = await result;
      end = () => connection.close('local');
      try {
        return await run(connection);
      } finally {
        connection.end();
      }
    } finally {
      this.#oneOffConnections.delete(abort);
    }
  }

  #drop(replica: ReplicaId): void {
    this.#peers.get(replica)?.disconnect();
    this.#peers.delete(replica);
    for (const accepted of [...this.#accepted]) if (accepted.hello.from === replica) accepted.connection.end();
  }

  #admit(hello: Hello): RefusalCode | null {
    if (this.#closed) return 'BUSY';
    if (hello.channel === 'formation') return this.#formation === null ? 'BUSY' : null;
    if (this.#handlers === null || this.#local.clusterId === '') return 'BUSY';
    if (hello.clusterId !== this.#local.clusterId) return 'WRONG_CLUSTER';
    if (!this.#addresses.some((peer) => peer.replica === hello.from) && !this.#admitProvisionally(hello))
      return this.#isMember(hello.from) ? 'BUSY' : 'NOT_MEMBER';
    return this.#claimIdentity(hello) ? null : 'IDENTITY_IN_USE';
  }

  /**
   * Provisionally accepts an unknown, authenticated replica whose configuration is newer than the local one. It may be
   * the leader, and the only source of that configuration. A removed replica never has a newer one. (Raft accepts
   * messages from servers outside the configuration: §4.2.2 of the thesis.)
   */
  #admitProvisionally({ from, confIndex, host, port }: Hello): boolean {
    if (confIndex <= this.#local.confIndex || this.#provisional.size >= limits.PROVISIONAL_PEERS_MAX_COUNT)
      return false;
    if (host === '' || port === 0 || port > limits.PORT_MAX) return false;
    this.#provisional.set(from, { address: { replica: from, host, port }, confIndex });
    this.setPeers(this.#addresses);
    return true;
  }

  /** Returns false if another live process has this identity. Otherwise closes any stale connections that use it. */
  #claimIdentity(hello: Hello): boolean {
    const nowMs = this.#local.clock.nowMs();
    const others = [...this.#accepted].filter(
      (accepted) => accepted.hello.from === hello.from && accepted.hello.session !== hello.session,
    );
    const heldMs = limits.IDENTITY_HELD_MS + (this.#peers.get(hello.from)?.slackMs ?? 0);
    if (others.some(({ connection }) => nowMs - connection.lastReceivedMs < heldMs)) return false;
    for (const { connection } of others) connection.close('local');
    return true;
  }

  #reportHeartbeatLane(peer: ReplicaId): void {
    const isUp = this.#accepted.values().some(({ hello }) => hello.from === peer && hello.channel === 'heartbeat');
    this.#handlers?.onHeartbeatLane?.(peer, isUp);
  }

  #accept(connection: Connection, hello: Hello): void {
    const { from, channel } = hello;
    const snapshot = channel === 'snapshot';
    if (channel === 'heartbeat') connection.socket.setKeepAlive(true, limits.TCP_KEEP_ALIVE_MS);
    const accepted: Accepted = { connection, hello, pongedMs: null };
    this.#accepted.add(accepted);
    if (channel === 'heartbeat') this.#reportHeartbeatLane(from);
    const control = channel === 'control' || channel === 'formation';
    connection.admit(
      control ? limits.FRAME_CONTROL_MAX_BYTES : limits.FRAME_BULK_MAX_BYTES,
      limits.FRAME_CONTROL_MAX_BYTES,
    );
    if (channel === 'formation') serveFormation(connection, () => this.#formation?.(hello) ?? null);
    else if (snapshot) acceptSnapshot(connection, from, this.#handlers as TransportHandlers);
    else this.#receive(accepted);
    const { onFrame, onClosed } = connection.handlers;
    connection.handlers = {
      onFrame,
      onClosed: (cause) => {
        this.#accepted.delete(accepted);
        if (channel === 'heartbeat') this.#reportHeartbeatLane(from);
        if (cause === 'protocol') this.#local.refusals.note('PROTOCOL', 'in', { peer: from });
        onClosed(cause);
      },
    };
    const peer = this.#peers.get(from);
    if (peer === undefined) return;
    const isConnected = peer.control.connection !== null;
    peer.addresses.setAdvertised({ host: hello.host, port: hello.port }, connection.socket.remoteAddress, isConnected);
    if (channel === 'control') peer.noteCertificate(peerFingerprint(connection.socket));
    peer.control.redialNow();
    peer.bulk.redialNow();
  }

  #receive(accepted: Accepted): void {
    const { connection, hello } = accepted;
    accepted.pongedMs = connection.lastReceivedMs;
    connection.handlers = {
      onFrame: (type, payload) => {
        if (type === FrameType.ping) pong(accepted);
        else if (type <= MESSAGE_TAG_MAX)
          this.#handlers?.onMessage(hello.from, this.#watch.record(hello, readMessage(type, payload)));
        else throw new FormatError(`frame ${type} on a message lane`);
      },
      onClosed: () => undefined,
    };
  }
}

function appendBytes(message: AppendRequest): number {
  let bytes = 0;
  for (const entry of message.entries) bytes += entryBytes(entry);
  return bytes;
}
