/** Tests how the limit of open files is divided, and that connections to backends stay out of the reserve. */
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { startFixture } from '../testing/http-fixture.ts';
import { OK_RESPONSE, rawRequest } from '../testing/raw-tcp.ts';
import { dialPlain } from './dial-plain.ts';
import { FileBudget, fileBudget } from './file-budget.ts';

test.for([
  [1_024, 1, 0],
  [1_024, 4, 100],
  [65_536, 8, 4_000],
] as const)('gives each client a backend connection within a limit of %i on %i threads', ([limit, threads, others]) => {
  const budget = new FileBudget(() => limit);
  budget.threadCount = threads;
  budget.open.others = others;
  while (budget.admitsClient(0)) budget.open.clients++;
  while (budget.admitsBackend()) budget.open.backends++;
  const { clients, backends } = budget.open;
  expect(backends).toBeGreaterThanOrEqual(clients);
  expect(((others + clients + backends) * threads) / limit).toSatisfy((used: number) => used > 0.75 && used <= 7 / 8);
});

test('refuses a client whose descriptor shows that only the reserve is left', () => {
  const budget = new FileBudget(() => 1_024);
  expect([895, 896].map((descriptor) => budget.admitsClient(descriptor))).toEqual([true, false]);
});

test('counts a connection to a backend, and fails one that does not fit', async (context) => {
  context.skip(fileBudget.limit === Infinity, 'only Linux reports the limit of open files');
  const server = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const dial = () => dialPlain({ host: '127.0.0.1', port: (server.address() as AddressInfo).port }, { received() {} });
  const wire = dial();
  expect(fileBudget.open.backends).toBe(1);
  wire.destroy();
  await waitFor('the release', () => fileBudget.open.backends === 0);
  fileBudget.open.others += fileBudget.limit;
  const refused = dial();
  fileBudget.open.others -= fileBudget.limit;
  expect(await new Promise((resolve) => void refused.on('error', resolve))).toMatchObject({ code: 'EMFILE' });
});

/** Returns a budget that is filled with idle connections to backends. */
function idleBudget(): FileBudget {
  const budget = new FileBudget(() => 1_024);
  const idle: object[] = [];
  while (budget.admitsBackend()) {
    const wire = {};
    idle.push(wire);
    budget.backendOpened(wire);
  }
  budget.idleClosers.add(() => idle.pop());
  return budget;
}

test('admits as many clients with idle connections as without, and closes no more of those than it must', () => {
  const [empty, full] = [new FileBudget(() => 1_024), idleBudget()];
  for (const budget of [empty, full]) while (budget.admitsClient(0)) budget.open.clients++;
  expect(full.open.clients).toBe(empty.open.clients);
  expect(full.open.backends).toBeGreaterThanOrEqual(full.open.clients - 1);
});

test('admits a client with a descriptor of the reserve in place of an idle connection', () => {
  expect(idleBudget().admitsClient(896)).toBe(true);
});

test('closes idle connections of one pool for a client of another, and for its request', async (context) => {
  context.skip(fileBudget.limit === Infinity, 'only Linux reports the limit of open files');
  const request = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';
  const [busy, other] = [await startFixture(() => null), await startFixture()];
  const burst = Array.from({ length: 6 }, () => rawRequest(busy.port, request));
  for (const peer of await Promise.all(burst.map((_, at) => busy.backend.peer(at)))) {
    await peer.contains('\r\n\r\n');
    peer.send(OK_RESPONSE);
  }
  await Promise.all(burst);

  const { others } = fileBudget.open;
  const fill = (): void => {
    const closers = [...fileBudget.idleClosers];
    fileBudget.idleClosers.clear();
    while (fileBudget.admitsBackend()) fileBudget.open.others++;
    for (const closer of closers) fileBudget.idleClosers.add(closer);
  };
  onTestFinished(() => void (fileBudget.open.others = others));
  fill();
  expect(fileBudget.admitsClient(0)).toBe(true);
  fill();
  expect(await rawRequest(other.port, request)).toMatch(/^HTTP\/1.1 200/);
  await waitFor('three closes', () => busy.backend.peers.filter(({ ended, closed }) => ended || closed).length === 3);
});
