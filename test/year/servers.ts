/** The servers of an app. Each response says for which app, release and user it was made. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, type ServerResponse } from 'node:http';
import { WebSocketServer } from 'ws';
import { pass } from './clock.ts';
import { serverAddress } from './network.ts';
import type { Features } from './story.ts';

export const SERVER_PORT = 3000;
/** How long a WebSocket or a stream stays open. */
export const CONNECTION_MS = 1_500;
const [ORDER_MS, SLOW_MS, RESTART_MS] = [400, 4_000, 300];
/** The shared database answers more slowly the more queries it has, and does about 38 a second. */
const [QUERY_MS, PARALLEL_QUERIES_COUNT] = [200, 8];

export interface Page {
  readonly app: string;
  readonly server: string;
  readonly release: string;
  /** The version of the content, which the editors raise before a purge. */
  readonly edition: number;
  readonly path: string;
  readonly user: string | null;
  readonly token?: string;
}

/** What the frameworks send by themselves, with a public page and with a member's page. */
const DIRECTIVES: Readonly<Record<Features['framework'], readonly [open: string, personal: string]>> = {
  plain: ['max-age=5', 'private'],
  next: ['s-maxage=60, stale-while-revalidate=600', 's-maxage=31536000'],
  express: ['public, max-age=0', 'public, max-age=0'],
  django: ['public, max-age=3600', 'private, no-store'],
  careless: ['max-age=600', 'max-age=300'],
};

/** What the servers of one app have in common. */
export class Application {
  readonly name: string;
  readonly features: Features;
  edition = 1;
  /** The users by their session, unless each server keeps its own. */
  readonly sessions = new Map<string, string>();
  queriesCount = 0;
  /** The requests of visitors that have met a flaw. */
  harmedCount = 0;
  isPassword: (authorization: string | undefined) => boolean = () => false;

  constructor(name: string, features: Features) {
    this.name = name;
    this.features = features;
  }
}

let serversCount = 0;

export class Server {
  readonly host = serverAddress(serversCount++);
  readonly address = `${this.host}:${SERVER_PORT}`;
  /** The ID that the product derives from the address. */
  readonly id = this.address.replaceAll(/[.:]/g, '-');
  release = 'r1';
  /** One of the flaws of a release or an outage, `tls` for a server that wants TLS, or `sound`. */
  flaw = 'sound';
  startsCount = 0;
  visitsCount = 0;
  readonly #app: Application;
  #sessions = new Map<string, string>();
  readonly #http = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    this.#respond(request.resume(), response).catch(() => response.destroy());
  });
  readonly #sockets = new WebSocketServer({
    server: this.#http,
    verifyClient: (_, accept) => {
      const isHarmed = ['sockets', 'errors', 'tls'].includes(this.flaw);
      if (isHarmed) this.#app.harmedCount++;
      accept(!isHarmed, this.flaw === 'errors' ? 500 : 400);
    },
  });

  constructor(app: Application) {
    this.#app = app;
    this.#sockets.on('connection', (socket, { url = '' }) => {
      socket.on('message', () => socket.send(this.#page(url, null))).on('error', () => socket.terminate());
    });
  }

  async start(): Promise<this> {
    if (this.#http.listening) return this;
    this.startsCount++;
    this.#sessions = this.#app.features.affinity === 'none' ? this.#app.sessions : new Map();
    await once(this.#http.listen(SERVER_PORT, this.host), 'listening');
    return this;
  }

  /** Breaks whatever is open. */
  kill(): void {
    for (const socket of this.#sockets.clients) socket.terminate();
    this.#http.close().closeAllConnections();
  }

  async restart(release = this.release, flaw = 'sound'): Promise<void> {
    this.kill();
    await pass(RESTART_MS);
    Object.assign(this, { release, flaw });
    await this.start();
  }

  #page(path: string, user: string | null, token?: string): string {
    const { name: app, edition } = this.#app;
    return JSON.stringify({
      app,
      server: `${this.id}#${this.startsCount}`,
      release: this.release,
      edition,
      path,
      user,
      token,
    });
  }

  #isHarmed(path: string): boolean {
    if (this.flaw === 'tls') return true;
    if (path === '/ready' || path === '/check') return false;
    if (this.flaw === 'cart') return path === '/cart';
    if (this.flaw === 'slow') return path === '/cart' || path.startsWith('/items/');
    return this.flaw === 'files' ? path.startsWith('/assets/') : this.flaw === 'errors' || this.flaw === 'hang';
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { url: path = '', headers } = request;
    const isHarmed = this.#isHarmed(path);
    if (headers['x-visitor'] !== undefined) {
      this.visitsCount++;
      if (isHarmed) this.#app.harmedCount++;
    }
    if (isHarmed && this.flaw === 'hang') return;
    if (isHarmed && this.flaw === 'slow') await pass(SLOW_MS);
    else if (isHarmed) return void response.writeHead({ tls: 400, files: 404 }[this.flaw] ?? 500).end();
    if (path === '/check')
      return void response.writeHead(this.#app.isPassword(headers.authorization) ? 200 : 401).end();
    if (path === '/order') await pass(ORDER_MS);
    if (path === '/sale') await this.#query();
    if (path !== '/events') return this.#render(request, response);
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write(' ');
    await pass(CONNECTION_MS);
    response.end(this.#page(path, null));
  }

  async #query(): Promise<void> {
    const app = this.#app;
    app.queriesCount++;
    for (let part = 0; part < 4; part++)
      await pass((QUERY_MS / 4) * (1 + (app.queriesCount - 1) / PARALLEL_QUERIES_COUNT));
    app.queriesCount--;
  }

  #render({ url: path = '', headers, method }: IncomingMessage, response: ServerResponse): void {
    const { framework } = this.#app.features;
    const [open, personal] = DIRECTIVES[framework];
    const cookie = (name: string) => new RegExp(`(?:^|; )${name}=([^;]*)`).exec(headers.cookie ?? '')?.[1];
    const user = this.#sessions.get(cookie('session') ?? '') ?? null;
    const send = (status: number, fields: OutgoingHttpHeaders, body = this.#page(path, null)): void => {
      const isUnchanged = fields.etag !== undefined && headers['if-none-match'] === fields.etag;
      const all = { 'content-type': 'text/html', 'cache-control': 'no-store', ...fields };
      if (fields['cache-control'] === '') Reflect.deleteProperty(all, 'cache-control');
      response.writeHead(isUnchanged ? 304 : status, all).end(isUnchanged ? undefined : body);
    };
    const etag = `"${this.release}-${this.#app.edition}"`;
    const secret = crypto.randomUUID();
    // Half of the items leave their lifetime to the proxy.
    if (path === '/' || path.startsWith('/items/')) {
      const html = `${this.#page(path, null)}\n<script src="/assets/${this.release}.js"></script>`;
      return send(200, { 'cache-control': /[13579]$/.test(path) ? '' : open, etag }, html);
    }
    if (path === `/assets/${this.release}.js`)
      return send(200, { 'content-type': 'text/javascript', 'cache-control': 'public, max-age=3600, immutable' });
    if (path === '/account' && user === null) return send(403, {});
    if (path === '/account') return send(200, { 'cache-control': personal, etag: `"${user}"` }, this.#page(path, user));
    if (path.startsWith('/login/')) {
      this.#sessions.set(secret, path.slice('/login/'.length));
      return send(200, { 'set-cookie': `session=${secret}; Path=/` });
    }
    if (path === '/form' && method === 'POST') return send(cookie('csrf') === headers['x-token'] ? 200 : 403, {});
    if (path === '/form') {
      const fields = { 'cache-control': framework === 'django' ? open : 'no-store', vary: 'Cookie' };
      return send(200, { ...fields, 'set-cookie': `csrf=${secret}` }, this.#page(path, null, secret));
    }
    if (['/ready', '/cart', '/order', '/sale', '/admin'].includes(path)) return send(200, {});
    if (path.startsWith('/wiki/')) return send(200, {});
    if (path.startsWith('/cgi-bin/')) return send(500, {});
    // As in most frameworks, the front controller starts a session before it finds that there is no such page.
    send(404, user === null ? { 'set-cookie': `session=${secret}; Path=/` } : {});
  }
}
