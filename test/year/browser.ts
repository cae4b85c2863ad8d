/** A browser with a cookie jar. It keeps one connection to one node until the visit ends. */
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { Agent as SecureAgent } from 'node:https';
import type { Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { TLSSocket } from 'node:tls';
import { gunzipSync } from 'node:zlib';
import { WebSocket } from 'ws';
import { pass } from './clock.ts';
import { nodeAddress } from './network.ts';
import { CONNECTION_MS, type Page } from './servers.ts';
import type { Authority, Services } from './services.ts';

const CLOSE_NORMAL = 1000;

export interface Visitor {
  readonly address: string;
  readonly cookies: Map<string, string>;
  /** The name with which the visitor logs in to the application. */
  readonly user: string | null;
}

export interface Visit {
  readonly visitor: Visitor;
  readonly node: string;
  readonly host: string;
  readonly isSecure: boolean;
  /** For the login of the proxy. */
  readonly password: string | null;
  readonly patienceMs: number;
  readonly acceptsAnyCertificate?: boolean;
}

export interface Response {
  /** 0 if there was no complete response. */
  readonly status: number;
  readonly error?: string;
  readonly headers: IncomingMessage['headers'];
  /** Null unless the response comes from an application. */
  readonly page: Page | null;
  /** Only for the first response on a connection. */
  readonly certificate?: { readonly authority: Authority | undefined; readonly serial: string; readonly names: string };
}

export const basicAuthorization = (password: string): string => `Basic ${btoa(`staff:${password}`)}`;

const failure = (error: unknown): Response => ({ status: 0, error: String(error), headers: {}, page: null });

function pageOf(text: string): Page | null {
  return text.trimStart().startsWith('{"app"') ? (JSON.parse(text.split('\n')[0]!) as Page) : null;
}

/** Building a chain is slow, so the CA of each certificate is remembered. */
const issuers = new Map<string, Authority | undefined>();

function rootOf(socket: TLSSocket): string {
  let root = socket.getPeerCertificate(true);
  while (root.issuerCertificate !== undefined && root.issuerCertificate !== root) root = root.issuerCertificate;
  return root.fingerprint256;
}

export class Browser {
  readonly visit: Visit;
  readonly #services: Services;
  readonly #agent: Agent;

  constructor(services: Services, visit: Visit) {
    this.visit = visit;
    this.#services = services;
    const options = { keepAlive: true, localAddress: visit.visitor.address };
    const tls = {
      secureContext: services.trust,
      servername: visit.host,
      rejectUnauthorized: visit.acceptsAnyCertificate !== true,
    };
    this.#agent = visit.isSecure ? new SecureAgent({ ...options, ...tls }) : new Agent(options);
  }

  /** Never throws. */
  send(method: string, path: string, headers: Readonly<Record<string, string>> = {}): Promise<Response> {
    return (path === '/socket' ? this.#chat() : this.#exchange(method, path, headers)).catch(failure);
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }

  #headers(): Record<string, string> {
    const { visitor, host, password } = this.visit;
    const cookie = Array.from(visitor.cookies, (pair) => pair.join('=')).join('; ');
    return {
      host,
      'x-visitor': '1',
      'accept-encoding': 'gzip',
      ...(cookie !== '' && { cookie }),
      ...(password !== null && { authorization: basicAuthorization(password) }),
    };
  }

  async #exchange(method: string, path: string, added: Readonly<Record<string, string>>): Promise<Response> {
    const { node, isSecure, patienceMs, visitor } = this.visit;
    const accept = path === '/events' ? 'text/event-stream' : path.includes('.') ? '*/*' : 'text/html';
    const outgoing = request({
      protocol: isSecure ? 'https:' : 'http:',
      host: nodeAddress(node),
      method,
      path,
      headers: { accept, ...this.#headers(), ...added },
      agent: this.#agent,
      signal: AbortSignal.timeout(patienceMs),
    });
    // An error after the head also fails the reading of the body.
    outgoing.on('error', () => {}).end(method === 'POST' ? 'item=1' : undefined);
    const [incoming] = (await once(outgoing, 'response')) as [IncomingMessage];
    const certificate = outgoing.reusedSocket ? undefined : this.#certificateOf(incoming.socket);
    const { statusCode: status = 0, headers } = incoming;
    for (const line of headers['set-cookie'] ?? []) {
      const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(line) ?? [];
      visitor.cookies.set(name, value);
    }
    const bytes = await buffer(incoming);
    const text = String(headers['content-encoding'] === 'gzip' && bytes.length > 0 ? gunzipSync(bytes) : bytes);
    return { status, headers, page: pageOf(text), ...(certificate && { certificate }) };
  }

  #certificateOf(socket: Socket): Response['certificate'] {
    if (!(socket instanceof TLSSocket)) return undefined;
    const { fingerprint256, serialNumber: serial, subjectAltName: names = '' } = socket.getPeerX509Certificate()!;
    const authority = issuers.getOrInsertComputed(fingerprint256, () => this.#services.authorities.get(rootOf(socket)));
    return { authority, serial, names };
  }

  /** Opens a WebSocket, waits, and returns the reply to a message. */
  async #chat(): Promise<Response> {
    const { node, isSecure, patienceMs } = this.visit;
    const url = `${isSecure ? 'wss' : 'ws'}://${nodeAddress(node)}/socket`;
    const socket = new WebSocket(url, { agent: this.#agent, headers: this.#headers() });
    const result = Promise.withResolvers<Response>();
    const timer = setTimeout(() => result.resolve(failure('no reply on the WebSocket')), patienceMs);
    socket.on('unexpected-response', (_, { statusCode: status = 0, headers }) =>
      result.resolve({ status, headers, page: null }),
    );
    socket.on('error', result.reject).on('close', () => result.resolve(failure('the WebSocket was closed')));
    socket.on('open', () => void pass(CONNECTION_MS).then(() => socket.send('hello', () => {})));
    socket.on('message', (data: Buffer) => result.resolve({ status: 101, headers: {}, page: pageOf(String(data)) }));
    try {
      return await result.promise;
    } finally {
      clearTimeout(timer);
      socket.close(CLOSE_NORMAL);
    }
  }
}
