/** Real proxy threads with an `https` and a `tcp` listener that share their TLS settings, and clients for them. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls';
import type { CertificateSpec, ListenerSpec, ListenerTls, ProxyIo, TicketSecret } from '@flotilla/shared';
import { freePorts } from '@flotilla/shared/testing';
import { onTestFinished } from 'vitest';
import { TestAuthority, type TestCertificate } from './certificates.ts';
import { startProxyThreads, type TestProxyThread, type TestProxyThreads } from './proxy-threads.ts';
import { RawPeer } from './raw-tcp.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from './snapshots.ts';

const PROTOCOLS = ['https', 'tcp'] as const;
export const VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const;

export interface Dial extends ConnectionOptions {
  /** The listener to connect to. The default is `https`. */
  readonly protocol?: (typeof PROTOCOLS)[number];
}

/** Each listener with each version of TLS. */
export const TARGETS = PROTOCOLS.flatMap((protocol) => VERSIONS.map((maxVersion) => ({ protocol, maxVersion })));

export interface Visit {
  /** `full` or `resumed`, followed by the name that the backend learned, as in `full as user-alice`; or `refused`. */
  readonly outcome: string;
  /** The newest session that the client has. */
  readonly session: Buffer | undefined;
}

export const root = await TestAuthority.create('root');
const CERTIFICATES: readonly CertificateSpec[] = [
  { name: 'one', ...(await root.issue('one.example.com')) },
  { name: 'two', ...(await root.issue('two.example.com', ['two.example.com', '*.two.example.com'])) },
  { name: 'rsa', ...(await root.issue('RSA', ['*.example.com'], undefined, 'rsa')) },
  { name: 'corp', certPem: root.certPem, keyPem: '' },
];

export const presenting = ({ certPem, keyPem }: TestCertificate): Dial => ({ cert: certPem, key: keyPem });

/** Responds with the bytes that it has received, which name a verified client in a header or in the PROXY header. */
async function startBackend(): Promise<number> {
  const server = createServer((socket) => {
    const peer = new RawPeer(socket);
    socket.on('data', () => {
      if (!/GET .*\r\n\r\n$/s.test(peer.received)) return;
      const body = `${peer.received}(end)`;
      socket.end(`HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`, 'latin1');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

export interface SiteSettings extends Partial<ListenerTls> {
  /** Certificates that are added, or that replace those of the same name. */
  readonly put?: readonly CertificateSpec[];
  readonly listener?: Partial<ListenerSpec>;
  readonly backendPort?: number;
}

export class TlsSite {
  readonly ports = { https: 0, tcp: 0 };
  readonly #threads: TestProxyThreads;
  #backendPort = 0;
  #index = 0;

  constructor(io: ProxyIo, count: number) {
    this.#threads = startProxyThreads({ io, count });
    onTestFinished(() => this.#threads.close());
  }

  /** Fails if the threads use another I/O implementation. */
  static async start(io: ProxyIo, settings: SiteSettings = {}, threadCount = 1): Promise<TlsSite> {
    const site = new TlsSite(io, threadCount);
    site.#backendPort = await startBackend();
    [site.ports.https = 0, site.ports.tcp = 0] = await freePorts(2);
    await site.apply(settings);
    return site;
  }

  get thread(): TestProxyThread {
    return this.#threads.threads[0] as TestProxyThread;
  }

  /** Replaces the whole configuration. */
  async apply({ put = [], listener, backendPort = this.#backendPort, ...own }: SiteSettings): Promise<void> {
    const defaults = {
      certificates: ['one', 'two'],
      clientCa: null,
      clientAuth: 'require',
      minVersion: '1.2',
    } as const;
    const tls: ListenerTls = { ...defaults, alpn: ['h2', 'http/1.1'], tcpAlpn: ['h2', 'http/1.1'], ...own };
    const backends = (slot: number) => [backendSpec('b1', { port: backendPort, slot })];
    const upstream = { ...poolSpec('').upstream, proxyProtocol: 'v2' } as const;
    const snapshot = routingSnapshot({
      index: ++this.#index,
      certificates: [...new Map([...CERTIFICATES, ...put].map((item) => [item.name, item])).values()],
      listeners: PROTOCOLS.map((protocol) =>
        listenerSpec(protocol, { port: this.ports[protocol], protocol, tls, routes: [routeTo(protocol)], ...listener }),
      ),
      pools: [poolSpec('https', { backends: backends(0) }), poolSpec('tcp', { backends: backends(1), upstream })],
    });
    await this.#threads.apply(snapshot);
  }

  async setTicketSecrets(...secrets: readonly TicketSecret[]): Promise<void> {
    for (const thread of this.#threads.threads) {
      thread.send({ type: 'ticket-secrets', secrets });
      // Messages are handled in order.
      await thread.stats();
    }
  }

  connect({ protocol = 'https', ...options }: Dial = {}): TLSSocket {
    const target = { host: '127.0.0.1', port: this.ports[protocol], servername: 'one.example.com' };
    const socket = connect({ ...target, ca: root.certPem, checkServerIdentity: () => undefined, ...options });
    onTestFinished(() => void socket.destroy());
    return socket;
  }

  /** Resolves when the handshake is complete. */
  async dial(options: Dial = {}): Promise<TLSSocket> {
    const socket = this.connect(options);
    await once(socket, 'secureConnect');
    return socket;
  }

  /** Sends one request on a new connection. Only common names that begin with `user-` appear in the outcome. */
  async visit(options: Dial = {}): Promise<Visit> {
    const socket = this.connect(options);
    let { session } = options;
    let kind = 'full';
    socket.on('session', (newest: Buffer) => (session = newest));
    socket.on('secureConnect', () => (kind = socket.isSessionReused() ? 'resumed' : 'full'));
    const response = await get(socket);
    const name = /user-[a-z]+/.exec(response)?.[0];
    const served = name === undefined ? kind : `${kind} as ${name}`;
    return { outcome: response === '' ? 'refused' : served, session };
  }

  async outcome(options: Dial = {}): Promise<string> {
    return (await this.visit(options)).outcome;
  }
}

/** Returns the response, or '' if the connection is closed without one. */
export function get(socket: TLSSocket): Promise<string> {
  const peer = new RawPeer(socket);
  peer.send('GET / HTTP/1.1\r\nHost: one.example.com\r\n\r\n');
  return peer.until('a response or a close', (received) => received.endsWith('(end)') || peer.closed);
}
