/**
 * Carries keep-alives and acknowledgements between nodes: signed UDP datagrams on the port number of the API. A datagram is an Ed25519
 * signature followed by JSON. The keys are those with which nodes sign their API calls; the protocol itself handles replays.
 */
import { createPublicKey, type KeyObject, sign, verify } from 'node:crypto';
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import type { HostPort } from '@flotilla/shared';
import { KEEP_ALIVE_RESOLVE_MS } from '../limits.ts';
import type { Message } from './protocol.ts';
import { whenAddressExists } from '../../../node/when-address-exists.ts';

const SIGNATURE_BYTES = 64;

export interface Peer {
  readonly replica: string;
  readonly api: HostPort;
  /** Public key as base64url. */
  readonly key: string;
}

export interface DatagramOptions {
  readonly clusterId: string;
  readonly privateKey: KeyObject;
  /** Returns the reply, or null for none. */
  readonly onMessage: (message: Message) => Message | null;
}

interface KnownPeer extends Peer {
  readonly publicKey: KeyObject | null;
  /** Resolved ahead of time: a slow resolver must not delay a keep-alive. */
  address: string | null;
  resolveAtMs: number;
}

export class Datagrams {
  readonly #options: DatagramOptions;
  readonly #context: Buffer;
  #peers = new Map<string, KnownPeer>();
  #socket: Socket | null = null;
  #isV6 = false;

  constructor(options: DatagramOptions) {
    this.#options = options;
    this.#context = Buffer.from(`flotilla keep-alive v1\n${options.clusterId}\n`);
  }

  /** Rejects if the port cannot be opened. Nothing is sent or received then. */
  async start({ host, port }: HostPort): Promise<void> {
    const { address, family } = await lookup(host);
    this.#isV6 = family === 6;
    const socket = createSocket(this.#isV6 ? 'udp6' : 'udp4').unref();
    await whenAddressExists(() => once(socket.bind(port, address), 'listening'));
    // An error means a lost datagram, which the protocol tolerates.
    socket.on('error', () => undefined);
    socket.on('message', (bytes, sender) => this.#receive(bytes, sender));
    this.#socket = socket;
  }

  close(): void {
    this.#socket?.close();
    this.#socket = null;
  }

  setPeers(peers: readonly Peer[]): void {
    const before = this.#peers;
    this.#peers = new Map();
    for (const peer of peers) {
      const known = before.get(peer.replica);
      const isSame = known?.key === peer.key && known.api.host === peer.api.host && known.api.port === peer.api.port;
      const next = isSame ? known : { ...peer, publicKey: parseKey(peer.key), address: null, resolveAtMs: 0 };
      this.#peers.set(peer.replica, next);
      if (this.#socket !== null && performance.now() >= next.resolveAtMs) void this.#resolve(next);
    }
  }

  send(replicas: readonly string[], message: Message): void {
    const peers = replicas.flatMap((replica) => this.#peers.get(replica) ?? []);
    if (peers.length === 0) return;
    const bytes = this.#encode(message);
    for (const { api, address } of peers)
      if (address !== null && api.port > 0) this.#socket?.send(bytes, api.port, address);
  }

  async #resolve(peer: KnownPeer): Promise<void> {
    peer.resolveAtMs = Infinity;
    // The previous address stays in use while the name does not resolve.
    const found = await lookup(peer.api.host, { all: true }).catch(() => []);
    const usable = found.find(({ family }) => this.#isV6 || family === 4);
    if (usable !== undefined) peer.address = (this.#isV6 && usable.family === 4 ? '::ffff:' : '') + usable.address;
    peer.resolveAtMs = performance.now() + KEEP_ALIVE_RESOLVE_MS;
  }

  #receive(bytes: Buffer, sender: RemoteInfo): void {
    const body = bytes.subarray(SIGNATURE_BYTES);
    const message = parseMessage(body);
    const key = message === null ? null : (this.#peers.get(message.from)?.publicKey ?? null);
    if (message === null || key === null) return;
    if (!verify(null, Buffer.concat([this.#context, body]), key, bytes.subarray(0, SIGNATURE_BYTES))) return;
    const reply = this.#options.onMessage(message);
    if (reply !== null && sender.port > 0) this.#socket?.send(this.#encode(reply), sender.port, sender.address);
  }

  #encode(message: Message): Buffer {
    const body = Buffer.from(JSON.stringify(message));
    return Buffer.concat([sign(null, Buffer.concat([this.#context, body]), this.#options.privateKey), body]);
  }
}

function parseMessage(body: Buffer): Message | null {
  try {
    const message = JSON.parse(body.toString()) as Record<string, unknown>;
    const { type, from, sentMs, tokens, lost } = message;
    const hasType = type === 'keep-alive' || (type === 'ack' && areTokens(lost));
    const isValid = hasType && typeof from === 'string' && Number.isFinite(sentMs) && areTokens(tokens);
    return isValid ? (message as unknown as Message) : null;
  } catch {
    // Anyone can send to the port.
    return null;
  }
}

function areTokens(value: unknown): boolean {
  return Array.isArray(value) && value.every((token) => Number.isSafeInteger(token));
}

function parseKey(x: string): KeyObject | null {
  try {
    return createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' });
  } catch {
    // The state machine does not validate keys, so this one may be malformed.
    return null;
  }
}
