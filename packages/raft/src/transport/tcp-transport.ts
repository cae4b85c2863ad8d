/**
 * Authenticated messaging over TCP. Each node dials two connections to every peer, for control messages and log data,
 * so that bulk traffic never delays a heartbeat. It sends on these and receives on the connections that peers dialed.
 * Sends never block: without a connection or queue space, a message is dropped and counted, and Raft retries.
 */
import { messageTag, writeMessage } from '../codec/messages.ts';
import type { Lane } from '../core/effects.ts';
import type { AppendRequest, Message } from '../core/messages.ts';
import type { Index, ReplicaId, SnapshotMeta, Term } from '../core/types.ts';
import { entryBytes } from '../codec/entries.ts';
import type { PeerAddress, RaftMetrics, Transport, TransportHandlers } from '../driver/ports.ts';
import { silentLogger, systemClock, systemRandom } from '../driver/system.ts';
import { AcceptedConnections } from './accepted-connections.ts';
import type { Connection } from './connection.ts';
import { ConnectionWatch } from './connection-watch.ts';
import { requestFormation } from './formation-hello.ts';
import type { FormationState } from './formation-hello.ts';
import { SESSION_BYTES } from './handshake.ts';
import type { Hello } from './handshake.ts';
import type { LocalIdentity } from './identity.ts';
import { Incoming } from './incoming.ts';
import * as limits from './limits.ts';
import { OneOffConnections } from './one-off-connections.ts';
import type { PeerContact, RefusalCode, TcpTransportOptions, TransportTls } from './options.ts';
import { Peer } from './peer.ts';
import { PeerDirectory } from './peer-directory.ts';
import { Refusals } from './refusals.ts';
import { acceptSnapshot, streamSnapshot } from './snapshot-stream.ts';
import { StallHeartbeats } from './stall-heartbeats.ts';
import { isPermitted, peerFingerprint, trustedBy } from './tls.ts';

export class TcpTransport implements Transport {
  readonly #options: TcpTransportOptions;
  readonly #local: LocalIdentity;
  readonly #metrics: RaftMetrics;
  readonly #incoming: Incoming;
  readonly #watch: ConnectionWatch;
  readonly #heartbeats: StallHeartbeats;
  readonly #peers = new Map<ReplicaId, Peer>();
  readonly #directory: PeerDirectory;
  readonly #accepted: AcceptedConnections;
  readonly #oneOff: OneOffConnections;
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
      allowsPlaintext: false,
      clock,
      random,
      refusals: new Refusals(options.logger ?? silentLogger, this.#metrics, clock.nowMs),
    };
    this.#directory = new PeerDirectory(this.#local);
    this.#oneOff = new OneOffConnections(this.#local);
    this.#accepted = new AcceptedConnections(this.#local, {
      onMessage: (sender, message) => this.#handlers?.onMessage(sender.from, this.#watch.record(sender, message)),
      // Only formation requests are admitted before `start` has set the handlers.
      onSnapshotConnection: (connection, from) => acceptSnapshot(connection, from, this.#handlers as TransportHandlers),
      onHeartbeatLane: (peer, isUp) => this.#handlers?.onHeartbeatLane?.(peer, isUp),
      formationState: (caller) => this.#formation?.(caller) ?? null,
    });
    this.#watch = new ConnectionWatch(clock, this.#peers, this.#accepted.all);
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
    return [this.#local.replica, ...this.#directory.addresses.map((peer) => peer.replica)];
  }

  /** The connectivity to and from each peer. */
  get contacts(): readonly PeerContact[] {
    const reported = [...this.#peers].filter(([, peer]) => peer.isReported);
    return reported.map(([replica, { addresses, control, bulk }]) => ({
      replica,
      reached: control.connection !== null,
      heard: this.#accepted.has(replica, 'control'),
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

  /** Sets whether a transport with TLS also communicates with peers that lack it. `false` closes such connections. */
  allowPlaintext(isAllowed: boolean): void {
    this.#local.allowsPlaintext = isAllowed;
    this.#closeUnless(({ socket }) => isPermitted(this.#local, socket));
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
    for (const { connection } of [...this.#accepted.all, ...dialed])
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
    this.setPeers(this.#directory.addresses);
  }

  setPeers(peers: readonly PeerAddress[], confIndex: Index = this.#local.confIndex): void {
    this.#local.confIndex = confIndex;
    this.#directory.update(peers, confIndex);
    if (this.#handlers === null || this.#closed) return;
    const wanted = new Set(this.#directory.addresses.map((peer) => peer.replica));
    for (const replica of this.#peers.keys()) if (!wanted.has(replica)) this.#drop(replica);
    for (const address of this.#directory.addresses) {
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
    await this.#oneOff.use({ ...address, channel: 'snapshot', expected: to }, (connection) => {
      connection.admit(limits.FRAME_CONTROL_MAX_BYTES, limits.QUEUE_BULK_MAX_BYTES);
      return streamSnapshot(connection, { term, meta, read }, this.#local.clock);
    });
  }

  /** Exchanges formation state with the node at this address. */
  askFormation(host: string, port: number, own: FormationState): Promise<FormationState> {
    return this.#oneOff.use({ host, port, channel: 'formation', expected: '' }, (connection) => {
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
    this.#oneOff.close();
    const closing = this.#incoming.close();
    this.#accepted.close();
    await Promise.all([closing, this.#heartbeats.close()]);
  }

  #drop(replica: ReplicaId): void {
    this.#peers.get(replica)?.disconnect();
    this.#peers.delete(replica);
    this.#accepted.endFrom(replica);
  }

  #admit(hello: Hello): RefusalCode | null {
    if (this.#closed) return 'BUSY';
    if (hello.channel === 'formation') return this.#formation === null ? 'BUSY' : null;
    if (this.#handlers === null || this.#local.clusterId === '') return 'BUSY';
    if (hello.clusterId !== this.#local.clusterId) return 'WRONG_CLUSTER';
    if (!this.#directory.has(hello.from)) {
      if (!this.#directory.admitProvisionally(hello)) return this.#isMember(hello.from) ? 'BUSY' : 'NOT_MEMBER';
      this.setPeers(this.#directory.addresses);
    }
    const slackMs = this.#peers.get(hello.from)?.slackMs ?? 0;
    return this.#accepted.claimIdentity(hello, slackMs) ? null : 'IDENTITY_IN_USE';
  }

  #accept(connection: Connection, hello: Hello): void {
    const { from, channel } = hello;
    this.#accepted.add(connection, hello);
    const peer = this.#peers.get(from);
    if (peer === undefined) return;
    const isConnected = peer.control.connection !== null;
    peer.addresses.setAdvertised({ host: hello.host, port: hello.port }, connection.socket.remoteAddress, isConnected);
    if (channel === 'control') peer.noteCertificate(peerFingerprint(connection.socket));
    // A peer that has just connected is probably reachable, so the lanes to it need not wait for their backoff.
    peer.control.redialNow();
    peer.bulk.redialNow();
  }
}

function appendBytes(message: AppendRequest): number {
  let bytes = 0;
  for (const entry of message.entries) bytes += entryBytes(entry);
  return bytes;
}
