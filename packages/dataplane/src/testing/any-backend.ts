/** A backend that accepts HTTP/1.1 and HTTP/2, with or without TLS and a PROXY header, and responds with what it saw. */
import { once } from 'node:events';
import { createServer as createHttp1, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createHttp2, type Http2ServerRequest, type Http2ServerResponse } from 'node:http2';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createServer as createTls } from 'node:tls';
import { onTestFinished } from 'vitest';
import type { TestCertificate } from './certificates.ts';

const TLS_HANDSHAKE = 22;

export class AnyBackend {
  port = 0;
  readonly sockets = new Set<Socket>();
  /** Each function continues a request for `/hold`, or a connection that arrived during `holdsConnections`. */
  readonly held: (() => void)[] = [];
  holdsConnections = false;
  readonly #certificate: TestCertificate;

  constructor(certificate: TestCertificate) {
    this.#certificate = certificate;
  }

  async listen(): Promise<this> {
    const server = createServer({ noDelay: true }, (socket) => {
      this.sockets.add(socket);
      socket.on('error', () => {}).on('close', () => this.sockets.delete(socket));
      if (this.holdsConnections) this.held.push(() => this.#detect(socket, 'none'));
      else this.#detect(socket, 'none');
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    this.port = (server.address() as AddressInfo).port;
    onTestFinished(() => {
      for (const socket of this.sockets) socket.destroy();
      server.close();
    });
    return this;
  }

  release(): void {
    for (const proceed of this.held.splice(0)) proceed();
  }

  #detect(socket: Socket, proxy: string): void {
    socket.resume().once('data', (data: Buffer) => {
      const text = data.toString('latin1');
      const v1Bytes = /^PROXY .*\r\n/.exec(text)?.[0].length ?? 0;
      const headerBytes = text.startsWith('\r\n\r\n\0') ? 16 + data.readUInt16BE(14) : v1Bytes;
      socket.pause().unshift(data.subarray(headerBytes));
      if (headerBytes > 0) this.#detect(socket, v1Bytes > 0 ? 'v1' : 'v2');
      else if (data[0] === TLS_HANDSHAKE) this.#secure(socket, proxy);
      else this.#serve(socket, text.startsWith('PRI '), { proxy });
    });
  }

  #secure(socket: Socket, proxy: string): void {
    const { certPem: cert, keyPem: key } = this.#certificate;
    const options = { cert, key, requestCert: true, rejectUnauthorized: false, ALPNProtocols: ['h2', 'http/1.1'] };
    createTls(options, (secured) => {
      const tls = { name: secured.servername, client: secured.getPeerX509Certificate()?.subject };
      this.#serve(
        secured.on('error', () => {}),
        secured.alpnProtocol === 'h2',
        { proxy, tls },
      );
    }).emit('connection', socket);
  }

  #serve(socket: Socket, isHttp2: boolean, facts: object): void {
    const respond = (
      { url = '', headers }: IncomingMessage | Http2ServerRequest,
      response: ServerResponse | Http2ServerResponse,
    ): void => {
      if (url.endsWith('?ntlm')) {
        response.statusCode = 401;
        response.setHeader('www-authenticate', 'NTLM');
      }
      const body = JSON.stringify({ ...facts, isHttp2, url, headers });
      response.setHeader('content-length', body.length);
      const end = (): void => void response.end(body);
      if (url.startsWith('/hold')) this.held.push(end);
      else end();
    };
    (isHttp2 ? createHttp2(respond) : createHttp1({ keepAliveTimeout: 0 }, respond)).emit('connection', socket);
    if (!isHttp2) socket.resume();
  }
}
