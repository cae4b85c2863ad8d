/** Tests the rules for visits with a visitor, a holder and a simulated network, and the visits themselves with sockets. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { TestAuthority } from '@flotilla/raft/testing';
import type { RoutingSnapshot } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { Avoidance } from './avoidance.ts';
import { Holder } from './holder.ts';
import { HostVisits } from './host-visits.ts';
import { type Path, Targets } from './targets.ts';
import { visitPort, type VisitResult } from './visit.ts';
import { Visitor } from './visitor.ts';
import { WorkedPaths } from './worked-paths.ts';

const PATH: Path = {
  key: '10.0.0.100:80',
  name: 'web',
  ip: '10.0.0.100',
  port: 80,
  listener: 'web',
  isOnAllAddresses: true,
  isSecure: false,
};
const SECURE: Path = { ...PATH, key: '10.0.0.100:443', port: 443, isSecure: true };

/** The holder n1, and the visitors n2 and n3. */
class Network {
  results: Record<string, VisitResult> = { n2: 'reached', n3: 'reached' };
  /** Ports that all visitors reach, whatever `results` says. */
  openPorts: number[] = [];
  visitsCount = 0;
  nowMs = 0;
  readonly holder: Holder;
  readonly #visitors: Visitor[];

  constructor(paths = [PATH], isRecorded = false) {
    this.holder = new Holder({
      tell: (type, key) =>
        this.#visitors.forEach((visitor) => (type === 'visit' ? visitor.visitSoon(key) : visitor.forget(key))),
      onReached: () => undefined,
      recorded: () => (isRecorded ? 'critical' : undefined),
    });
    this.#visitors = ['n2', 'n3'].map((id) => {
      const visit = (_ip: string, port: number): Promise<VisitResult> => {
        this.visitsCount++;
        return Promise.resolve(this.openPorts.includes(port) ? 'reached' : (this.results[id] ?? 'silent'));
      };
      const onVerdict = this.#reporterOf(id);
      return new Visitor({ visit, onVerdict, hasWorkedBefore: () => isRecorded, nowMs: () => this.nowMs });
    });
    this.holder.setPaths(paths);
    for (const visitor of this.#visitors) visitor.setPaths(paths.map((path) => ({ ...path, holder: 'n1' })));
  }

  #reporterOf(id: string): ConstructorParameters<typeof Visitor>[0]['onVerdict'] {
    return ({ key }, verdict) => this.holder.noteVerdict(id, key, verdict);
  }

  /** Returns whether the path is unreachable afterwards. */
  async wait(seconds: number, arrival?: { isNewConnection: boolean; port?: number }): Promise<boolean> {
    for (let round = 0; round < 2 * seconds; round++) {
      this.nowMs += 500;
      for (const visitor of this.#visitors) visitor.run(() => true);
      await nextTurn();
      if (arrival && this.holder.doubtedIps.length > 0) this.holder.noteArrival({ ...PATH, ...arrival }, this.nowMs);
      this.holder.judge(this.nowMs);
    }
    return this.holder.unreachable.length > 0;
  }
}

async function closedAfterWorking(results: Network['results'] = {}, paths = [PATH]): Promise<Network> {
  const network = new Network(paths);
  expect(await network.wait(30)).toBe(false);
  network.results = results;
  return network;
}

it('reports a path once all visitors fail, until one of them gets through', async () => {
  const network = await closedAfterWorking();
  expect([await network.wait(5), await network.wait(15), await network.wait(600)]).toEqual([false, true, true]);
  network.results = { n3: 'reached' };
  expect(await network.wait(3)).toBe(false);
});

it.each<[string, Network['results']]>([
  ['one visitor still gets through', { n3: 'reached' }],
  ['the visitors only reach themselves', { n2: 'local', n3: 'local' }],
  ['the listener denies the nodes', { n2: 'denied', n3: 'denied' }],
])('reports nothing if %s', async (_, results) => {
  expect(await (await closedAfterWorking(results)).wait(120)).toBe(false);
});

it('reports nothing on a path that has never worked, and rarely tries it', async () => {
  const network = new Network();
  network.results = {};
  expect(await network.wait(900)).toBe(false);
  expect(network.visitsCount).toBeLessThan(25);
});

it('stays quiet after a firewall has begun to admit only a CDN, also when its clients pause', async () => {
  const network = await closedAfterWorking();
  expect([await network.wait(30, { isNewConnection: true }), await network.wait(600)]).toEqual([false, false]);
});

it('never doubts the port that a CDN does not use, also when the CDN pauses', async () => {
  const network = await closedAfterWorking({}, [PATH, SECURE]);
  for (let second = 0; second < 40; second++)
    expect(await network.wait(1, { isNewConnection: true, port: 443 })).toBe(false);
  expect(await network.wait(600)).toBe(false);
});

it('warns of a TLS port for which only clients of port 80 vouch, also when they pause', async () => {
  const network = await closedAfterWorking({}, [PATH, SECURE]);
  await network.wait(60, { isNewConnection: true, port: 80 });
  await network.wait(600);
  expect([network.holder.unreachable, network.holder.isDead(SECURE.key)]).toEqual([[SECURE], false]);
});

it('ends the problems of all ports with the first connection of a CDN that was quiet', async () => {
  const network = await closedAfterWorking({}, [PATH, SECURE]);
  expect(await network.wait(60)).toBe(true);
  await network.wait(0.5, { isNewConnection: true, port: 443 });
  expect([await network.wait(10), await network.wait(600)]).toEqual([false, false]);
});

it.each([
  [PATH, SECURE, false],
  [SECURE, PATH, true],
])('reports a closed port beside an open one, as dead only if it has TLS (%#)', async (closed, { port }, isDead) => {
  const network = await closedAfterWorking({}, [PATH, SECURE]);
  network.openPorts = [port];
  await network.wait(30, { isNewConnection: true, port });
  await network.wait(600);
  expect([network.holder.unreachable, network.holder.isDead(closed.key)]).toEqual([[closed], isDead]);
});

it('keeps reporting one port if a client is the first to find the other repaired', async () => {
  const network = await closedAfterWorking({}, [PATH, SECURE]);
  await network.wait(60);
  await network.wait(1, { isNewConnection: true, port: 80 });
  network.openPorts = [80];
  await network.wait(60);
  expect([network.holder.unreachable, network.holder.isDead(SECURE.key)]).toEqual([[SECURE], true]);
});

it('takes a path for unreachable although existing connections are served, and for dead once they have ended', async () => {
  const network = await closedAfterWorking();
  expect([await network.wait(60, { isNewConnection: false }), network.holder.isDead(PATH.key)]).toEqual([true, false]);
  expect([await network.wait(31), network.holder.isDead(PATH.key)]).toEqual([true, true]);
  expect([await network.wait(1, { isNewConnection: false }), network.holder.isDead(PATH.key)]).toEqual([true, false]);
});

it('remembers the paths that have worked through a restart', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-visits-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const open = () => new WorkedPaths(directory, console as never);
  expect(open().has(PATH.key)).toBe(false);
  open().save([PATH.key]);
  await waitFor('the file', () => open().has(PATH.key));
});

it('continues a recorded problem after restarts, until a visit succeeds', async () => {
  const network = new Network([PATH], true);
  network.results = {};
  expect([await network.wait(1), await network.wait(60)]).toEqual([true, true]);
  network.results = { n2: 'reached' };
  expect(await network.wait(3)).toBe(false);
});

it('makes one visit per second and node, however many addresses there are', async () => {
  const network = new Network(Array.from({ length: 200 }, (_, at) => ({ ...PATH, key: `10.0.1.${at}:80` })));
  await network.wait(100);
  network.visitsCount = 0;
  await network.wait(400);
  expect(network.visitsCount).toBe(2 * 400);
});

it.each([
  [[false, false, true], 0],
  [[true, true, true], 1],
])('avoids an address until its port has been seen closed and then open (%j)', (checks, expectedCount) => {
  const avoidance = new Avoidance();
  avoidance.add(PATH);
  for (const isOpen of checks) avoidance.noteCheck(PATH, isOpen);
  expect(avoidance.paths).toHaveLength(expectedCount);
});

it('visits only the hosts that have lost their certificate, at the same rate among 20,000', async () => {
  const host = 'shop.test';
  const { cert } = await (await TestAuthority.create()).issue(host);
  const routes = [...Array.from({ length: 20_000 }, (_, at) => `h${at}.test`), host].map((name) => ({
    match: { host: name },
  }));
  const targets = new Targets();
  const configure = (certPem: string) => {
    const listeners = [{ name: 'web', protocol: 'https', tls: { certificates: ['one'] }, routes }];
    targets.update({ listeners, certificates: [{ name: 'one', certPem }] } as unknown as RoutingSnapshot);
  };
  const visited: string[] = [];
  let nowMs = 0;
  const visit = (_ip: string, _port: number, name: string) => Promise.resolve((visited.push(name), 'is wrong'));
  const visits = new HostVisits({ targets, visit, recorded: () => undefined, nowMs: () => nowMs });
  const wait = (seconds: number): string[] => {
    for (const endMs = nowMs + seconds * 1_000; nowMs < endMs; nowMs += 500) visits.run([PATH], () => true);
    return visited.splice(0);
  };
  configure(String(cert));
  expect(wait(250)).toEqual(['h0.test', 'h1.test']);
  configure('');
  expect(wait(6)).toEqual([host, host]);
  await nextTurn();
  expect(visits.findings().map(({ subject }) => subject)).toEqual([host]);
});

it.for<[VisitResult, (socket: Socket) => unknown]>([
  ['reached', (socket) => socket.resume().end()],
  ['denied', (socket) => socket.resetAndDestroy()],
  ['silent', () => undefined],
])('tells how a server has treated a visit: %s', async ([expected, accept], context) => {
  context.skip(process.platform !== 'linux', 'other systems have only one loopback address');
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    onTestFinished(() => void socket.destroy());
    accept(socket.on('error', () => undefined));
  });
  onTestFinished(() => void server.close());
  // Linux connects to this address from 127.0.0.1, as if it were another machine.
  await once(server.listen(0, '127.0.0.2'), 'listening');
  expect(await visitPort('127.0.0.2', (server.address() as AddressInfo).port)).toBe(expected);
});

it('tells a closed port from a silent one', async () => {
  expect(await visitPort('127.0.0.1', (await freePorts(1))[0]!)).toBe('refused');
});
