/**
 * Sends real requests through each recipe of the manual. `test/repo/configuration.test.ts` checks that they also
 * validate without warnings as they are printed.
 */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { Agent } from 'node:https';
import { connect } from 'node:net';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { Client, credentials, type sendUnaryData, Server, ServerCredentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { waitFor } from '@flotilla/shared/testing';
import { REPOSITORY } from '../../harness/process.ts';
import { McpBackend, McpSession } from '../mcp.ts';
import { createPostgres, startPostgres } from '../postgres.ts';
import { has, postgresPrograms, run } from '../tools.ts';
import { CDN, HOST, OFFICE, Site } from './site.ts';

let site: Site;
/** The event streams that backends have begun, and that a test must end. */
const streams: ServerResponse[] = [];
const office = { localAddress: OFFICE };
const same = (value: Buffer): Buffer => value;

/** Backends 11 and 12 call themselves `first`, and 21 and 22 `second`. */
async function startBackend(id: number): Promise<void> {
  const name = id < 20 ? 'first' : 'second';
  const server = createServer((request, response) => {
    let bytes = 0;
    request.on('data', (chunk: Buffer) => (bytes += chunk.length));
    request.on('end', () => {
      const seen = { bytes, path: request.url, client: request.headers['x-real-ip'] ?? '' };
      if (request.url === '/stream') {
        response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: token\n\n');
        streams.push(response);
      } else response.writeHead(200, seen).end(name);
    });
  });
  new WebSocketServer({ server }).on('connection', (socket) => {
    socket.on('error', () => undefined).on('message', () => socket.send(name));
  });
  site.resources.defer(() => server.close().closeAllConnections());
  await once(server.listen(site.port(id), HOST), 'listening');
}

const bodyOf = async (...args: Parameters<Site['get']>): Promise<string> => (await site.get(...args)).body;
const statusOf = async (...args: Parameters<Site['get']>): Promise<unknown> => (await site.get(...args)).status;

function keepAlive(): { agent: Agent } {
  const agent = new Agent({ keepAlive: true, maxSockets: 8 });
  onTestFinished(() => agent.destroy());
  return { agent };
}

/** Runs a recipe's `shift` with short steps, while visitors send requests that must all succeed. */
async function shift(recipe: string): Promise<void> {
  const [, ...args] = site
    .block(recipe, 'sh')
    .replace(/--guard \w+/, '--guard 1s')
    .split(' ');
  const options = keepAlive();
  const statuses = new Set();
  let isDone = false;
  const visit = async (): Promise<boolean> => {
    statuses.add(await statusOf('/', options).catch(String));
    return isDone;
  };
  const visitors = waitFor('the shift', visit, { everyMs: 5, timeoutMs: 120_000 });
  // On a busy machine, a step can lack evidence. Repeating the command then continues with the next.
  let result = await site.flotilla(args);
  if (result.code !== 0 && /evidence|inconclusive/.test(result.stdout + result.stderr))
    result = await site.flotilla(args);
  isDone = true;
  await visitors;
  expect(result.code, result.stdout + result.stderr).toBe(0);
  expect([...statuses]).toEqual([200]);
}

const CHECKS: Readonly<Record<string, (recipe: string) => Promise<void>>> = {
  async https(recipe) {
    await site.apply(recipe);
    const hsts = { 'strict-transport-security': 'max-age=31536000' };
    const [www, bare] = ['https://www.example.com/a?b', 'https://example.com/a?b'];
    expect(await site.get('http://www.example.com/a?b')).toMatchObject({ status: 308, headers: { location: www } });
    expect(await site.get(www)).toMatchObject({ status: 308, headers: { location: bare, ...hsts } });
    expect(await site.get(bare)).toMatchObject({ body: 'first', headers: hsts });
  },

  async 'dns-01'(recipe) {
    const record = String.raw`{\"host\":\"_acme-challenge.$CERTBOT_DOMAIN.\",\"value\":\"$CERTBOT_VALIDATION\"}`;
    site.script('set-txt', `curl -fsS -d "${record}" http://${HOST}:${site.port('dns-api')}/set-txt`);
    const provider = '--manual --preferred-challenges dns --manual-auth-hook set-txt';
    const local = `-n --server ${site.pebble.directory} --config-dir . --work-dir work --logs-dir logs`;
    const ca = site.scratch.file('pebble.pem', site.pebble.caPem);
    const certbot = (command: string): Promise<void> => site.shell(`REQUESTS_CA_BUNDLE=${ca} ${command} ${local}`);
    const file = `${site.scratch.directory}/live/wiki.example.com/cert.pem`;
    const issued = (): string => new X509Certificate(readFileSync(file)).serialNumber;
    const obtain = site.block(recipe, 'sh').replace(/--dns-cloudflare .*\.ini/, provider);
    await certbot(`${obtain} --agree-tos --register-unsafely-without-email`);
    await site.apply(recipe);
    expect(await bodyOf('https://wiki.example.com/', office)).toBe('first');
    await expect(site.get('https://wiki.example.com/')).rejects.toThrow(/ECONNRESET|EPIPE|disconnected/);

    const previous = issued();
    await certbot('certbot renew --force-renewal --no-random-sleep-on-renew');
    expect(issued()).not.toBe(previous);
    const response = await site.open('https://wiki.example.com/', { ...office, ...keepAlive() });
    expect((response.socket as TLSSocket).getPeerCertificate().serialNumber).toBe(issued());
    response.resume();
  },

  async 'several-sites'(recipe) {
    await site.apply(recipe);
    expect([await bodyOf('/'), await bodyOf('https://blog.example.com/')]).toEqual(['first', 'second']);
    expect(await statusOf('/', { headers: { host: 'other.example.com' } })).toBe(404);
  },

  async spa(recipe) {
    mkdirSync(`${site.scratch.directory}/app/assets`, { recursive: true });
    site.scratch.file('app/index.html', 'page');
    site.scratch.file('app/assets/1.js', 'script');
    await site.apply(recipe);
    const cached = { 'cache-control': 'max-age=31536000' };
    expect(await site.get('/orders/7')).toMatchObject({ body: 'page', headers: { 'cache-control': 'no-cache' } });
    expect(await site.get('/assets/1.js')).toMatchObject({ body: 'script', headers: cached });
    expect(await site.get('/assets/2.js')).toMatchObject({ status: 404, headers: expect.not.objectContaining(cached) });
    expect(await site.get('/api/orders', { method: 'POST' })).toMatchObject({ headers: { path: '/api/orders' } });
  },

  async websocket(recipe) {
    await site.apply(recipe);
    const options = { ca: site.pebble.rootPem, headers: { host: 'example.com' }, servername: 'example.com' };
    const socket = new WebSocket(`wss://${HOST}:${site.port(443)}/ws`, options);
    onTestFinished(() => socket.terminate());
    await once(socket, 'open');
    await site.apply(recipe, (yaml) => yaml.replace('/ws', '/chat'));
    socket.send('hello');
    expect(String((await once(socket, 'message'))[0])).toBe('second');
  },

  async uploads(recipe) {
    await site.apply(recipe);
    const upload = await site.get('/upload', { method: 'POST', body: Buffer.alloc(20_000_000) });
    expect(upload).toMatchObject({ status: 200, headers: { bytes: '20000000' } });
    expect(await statusOf('/', { method: 'POST', headers: { 'content-length': 1_000_001 } })).toBe(413);
    expect(await statusOf('/upload', { method: 'POST', headers: { 'content-length': 5_000_000_001 } })).toBe(413);
  },

  async admin(recipe) {
    await site.shell(site.block(recipe, 'sh').replace('passwd -6', '$& sesame'));
    await site.apply(recipe);
    expect(await statusOf('/')).toBe(200);
    for (const path of ['/admin', '/ADMIN/users', '/admin.json', '/%61dmin']) {
      expect(await statusOf(path, { auth: 'alice:sesame', headers: { 'x-forwarded-for': OFFICE } }), path).toBe(403);
      expect(await statusOf(path, { ...office, auth: 'alice:wrong' }), path).toBe(401);
      expect(await statusOf(path, { ...office, auth: 'alice:sesame' }), path).toBe(200);
    }
  },

  async 'rate-limit'(recipe) {
    await site.apply(recipe);
    const post = { method: 'POST', ...keepAlive() };
    for (let count = 1; count <= 11; count++) expect(await statusOf('/login', post)).toBe(count <= 10 ? 200 : 429);
    expect([await statusOf('/login'), await statusOf('/login', { ...post, ...office })]).toEqual([200, 200]);
    expect((await site.get('/api')).headers['ratelimit-policy']).toMatch(/\b50;w=1\b/);
  },

  async 'blue-green'(recipe) {
    await site.apply(recipe);
    const headers = { 'x-pool': 'green' };
    expect([await bodyOf('/', { headers }), await bodyOf('/', { ...office, headers })]).toEqual(['first', 'second']);
    const inProgress = await site.open('/stream');
    await shift(recipe);
    streams.pop()!.end('done');
    expect(await text(inProgress)).toContain('done');
    expect(await bodyOf('/')).toBe('second');
    expect(await bodyOf('/', { ...office, headers: { 'x-pool': 'blue' } })).toBe('first');
    await site.apply(recipe);
    expect(await bodyOf('/')).toBe('first');
  },

  async canary(recipe) {
    await site.apply(recipe);
    const options = keepAlive();
    const visits = await Promise.all(Array.from({ length: 500 }, () => site.get('/', options)));
    expect(visits.filter(({ body }) => body === 'second').length).toBeLessThan(75);
    for (const version of ['first', 'second']) {
      const cookie = visits.find(({ body }) => body === version)!.headers['set-cookie']![0]!.split(';')[0]!;
      for (let count = 0; count < 20; count++)
        expect(await bodyOf('/', { ...options, headers: { cookie } })).toBe(version);
    }
    await shift(recipe);
    for (let count = 0; count < 20; count++) expect(await bodyOf('/', options)).toBe('second');
  },

  async maintenance(recipe) {
    await site.apply(recipe);
    expect(await site.get('/')).toMatchObject({ status: 503, body: expect.stringContaining('back at noon') });
    expect(await bodyOf('/', office)).toBe('first');
    await site.apply(recipe, (yaml) => yaml.replace('enabled: true', 'enabled: false'));
    expect(await bodyOf('/')).toBe('first');
  },

  async cdn(recipe) {
    const authority = await TestAuthority.create();
    const { certPem, keyPem } = await authority.issue('example.com');
    site.scratch.file('origin.pem', `${certPem}\n${authority.certPem}`);
    site.scratch.file('origin.key', keyPem);
    await site.apply(recipe);
    const options = { ca: authority.certPem, headers: { 'x-forwarded-for': '10.1.0.1, 203.0.113.7' } };
    expect(await site.get('/', { ...options, localAddress: CDN })).toMatchObject({
      headers: { client: '203.0.113.7' },
    });
    await expect(site.get('/', options)).rejects.toThrow(/ECONNRESET|EPIPE|disconnected/);
  },

  async grpc(recipe) {
    const serving = Buffer.of(8, 1);
    for (const id of ['31', '32']) {
      const server = new Server();
      onTestFinished(() => server.forceShutdown());
      const methods = { '/Demo/Id': Buffer.from(id), '/grpc.health.v1.Health/Check': serving };
      for (const [path, value] of Object.entries(methods))
        server.register(path, (_: unknown, reply: sendUnaryData<Buffer>) => reply(null, value), same, same, 'unary');
      await promisify(server.bindAsync.bind(server))(`${HOST}:${site.port(id)}`, ServerCredentials.createInsecure());
    }
    await site.apply(recipe);
    await site.waitForHealth(/("verdict":"up".*){2}/);
    const secure = credentials.createSsl(Buffer.from(site.pebble.rootPem));
    const client = new Client(`${HOST}:${site.port(443)}`, secure, { 'grpc.ssl_target_name_override': 'example.com' });
    onTestFinished(() => client.close());
    const call = (): Promise<string> =>
      new Promise((resolve) => {
        client.makeUnaryRequest('/Demo/Id', same, same, Buffer.of(), (error, id) => resolve(String(error ?? id)));
      });
    expect(new Set(await Promise.all(Array.from({ length: 20 }, call)))).toEqual(new Set(['31', '32']));
  },

  async mcp(recipe) {
    await using first = await McpBackend.start('31', site.port(31));
    await using second = await McpBackend.start('32', site.port(32));
    // The SDK uses `fetch`, which cannot be given the test's CA or server name.
    const viaNode: typeof fetch = async (_url, { method, headers, body, signal } = {}) => {
      const sent = { method, headers: Object.fromEntries(new Headers(headers)), signal: signal ?? undefined };
      const response = await site.open('/mcp', { ...sent, body: Buffer.from((body as string | undefined) ?? '') });
      const head = { status: response.statusCode ?? 0, headers: response.headers as Record<string, string> };
      return new Response(Readable.toWeb(response) as ReadableStream, head);
    };
    await site.apply(recipe);
    await site.waitForHealth(/("verdict":"up".*){2}/);
    const servers = new Set<string>();
    for (let count = 0; count < 8; count++) {
      await using session = await McpSession.open(viaNode);
      servers.add(await session.server());
    }
    expect([servers, first.unknownCount + second.unknownCount]).toEqual([new Set(['31', '32']), 0]);
  },

  async 'slow-workers'(recipe) {
    await site.apply(recipe);
    const generate = (): ReturnType<Site['open']> => site.open('/stream', { method: 'POST' });
    const running = [await generate(), await generate()];
    for (const response of running) expect(String((await once(response, 'data'))[0])).toContain('token');
    const waiting = generate();
    // A request that leaves the queue after more than its default timeout shows that the other one is waiting too.
    await expect(site.get('/', { signal: AbortSignal.timeout(1_500) })).rejects.toThrow('aborted');
    expect(streams).toHaveLength(2);
    running[0]!.destroy();
    await once(streams[0]!, 'close');
    expect((await waiting).resume().statusCode).toBe(200);
    for (const stream of streams.splice(0)) stream.end();
  },

  async postgresql(recipe) {
    const sql = async (server: number, query: string): Promise<string> => {
      const { stdout, stderr } = await run('psql', [`postgres://postgres@${HOST}:${site.port(server)}`, '-Atc', query]);
      return (stdout + stderr).trim();
    };
    const data = createPostgres(site.scratch);
    const rules = ['host all,replication postgres samehost trust', 'host all flotilla samehost scram-sha-256'];
    writeFileSync(`${data}/pg_hba.conf`, rules.join('\n'));
    appendFileSync(`${data}/postgresql.conf`, site.block(recipe, 'ini'));
    const primary = await startPostgres(data, site.port(41));
    onTestFinished(() => primary.end('SIGINT'));
    await sql(41, "create user flotilla password 'sesame'");
    const standby = await startPostgres(createPostgres(site.scratch, site.port(41)), site.port(42));
    onTestFinished(() => standby.end('SIGINT'));
    const setPassword = (password: string): Promise<void> =>
      site.shell(`echo ${password} > password.txt; ${site.block(recipe, 'sh')}`);
    // psql cannot choose its source address.
    const edit = (yaml: string): string => yaml.replace(OFFICE, HOST);
    const reaches = (server: number): Promise<boolean> =>
      waitFor(`all sessions to reach ${server}`, async () => {
        for (let count = 0; count < 4; count++) expect(await sql(5432, 'show port')).toBe(String(site.port(server)));
        return true;
      });

    await setPassword('sesame');
    await site.apply(recipe, edit);
    await site.waitForHealth(/role is standby, expected primary/);
    await reaches(41);
    await primary.end('SIGINT');
    expect(await sql(42, 'select pg_promote()')).toBe('t');
    await reaches(42);
    expect(await sql(5432, 'create table orders()')).toBe('CREATE TABLE');

    const open = connect(site.port(5432), HOST)
      .on('error', () => undefined)
      .resume();
    await once(open, 'connect');
    await sql(42, 'alter user flotilla connection limit 0');
    await waitFor('four refused checks', () => standby.output.split('too many connections').length > 4);
    expect([open.closed, await sql(5432, 'select 1')]).toEqual([false, '1']);
    await sql(42, "alter user flotilla password 'changed' connection limit -1");
    await site.waitForHealth(/password authentication failed/);
    await waitFor('the open connection to be closed', () => open.closed);
  },
};

describe.skipIf(!['pebble', 'certbot', 'psql', 'setpriv'].every(has) || postgresPrograms() === null)('recipes', () => {
  beforeAll(async () => {
    site = new Site();
    await site.start();
    await Promise.all([11, 12, 21, 22].map(startBackend));
  });
  afterAll(() => site.resources.disposeAsync());

  // The recipe for fail2ban needs three nodes, so `blocks.test.ts` runs it.
  const pages = readdirSync(`${REPOSITORY}docs/recipes`).filter((page) => page !== 'fail2ban.md');
  it.for(pages)('serves requests as %s describes', async (page) => {
    const recipe = page.replace('.md', '');
    expect(Object.keys(CHECKS), 'add a check for the new recipe').toContain(recipe);
    // Otherwise `apply` would warn about the access rules of the previous recipe.
    await site.flotilla(['apply', '--yes', site.scratch.file('empty.yaml', '{ listeners: [], pools: [] }')]);
    await CHECKS[recipe]!(recipe);
  });
});
