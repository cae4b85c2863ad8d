/**
 * A backend on port 3000, and clients that keep requests to it open through a node. It imports only built-in modules,
 * so that it also runs in a container.
 *
 * `GET /begin?URL` opens an upload, a download and a WebSocket, and keeps sending POSTs over keep-alive connections.
 * `GET /begin-posts?URL` only sends the POSTs.
 * `GET /finish?URL` completes them, and responds with "ok" or with the failures.
 */
import { createHash, randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import http, { type ClientRequest, type IncomingMessage } from 'node:http';
import https from 'node:https';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const STEP_MS = 50;
/** The number of steps for which requests stay open after `/finish`. A node that does not wait has ended by then. */
const LAST_STEPS_COUNT = 20;
const FINISH_TIMEOUT_MS = 30_000;
/** More than a paused client receives, but little enough for the node to leave the rest to its kernel. */
const DOWNLOAD_BYTES = 400_000;
const WEBSOCKET_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
const [TEXT_FRAME, CLOSE_FRAME, MASKED_AND_EMPTY] = [0x81, 0x88, 0x80];

type Finish = () => Promise<void>;

const arrivals = new EventEmitter();
const open = new Map<string, () => Promise<string>>();
const clientFor = (url: string) => (url.startsWith('https:') ? https : http);

function responseTo(request: ClientRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => request.on('response', resolve).on('error', reject));
}

async function expectBody(response: IncomingMessage, expected: string): Promise<void> {
  const body = await text(response);
  if (body !== expected) throw new Error(`status ${response.statusCode}: ${body.slice(0, 100)}`);
}

/** Repeats `step` until shortly after the returned function is called, and then runs `end`. */
function repeat(step: () => unknown, end: () => unknown): Finish {
  let leftCount = Infinity;
  const done = (async () => {
    while (leftCount-- > 0) await Promise.all([step(), sleep(STEP_MS)]);
    await end();
  })();
  // The caller gets the error later.
  done.catch(() => undefined);
  return () => {
    leftCount = LAST_STEPS_COUNT;
    return done;
  };
}

async function upload(url: string): Promise<Finish> {
  const request = clientFor(url).request(`${url}/upload`, { method: 'POST', agent: false });
  const response = responseTo(request);
  let sent = '';
  const send = (): void => {
    sent += 'x';
    request.write('x');
  };
  const finish = repeat(send, async () => {
    request.end();
    await expectBody(await response, sent);
  });
  await Promise.race([once(arrivals, '/upload'), response]);
  return finish;
}

async function posts(url: string): Promise<Finish> {
  const agent = new (clientFor(url).Agent)({ keepAlive: true });
  const post = async () =>
    expectBody(await responseTo(clientFor(url).request(url, { method: 'POST', agent }).end('order')), 'order');
  await post();
  return repeat(post, () => agent.destroy());
}

async function webSocket(url: string): Promise<Finish> {
  const key = { 'sec-websocket-version': '13', 'sec-websocket-key': randomBytes(16).toString('base64') };
  const headers = { connection: 'upgrade', upgrade: 'websocket', ...key };
  const [, socket] = (await once(clientFor(url).get(url, { headers, agent: false }), 'upgrade')) as [unknown, Socket];
  const closed = once(socket, 'close').then(() => Promise.reject(new Error('closed')));
  const exchange = (type: number): Promise<unknown> => {
    socket.write(Buffer.of(type, MASKED_AND_EMPTY, ...randomBytes(4)));
    return Promise.race([once(socket, 'data'), closed]);
  };
  return repeat(
    () => exchange(TEXT_FRAME),
    () => exchange(CLOSE_FRAME).then(() => socket.end()),
  );
}

/** Is read last, when the proxy has no other connection left. */
async function download(url: string): Promise<Finish> {
  const response = await responseTo(clientFor(url).get(`${url}/download`, { agent: false }));
  return async () => {
    await sleep(2 * LAST_STEPS_COUNT * STEP_MS);
    await expectBody(response, 'x'.repeat(DOWNLOAD_BYTES));
  };
}

async function begin(url: string, kinds = [upload, posts, webSocket, download]): Promise<string> {
  const clients = await Promise.all(kinds.map(async (start) => ({ name: start.name, finish: await start(url) })));
  open.set(url, async () => {
    const timeout = sleep(FINISH_TIMEOUT_MS).then(() => Promise.reject(new Error('timeout')));
    const failures = clients.map(({ name, finish }) =>
      Promise.race([finish(), timeout]).then(
        () => '',
        (error: Error) => `${name}: ${error.message}\n`,
      ),
    );
    return (await Promise.all(failures)).join('') || 'ok';
  });
  return 'ok';
}

async function respond(request: IncomingMessage): Promise<string> {
  const [path = '', url = ''] = (request.url ?? '').split('?');
  arrivals.emit(path);
  if (path === '/begin') return begin(url);
  if (path === '/begin-posts') return begin(url, [posts]);
  if (path === '/finish') return open.get(url)?.() ?? 'not begun';
  if (path === '/download') return 'x'.repeat(DOWNLOAD_BYTES);
  return request.method === 'POST' ? text(request) : `${path} via ${request.socket.remoteAddress}`;
}

const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
  void respond(request)
    .catch(String)
    .then((body) => response.end(body));
});
server.on('upgrade', ({ headers }, socket) => {
  const accept = createHash('sha1').update(`${headers['sec-websocket-key']}${WEBSOCKET_GUID}`).digest('base64');
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`,
  );
  // The client sends one empty frame at a time.
  socket.on('data', ([type = 0]: Buffer) => {
    socket.write(Buffer.of(type, 0));
    if (type === CLOSE_FRAME) socket.end();
  });
  socket.on('error', () => socket.destroy());
});
server.listen(3000, '0.0.0.0');
