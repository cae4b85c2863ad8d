/** The speaker over real sockets, towards a router that notes what it hears and says whatever a test wants it to. */
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { BgpConfig, SteeredAddress, SteeringView } from '@flotilla/shared';
import { BgpSchema, complete } from '@flotilla/shared/schema';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Anycast } from './anycast.ts';
import { message, readMessages } from './messages.ts';
import { openBody } from './open.ts';

const ADDRESS = '10.9.0.1/32';
const NETWORK = '200a090001';
const SHUTDOWN = 'c00804ffff0000';
const FLOOD_BYTES = 16 * 1_024 * 1_024;

class Router {
  readonly server: Server;
  readonly heard: string[] = [];
  socket: Socket | null = null;

  constructor() {
    this.server = createServer((socket) => {
      this.socket = socket;
      socket.on('error', () => undefined);
      const open = { asn: 65_000, holdSeconds: 3, routerId: 9, families: ['ipv4'], extendedNextHop: false } as const;
      socket.write(message('open', openBody(open)));
      socket.write(message('keepalive'));
      let rest: Buffer = Buffer.alloc(0);
      socket.on('data', (bytes: Buffer) => {
        const all = Buffer.concat([rest, bytes]);
        ({ rest } = readMessages(all));
        for (let at = 0; at < all.length - rest.length; at += all.readUInt16BE(at + 16))
          this.heard.push(all.subarray(at + 18, at + all.readUInt16BE(at + 16)).toString('hex'));
      });
    });
  }

  async listen(port = 0): Promise<number> {
    await new Promise<void>((resolve) => this.server.listen(port, '127.0.0.1', resolve));
    return (this.server.address() as AddressInfo).port;
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.server.close(resolve));
    this.socket?.destroy();
    await closed;
  }

  /** Of the updates that name the address: what each says. */
  get routes(): string[] {
    const about = this.heard.filter((hex) => hex.startsWith('02') && hex.includes(NETWORK));
    return about.map((hex) => (hex.startsWith('020005') ? 'withdrawn' : hex.includes(SHUTDOWN) ? 'leaving' : 'there'));
  }
}

let router: Router;
let port: number;
let anycast: Anycast;
const events: string[] = [];

function viewWith(
  task: SteeredAddress['task'],
  more: Partial<BgpConfig> = {},
  mode: SteeredAddress['mode'] = 'anycast',
): SteeringView {
  const address = { name: 'web', address: ADDRESS, mode, interface: null, formerLink: null } as const;
  const neighbors = [{ address: '127.0.0.1', asn: 65_000, port, localAddress: null, nodes: [] }];
  return {
    node: 'n1',
    session: '',
    addresses: [{ ...address, task, token: 0, isOrphan: false }],
    peers: [],
    hasQuorum: true,
    ca: [],
    bgp: {
      ...complete(BgpSchema, { asn: 65_010, neighbors, communities: [], holdMs: 3_000, gracefulShutdownMs: 500 }),
      ...more,
    },
    services: [],
  };
}

beforeEach(async () => {
  events.length = 0;
  router = new Router();
  port = await router.listen();
  const note = (): void => void events.push(`${anycast.addresses()[0]?.task} ${router.routes.at(-1)}`);
  anycast = new Anycast({ node: 'n1', nowMs: () => performance.now(), onStage: note, onStatus: () => undefined });
  anycast.renewed(performance.now() + 60_000);
  anycast.follow(viewWith('hold'));
  anycast.noteHeld([{ name: 'web', address: ADDRESS, held: true, interface: 'lo', foreign: false, fault: '' }]);
  await waitFor('the route', () => router.routes.includes('there'));
});
afterEach(async () => {
  await anycast.close();
  await router.close();
});

test('an address that leaves in order is announced as leaving, withdrawn, and only then taken away', async () => {
  anycast.follow(viewWith('yield'));
  expect(anycast.addresses()[0]?.task).toBe('hold');
  await waitFor('the end', () => anycast.addresses()[0]?.task === 'yield');
  expect(router.routes).toEqual(['there', 'leaving', 'withdrawn']);
  expect(events).toEqual(['yield withdrawn']);
});

test('an address that comes back meanwhile stays', async () => {
  anycast.follow(viewWith('yield'));
  await waitFor('the request', () => router.routes.includes('leaving'));
  anycast.follow(viewWith('hold'));
  await waitFor('the route', () => router.routes.length === 3);
  expect(router.routes).toEqual(['there', 'leaving', 'there']);
  expect(events).toEqual([]);
});

test('what must not get traffic is withdrawn at once', async () => {
  anycast.follow(viewWith('none'));
  await waitFor('the withdrawal', () => router.routes.at(-1) === 'withdrawn');
  anycast.follow(viewWith('hold'));
  await waitFor('the route', () => router.routes.length === 3);
  expect(router.routes).toEqual(['there', 'withdrawn', 'there']);
});

test('the session reads a full routing table to its end, and retains none of it', async () => {
  const before = retainedBytes();
  const table = Buffer.concat(Array.from({ length: 256 }, () => message('update', Buffer.alloc(4_000))));
  for (let sent = 0; sent < FLOOD_BYTES; sent += table.length)
    await new Promise((resolve) => router.socket?.write(table, resolve));
  // Asked for behind all of it.
  router.socket?.write(message('refresh', Buffer.from([0, 1, 0, 1])));
  await waitFor('the route again', () => router.routes.length === 2);
  await waitFor('the memory to be freed', () => retainedBytes() - before < FLOOD_BYTES / 2);
  expect(anycast.neighbors).toMatchObject([{ state: 'established', announced: ['10.9.0.1'], reason: '' }]);
});

function retainedBytes(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage().arrayBuffers;
}

test('a session comes back after nonsense, and after the router was away', async () => {
  router.socket?.write('nonsense that is no message');
  await waitFor('a refusal', () => router.heard.includes('030101'));
  expect(anycast.neighbors[0]?.reason).toBe('this node ended the session: message header: not synchronized');
  await waitFor('the route again', () => router.routes.length === 2);
  await router.close();
  await waitFor('the loss', () => anycast.neighbors[0]?.state !== 'established');
  router = new Router();
  await router.listen(port);
  await waitFor('the route once more', () => router.routes.length === 1, { timeoutMs: 20_000 });
});

test('a configuration that changes communities changes routes, and no session', async () => {
  const { since } = anycast.neighbors[0] ?? {};
  const view = viewWith('hold');
  anycast.follow({ ...view, bgp: view.bgp && { ...view.bgp, communities: ['65010:7'] } });
  await waitFor('the community', () => router.heard.some((hex) => hex.includes('c00804fdf20007')));
  expect(anycast.neighbors[0]?.since).toBe(since);
});

test('a single address is announced only if it is listed, and only while it is on an interface', async () => {
  const note = (held: boolean): void =>
    anycast.noteHeld([{ name: 'web', address: ADDRESS, held, interface: 'lo', foreign: false, fault: '' }]);
  const announced = () => anycast.neighbors[0]?.announced;
  anycast.follow(viewWith('hold', {}, 'single'));
  expect(announced()).toEqual([]);
  anycast.follow(viewWith('hold', { announce: ['web'] }, 'single'));
  expect(announced()).toEqual(['10.9.0.1']);
  note(false);
  expect(announced()).toEqual([]);
  note(true);
  await waitFor('all updates', () => router.routes.length === 5);
  expect(router.routes).toEqual(['there', 'withdrawn', 'there', 'withdrawn', 'there']);
});

test('the values of this node replace those for all nodes', async () => {
  const unset = { asn: null, med: null, localPreference: null, prependCount: null };
  const nodes = [
    { ...unset, name: 'n2', prependCount: 5 },
    { ...unset, name: 'n1', asn: 65_011, med: 0 },
  ];
  anycast.follow(viewWith('hold', { med: 50, prependCount: 1, nodes }));
  const [path, med] = ['40020a0202' + '0000fdf3'.repeat(2), '80040400000000'];
  await waitFor('the attributes', () => router.heard.some((hex) => hex.includes(path) && hex.includes(med)));
});

test('a password file that is missing prevents the session', async () => {
  const neighbors = viewWith('hold').bgp?.neighbors.map((one) => ({ ...one, passwordFile: '/missing/bgp' })) ?? [];
  anycast.follow(viewWith('hold', { neighbors }));
  await waitFor('the reason', () => anycast.neighbors[0]?.reason !== '');
  expect(anycast.neighbors).toMatchObject([
    { state: 'connecting', reason: 'cannot read the password file /missing/bgp: ENOENT' },
  ]);
});
