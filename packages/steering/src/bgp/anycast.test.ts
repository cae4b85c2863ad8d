/** Tests the BGP speaker over real sockets, against a scripted router that records the messages it receives. */
import { createServer, type Server, type Socket } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { BgpConfig, SteeredAddress, SteeringView } from '@flotilla/shared';
import { BgpSchema, complete } from '@flotilla/shared/schema';
import { freePorts, waitFor } from '@flotilla/shared/testing';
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
  readonly received: string[] = [];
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
          this.received.push(all.subarray(at + 18, at + all.readUInt16BE(at + 16)).toString('hex'));
      });
    });
  }

  async listen(port: number): Promise<void> {
    await new Promise<void>((resolve) => this.server.listen(port, '127.0.0.1', resolve));
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.server.close(resolve));
    this.socket?.destroy();
    await closed;
  }

  /** The effect of each received UPDATE that mentions the test address. */
  get routes(): string[] {
    const updates = this.received.filter((hex) => hex.startsWith('02') && hex.includes(NETWORK));
    return updates.map((hex) =>
      hex.startsWith('020005') ? 'withdrawn' : hex.includes(SHUTDOWN) ? 'leaving' : 'announced',
    );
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
  [port = 0] = await freePorts(1);
  await router.listen(port);
  const record = (): void => void events.push(`${anycast.addresses()[0]?.task} ${router.routes.at(-1)}`);
  anycast = new Anycast({
    node: 'n1',
    nowMs: () => performance.now(),
    isTentative: () => false,
    onStage: record,
    onStatus: () => undefined,
  });
  anycast.renewed(performance.now() + 60_000);
  anycast.update(viewWith('hold'));
  anycast.setHeld([{ name: 'web', address: ADDRESS, held: true, interface: 'lo', foreign: false, fault: '' }]);
  await waitFor('the route', () => router.routes.includes('announced'));
});
afterEach(async () => {
  await anycast.close();
  await router.close();
});

test('announces graceful shutdown, then withdraws the route, then removes a drained anycast address', async () => {
  anycast.update(viewWith('yield'));
  expect(anycast.addresses()[0]?.task).toBe('hold');
  await waitFor('the end', () => anycast.addresses()[0]?.task === 'yield');
  expect(router.routes).toEqual(['announced', 'leaving', 'withdrawn']);
  expect(events).toEqual(['yield withdrawn']);
});

test('keeps an anycast address if its drain is canceled during graceful shutdown', async () => {
  anycast.update(viewWith('yield'));
  await waitFor('the request', () => router.routes.includes('leaving'));
  anycast.update(viewWith('hold'));
  await waitFor('the route', () => router.routes.length === 3);
  expect(router.routes).toEqual(['announced', 'leaving', 'announced']);
  expect(events).toEqual([]);
});

test('withdraws a route at once if the node must not receive its traffic', async () => {
  anycast.update(viewWith('none'));
  await waitFor('the withdrawal', () => router.routes.at(-1) === 'withdrawn');
  anycast.update(viewWith('hold'));
  await waitFor('the route', () => router.routes.length === 3);
  expect(router.routes).toEqual(['announced', 'withdrawn', 'announced']);
});

test('reads a full routing table from the router without retaining it', async () => {
  const before = retainedBytes();
  const table = Buffer.concat(Array.from({ length: 256 }, () => message('update', Buffer.alloc(4_000))));
  for (let sent = 0; sent < FLOOD_BYTES; sent += table.length)
    await new Promise((resolve) => router.socket?.write(table, resolve));
  // The reply to this refresh proves that the speaker has read everything before it.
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

test('reconnects a BGP session after malformed input and after a router restart', async () => {
  router.socket?.write('this is not a BGP message');
  await waitFor('a NOTIFICATION', () => router.received.includes('030101'));
  expect(anycast.neighbors[0]?.reason).toBe('this node ended the session: message header: not synchronized');
  await waitFor('the route again', () => router.routes.length === 2);
  await router.close();
  await waitFor('the loss', () => anycast.neighbors[0]?.state !== 'established');
  router = new Router();
  await router.listen(port);
  await waitFor('the route once more', () => router.routes.length === 1, { timeoutMs: 20_000 });
});

test('announces changed communities without resetting the BGP session', async () => {
  const { since } = anycast.neighbors[0] ?? {};
  const view = viewWith('hold');
  anycast.update({ ...view, bgp: view.bgp && { ...view.bgp, communities: ['65010:7'] } });
  await waitFor('the community', () => router.received.some((hex) => hex.includes('c00804fdf20007')));
  expect(anycast.neighbors[0]?.since).toBe(since);
});

test('announces a single-holder address only if it is listed and on an interface', async () => {
  const record = (held: boolean): void =>
    anycast.setHeld([{ name: 'web', address: ADDRESS, held, interface: 'lo', foreign: false, fault: '' }]);
  const announced = () => anycast.neighbors[0]?.announced;
  anycast.update(viewWith('hold', {}, 'single'));
  expect(announced()).toEqual([]);
  anycast.update(viewWith('hold', { announce: ['web'] }, 'single'));
  expect(announced()).toEqual(['10.9.0.1']);
  record(false);
  expect(announced()).toEqual([]);
  record(true);
  await waitFor('all updates', () => router.routes.length === 5);
  expect(router.routes).toEqual(['announced', 'withdrawn', 'announced', 'withdrawn', 'announced']);
});

test('reports an announced address as unreachable if no session supports its family', () => {
  const isUnreachable = (address: string, announce: string[]): boolean => {
    anycast.update(withAddress(viewWith('none', { announce }, 'single'), address));
    const status = { name: 'web', address, held: false, interface: 'lo', foreign: false, fault: '' };
    return anycast.markUnreachable([status])[0]?.isUnreachable === true;
  };
  expect(isUnreachable('fd09::1/128', ['web'])).toBe(true);
  expect(isUnreachable('fd09::1/128', [])).toBe(false);
  expect(isUnreachable(ADDRESS, ['web'])).toBe(false);
});

test('keeps a route if only the prefix length of its address changes', () => {
  anycast.update(withAddress(viewWith('hold'), '10.9.0.1/24'));
  expect(anycast.neighbors[0]?.announced).toEqual(['10.9.0.1']);
});

function withAddress(view: SteeringView, address: string): SteeringView {
  return { ...view, addresses: view.addresses.map((entry) => ({ ...entry, address })) };
}

test('overrides the shared route attributes with the settings for this node', async () => {
  const unset = { asn: null, med: null, localPreference: null, prependCount: null };
  const nodes = [
    { ...unset, name: 'n2', prependCount: 5 },
    { ...unset, name: 'n1', asn: 65_011, med: 0 },
  ];
  anycast.update(viewWith('hold', { med: 50, prependCount: 1, nodes }));
  const [path, med] = ['40020a0202' + '0000fdf3'.repeat(2), '80040400000000'];
  await waitFor('the attributes', () => router.received.some((hex) => hex.includes(path) && hex.includes(med)));
});

test('does not open a BGP session if the password file is missing', async () => {
  const neighbors =
    viewWith('hold').bgp?.neighbors.map((neighbor) => ({ ...neighbor, passwordFile: '/missing/bgp' })) ?? [];
  anycast.update(viewWith('hold', { neighbors }));
  await waitFor('the reason', () => anycast.neighbors[0]?.reason !== '');
  expect(anycast.neighbors).toMatchObject([
    { state: 'connecting', reason: 'cannot read the password file /missing/bgp: ENOENT' },
  ]);
});
