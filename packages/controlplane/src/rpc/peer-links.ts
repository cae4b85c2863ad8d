/**
 * Carries frequent small messages between nodes, without the cost of an API request for each. A channel has one
 * connection per pair of nodes: the node with the lower ID upgrades a signed request to the other's API port.
 */
import type { IncomingMessage, Server } from 'node:http';
import { connect, isIP, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { type HostPort, parseHostPort } from '@flotilla/shared';
import { alignedInterval, type Logger, nodeHttp, peerTlsOptions, reportBug } from '@flotilla/shared/runtime';
import type { MemberRow } from '../state/members.ts';
import { CALL_FIELD, type NodeIdentity } from './node-identity.ts';
import type { TlsFor } from './node-tls.ts';
import { PeerLink } from './peer-link.ts';

const PROTOCOL = 'flotilla-link';
const UPGRADED = `HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: ${PROTOCOL}\r\n\r\n`;
const REFUSED = 'HTTP/1.1 403 Forbidden\r\nconnection: close\r\ncontent-length: 0\r\n\r\n';
const CHECK_MS = 1_000;
const DIAL_TIMEOUT_MS = 3_000;
const REDIAL_MIN_MS = 50;
const REDIAL_MAX_MS = 1_000;

export interface PeerLinksOptions {
  readonly nodeId: string;
  readonly member: (id: string) => Pick<MemberRow, 'api'> | undefined;
  readonly identity: Pick<NodeIdentity, 'sign' | 'verifiedClaim'>;
  readonly tls: TlsFor;
  readonly log: Pick<Logger, 'debug' | 'error'>;
}

/** Between `onOpen` and `onClose`, the messages of a peer arrive in order and without gaps. */
export interface ChannelEvents<Message> {
  onOpen(peer: string): void;
  onMessage(peer: string, message: Message): void;
  onClose(peer: string): void;
}

export interface PeerChannel<Message> {
  /** Replaces the set of peers. A link opens once both of its nodes have named each other, and reopens if it fails. */
  connect(peers: readonly string[]): void;
  /** Returns false if the link is not open. Never calls an event handler. */
  send(peer: string, message: Message): boolean;
  /** The measured time that a message takes to the peer, or 0 if it is unknown. */
  delayMs(peer: string): number;
  close(): void;
}

interface Peer {
  readonly id: string;
  readonly path: string;
  readonly events: ChannelEvents<unknown>;
  socket: Socket | null;
  link: PeerLink | null;
  /** The timeout of the current attempt to connect, or the pause before the next. */
  timer?: NodeJS.Timeout;
  redialMs: number;
}

export class PeerLinks {
  readonly #options: PeerLinksOptions;
  /** The peers of each channel, by its path. */
  readonly #channels = new Map<string, ReadonlyMap<string, Peer>>();
  #trust: { readonly ca: readonly string[]; readonly context: SecureContext } | null = null;

  constructor(options: PeerLinksOptions) {
    this.#options = options;
  }

  listen(server: Server): void {
    // Requests that offer another protocol, such as h2c, must remain ordinary API requests.
    Object.assign(server, { shouldUpgradeCallback: ({ headers }: IncomingMessage) => headers.upgrade === PROTOCOL });
    server.on('upgrade', (request, socket) => this.#accept(request, socket));
  }

  /** Messages must be JSON values. The caller must close the channel. */
  channel<Message>(name: string, events: ChannelEvents<Message>): PeerChannel<Message> {
    const path = `/v1/links/${name}`;
    const peers = new Map<string, Peer>();
    this.#channels.set(path, peers);
    let stopChecks: (() => void) | undefined;
    let isClosed = false;
    const setPeers = (ids: readonly string[]): void => {
      for (const peer of peers.values()) {
        if (ids.includes(peer.id)) continue;
        peers.delete(peer.id);
        this.#disconnect(peer);
      }
      for (const id of ids) {
        if (isClosed || peers.has(id) || id === this.#options.nodeId) continue;
        const peer: Peer = { id, path, events, socket: null, link: null, redialMs: REDIAL_MIN_MS };
        peers.set(id, peer);
        this.#dialLater(peer);
      }
      if (peers.size > 0) {
        stopChecks ??= alignedInterval(CHECK_MS, () => peers.forEach(({ link }) => link?.check()));
      } else {
        stopChecks?.();
        stopChecks = undefined;
      }
    };
    return {
      connect: setPeers,
      send: (id, message) => peers.get(id)?.link?.send(message) ?? false,
      delayMs: (id) => peers.get(id)?.link?.delayMs ?? 0,
      close: () => {
        isClosed = true;
        setPeers([]);
      },
    };
  }

  #accept({ headers, method = '', url: path = '' }: IncomingMessage, socket: Duplex): void {
    socket.on('error', () => socket.destroy());
    // Node.js wraps the socket if the request has a body, which peers never send.
    if (!(socket instanceof Socket)) return void socket.destroy();
    const claim = this.#options.identity.verifiedClaim(String(headers[CALL_FIELD]), { method, path });
    const find = () => (claim === null ? undefined : this.#channels.get(path)?.get(claim.from));
    const previous = find();
    if (previous !== undefined) this.#disconnect(previous);
    // The handler for the end of the previous link may have changed the set of peers.
    const peer = find();
    if (peer === undefined) return void socket.end(REFUSED, () => socket.destroy());
    socket.write(UPGRADED);
    this.#adopt(peer, socket);
    return this.#open(peer, socket);
  }

  #dialLater(peer: Peer): void {
    if (peer.id < this.#options.nodeId || this.#channels.get(peer.path)?.get(peer.id) !== peer) return;
    peer.timer = setTimeout(() => this.#dial(peer), peer.redialMs);
    peer.redialMs = Math.min(2 * peer.redialMs, REDIAL_MAX_MS);
  }

  #dial(peer: Peer): void {
    const { id, path } = peer;
    const { member, identity, log } = this.#options;
    const row = member(id);
    const address = row === undefined ? null : parseHostPort(row.api);
    const signature = address && identity.sign(id, { method: 'GET', path }, { role: 'operator', actor: 'link' });
    if (address === null || signature === null) return this.#dialLater(peer);
    const socket = this.#connect(id, address).on('error', () => socket.destroy());
    this.#adopt(peer, socket);
    peer.timer = setTimeout(() => socket.destroy(), DIAL_TIMEOUT_MS);
    const headers = { connection: 'upgrade', upgrade: PROTOCOL, [CALL_FIELD]: signature };
    const request = nodeHttp.request({ path, headers, createConnection: () => socket });
    request.on('error', ({ message }) => log.debug({ peer: id, path, reason: message }, 'cannot open a link'));
    request.on('response', () => socket.destroy());
    request.on('upgrade', (_response, _socket, head) => {
      if (head.length > 0) socket.unshift(head);
      if (peer.socket === socket) this.#open(peer, socket);
    });
    return void request.end();
  }

  #connect(id: string, { host, port }: HostPort): Socket {
    const ca = this.#options.tls(id)?.ca;
    if (ca === undefined) return connect(port, host);
    // Parsing the root certificates for each attempt would block the thread.
    if (this.#trust === null || !isDeepStrictEqual(this.#trust.ca, ca))
      this.#trust = { ca, context: createSecureContext({ ca: [...ca] }) };
    const serverName = isIP(host) === 0 ? { servername: host } : {};
    return connectTls({ ...peerTlsOptions(ca, id), ...serverName, secureContext: this.#trust.context, host, port });
  }

  #adopt(peer: Peer, socket: Socket): void {
    peer.socket = socket;
    socket.on('close', () => {
      if (peer.socket !== socket) return;
      this.#disconnect(peer);
      this.#dialLater(peer);
    });
  }

  #open(peer: Peer, socket: Socket): void {
    clearTimeout(peer.timer);
    peer.redialMs = REDIAL_MIN_MS;
    peer.link = new PeerLink(socket, (message) => {
      try {
        peer.events.onMessage(peer.id, message);
      } catch (error) {
        reportBug(this.#options.log, error, 'cannot process a message', { peer: peer.id, path: peer.path });
        socket.destroy();
      }
    });
    peer.events.onOpen(peer.id);
  }

  #disconnect(peer: Peer): void {
    const wasOpen = peer.link !== null;
    clearTimeout(peer.timer);
    peer.socket?.destroy();
    peer.socket = peer.link = null;
    if (wasOpen) peer.events.onClose(peer.id);
  }
}
