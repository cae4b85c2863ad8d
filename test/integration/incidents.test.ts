/**
 * Stages the incidents and harmless situations of `docs/problems.md` that concern a site, all at once on three nodes with
 * default settings. Those that need a network are in `node-incidents.test.ts`.
 */
import { once } from 'node:events';
import { createServer, request, type RequestListener, type Server, type ServerResponse } from 'node:http';
import { request as requestTls } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestAuthority } from '@flotilla/dataplane/testing';
import type { Problem } from '@flotilla/shared';
import { freePorts, NameServer, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster, WEB_PORT } from '../harness/cluster.ts';
import { differences } from '../harness/incident-table.ts';

/** The subjects of each situation's problems. Its host, pool and certificate share a name. */
const SITUATIONS = {
  'the application responds with 500': /^errors/,
  'the application of an office behind one address responds with 500': /^office/,
  'a bot provokes errors, and is the only client': /^alone/,
  'the cache hides that the application responds with 500': /^cached/,
  'the application hangs': /^hang/,
  'all backends are dead': /^dead/,
  'one of two backends is dead': /^half/,
  'the login server is dead': /^no-login/,
  'the login server responds with 500': /^bad-login/,
  'the OpenID Connect provider is dead': /^oidc/,
  'the database behind a TCP listener is dead': /^db/,
  'the certificate has expired': /^expired/,
  'the certificate of another site was uploaded': /^wrong/,
  'clients do not trust the certificate': /^untrusted/,
  'the chain lacks its intermediate certificate': /^chain/,
  'the order of a certificate fails': /^ordered/,
  'the name of the backends cannot be resolved': /^discovered/,
  'scanners try ports, handshakes and unknown hosts': /^(scanned|web|https)/,
  'one client exceeds a rate limit': /^limited/,
  'one bot provokes errors while a visitor is served': /^quiet/,
  'one client fails while others keep their connections': /^streams/,
  'clients leave long polls': /^polls/,
  'a site is in maintenance': /^closed/,
  'a certificate is renewed': /^renewed/,
  'one of two backends restarts for 20 seconds': /^restarted/,
  'a replaced certificate expires': /^replaced/,
  'the idle pool of a blue-green site is stopped': /^(green|blue)/,
  'a service without visitors is scaled to zero': /^zero/,
};

/** The listeners share the one port that each node has, on different addresses. */
const [TLS_IP, DB_IP] = ['127.0.0.2', '127.0.0.3'];
const RESTART_MS = 20_000;
/** A false alarm for a single client would take this much longer than the incidents, and the next heartbeat would be due. */
const QUIET_MS = 30_000;
const BOT = '127.0.1.66';
const TLS_HOSTS = ['expired', 'wrong', 'untrusted', 'scanned', 'renewed', 'replaced'];
const VISITED_HOSTS = [
  'errors',
  'hang',
  'dead',
  'half',
  'no-login',
  'bad-login',
  'oidc',
  'closed',
  'restarted',
  'blue',
];

function keepWriting(response: ServerResponse): void {
  response.setHeader('content-type', 'text/event-stream');
  const timer = setInterval(() => response.write('data: alive\n\n'), 1_000);
  response.on('close', () => clearInterval(timer));
}

/** The application serves this page once, and then fails. */
let isStored = false;

const application: RequestListener = ({ url = '', headers: { host = '' } }, response) => {
  if (url === '/ready') response.end();
  else if (url === '/events') keepWriting(response);
  else if (url === '/stored' && !isStored) {
    isStored = true;
    response.writeHead(200, { 'cache-control': 'max-age=1' }).end('page');
  } else if (url === '/poll' || host.startsWith('hang')) return;
  else response.writeHead(url !== '/page' || host.startsWith('errors') ? 500 : 200).end();
};

async function listen(server: Pick<Server, 'listen' | 'address' | 'close'>, port = 0): Promise<string> {
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function certificates(authority: TestAuthority) {
  const intermediate = await authority.issueAuthority('Intermediate');
  const unknownCa = await TestAuthority.create('Unknown CA');
  const issue = async (name: string, host = name, issuer = authority, notAfter?: Date) => {
    const { certPem, keyPem } = await issuer.issue(`${host}.test`, [`${host}.test`], notAfter);
    return { name, certPem: issuer === intermediate ? certPem : `${certPem}\n${issuer.certPem}`, keyPem };
  };
  const soon = new Date(Date.now() + 15_000);
  const initial = await Promise.all([
    ...['scanned', 'wrong', 'renewed'].map((name) => issue(name)),
    issue('expired', 'expired', authority, soon),
    issue('replaced', 'replaced', authority, soon),
    issue('successor', 'replaced'),
    issue('untrusted', 'untrusted', unknownCa),
    issue('chain', 'chain', intermediate),
  ]);
  const later = await Promise.all([issue('wrong', 'other'), issue('renewed')]);
  return { initial, later, repaired: await issue('expired') };
}

type Addresses = Record<'app' | 'dead' | 'restarted' | 'dns' | 'receiver', string>;

function documentOf({ app, dead, restarted, dns, receiver }: Addresses, uploaded: readonly { name: string }[]) {
  const route = (name: string, fields: object = {}) => ({
    match: { host: `${name}.test` },
    pool: 'app',
    public: true,
    ...fields,
  });
  const login = (pool: string) => ({ filters: [{ type: 'forward-auth', pool, path: '/check' }] });
  const oidc = { type: 'oidc', issuer: `http://${dead}`, clientId: 'a', clientSecret: 'client', sessionSecret: 'key' };
  const routes = [
    ...['errors', 'office', 'alone', 'hang', 'quiet', 'streams', 'polls'].map((name) => route(name)),
    ...['dead', 'half', 'restarted', 'discovered', 'zero'].map((pool) => route(pool, { pool })),
    route('no-login', login('logins')),
    route('bad-login', login('app')),
    route('oidc', { filters: [{ ...oidc, anyUser: true }] }),
    route('limited', { filters: [{ type: 'rate-limit', requests: 1, perMs: 10_000 }] }),
    route('cached', { filters: [{ type: 'cache' }] }),
    route('closed', { filters: [{ type: 'maintenance' }] }),
    { match: { host: 'blue.test', header: { 'X-Pool': 'green' } }, pool: 'green' },
    route('blue'),
  ];
  const tls = { certificates: uploaded.map(({ name }) => name) };
  const backends = { app: [app], half: [app, dead], restarted: [app, restarted], zero: [] };
  const ofDead = Object.fromEntries(['dead', 'logins', 'db', 'green'].map((name) => [name, [dead]]));
  return {
    listeners: [
      { name: 'web', port: WEB_PORT, protocol: 'http', routes },
      {
        name: 'https',
        port: WEB_PORT,
        addresses: [TLS_IP],
        protocol: 'https',
        tls,
        routes: TLS_HOSTS.map((name) => route(name)),
      },
      { name: 'db', port: WEB_PORT, addresses: [DB_IP], protocol: 'tcp', routes: [{ pool: 'db' }] },
    ],
    pools: [
      ...Object.entries({ ...backends, ...ofDead }).map(([name, list]) => ({
        name,
        backends: list,
        adaptive: name !== 'app',
      })),
      { name: 'discovered', discover: { name: 'api.test', port: 80, servers: [dns] } },
    ],
    certificates: [
      ...uploaded,
      { name: 'ordered', acme: { domains: ['ordered.example.com'], directory: `https://${dead}/` } },
    ],
    secrets: [
      { name: 'key', value: 'a secret that is long enough for sessions' },
      { name: 'client', value: 'another one' },
      { name: 'pager', value: `http://${receiver}/` },
      { name: 'alive', value: `http://${receiver}/alive` },
    ],
    settings: {
      notify: [
        { format: 'json', urlSecret: 'pager' },
        { format: 'heartbeat', urlSecret: 'alive' },
      ],
    },
  };
}

/** Starts the clients of all situations. They take turns among the nodes, and come from several addresses. */
function startClients(cluster: Cluster, ca: string): void {
  let turn = 0;
  const portNow = (): number => cluster.nodes[turn % cluster.nodes.length]!.webPort;
  const get = (name: string, path: string, localAddress: string, timeout = 1_500): void => {
    const host = `${name}.test`;
    const options = {
      port: portNow(),
      path,
      localAddress,
      timeout,
      agent: false,
      headers: { host, accept: 'text/html' },
    };
    const sent = TLS_HOSTS.includes(name)
      ? requestTls({ ...options, host: TLS_IP, servername: host, ca })
      : request({ ...options, host: '127.0.0.1' });
    sent.on('response', (response) => response.on('error', () => undefined).resume());
    sent
      .on('timeout', () => sent.destroy())
      .on('error', () => undefined)
      .end();
  };
  const dial = (host: string, localAddress: string, text: string): void =>
    void connect({ host, port: portNow(), localAddress })
      .on('error', () => undefined)
      .resume()
      .end(text);
  get('streams', '/events', '127.0.1.1', 0);
  const timer = setInterval(() => {
    const visitor = `127.0.1.${1 + (++turn % 7)}`;
    for (const name of [...VISITED_HOSTS, ...TLS_HOSTS.filter((other) => other !== 'scanned')])
      get(name, '/page', visitor);
    if (turn % 5 === 0) for (const name of ['quiet', 'scanned']) get(name, '/page', '127.0.1.1');
    for (const name of ['alone', 'quiet', 'streams']) get(name, '/%00', BOT);
    get('office', `/wiki/${String.fromCodePoint(97 + (turn % 26))}`, '127.0.1.1');
    // The page is served only once, and would not be stored if its client gave up.
    if (turn % cluster.nodes.length === 0) get('cached', '/stored', visitor, 0);
    get('limited', '/page', BOT);
    get('unknown', '/page', visitor);
    get('polls', turn % 8 === 0 ? '/poll' : '/page', visitor);
    dial(DB_IP, visitor, 'query');
    dial(TLS_IP, visitor, turn % 2 === 0 ? '' : 'GET / HTTP/1.1\r\n\r\n');
    const oldClient = { host: TLS_IP, port: portNow(), servername: 'scanned.test', localAddress: BOT, agent: false };
    requestTls(oldClient)
      .on('error', () => undefined)
      .end();
  }, 1_000);
  onTestFinished(() => clearInterval(timer));
}

it('announces each incident of a site as the manual says, and wakes nobody for a harmless situation', async () => {
  const announced: Problem[] = [];
  let heartbeatsCount = 0;
  const receiver = createServer((message, response) => {
    if (message.method === 'GET') heartbeatsCount++;
    else void json(message).then((body) => announced.push(...(body as { problems: Problem[] }).problems));
    response.end();
  });
  const [app, restarted] = [createServer(application), createServer(application)];
  onTestFinished(() => app.closeAllConnections());
  const names = await NameServer.start();
  onTestFinished(() => names.close());
  names.set('api.test', { fails: true });
  const [deadPort, restartedPort] = await freePorts(2);
  const addresses = {
    app: await listen(app),
    dead: `127.0.0.1:${deadPort}`,
    restarted: await listen(restarted, restartedPort),
    dns: names.address,
    receiver: await listen(receiver),
  };
  await using cluster = await Cluster.start({ backends: 1 });
  const authority = await TestAuthority.create();
  const { initial, later, repaired } = await certificates(authority);
  await cluster.request('PUT', '/v1/config?wait=applied', documentOf(addresses, initial));
  await waitFor('a heartbeat', () => heartbeatsCount > 0);
  for (const item of later) await cluster.request('PUT', `/v1/certificates/${item.name}`, item);

  startClients(cluster, authority.certPem);
  restarted.close().closeAllConnections();
  await sleep(RESTART_MS);
  await listen(restarted, restartedPort);
  await waitFor(
    'all messages',
    () => {
      expect(differences(SITUATIONS, announced)).toEqual([]);
      return true;
    },
    {
      timeoutMs: 90_000,
    },
  );
  await cluster.request('PUT', '/v1/certificates/expired', repaired);
  await sleep(QUIET_MS);
  await waitFor('the end of the outage of the renewed certificate, and of no other', async () => {
    const { items } = await cluster.request('GET', '/v1/problems');
    const ids = (items as Problem[]).map(({ id }) => id);
    return !ids.includes('site-failing:expired.test') && ids.includes('site-failing:wrong.test');
  });
  expect(differences(SITUATIONS, announced)).toEqual([]);
  expect(heartbeatsCount).toBe(1);
  expect(await cluster.request('POST', '/v1/notifications/relay', { urlSecret: 'alive', id: '' })).toEqual({
    error: null,
  });
  expect(heartbeatsCount).toBe(2);
  expect(JSON.stringify(announced)).not.toMatch(/\/(wiki|page|stored)/);
  expect(announced.find(({ id }) => id === 'site-failing:errors.test')?.summary).toMatch(/seen on n1, n2, n3/);
});
