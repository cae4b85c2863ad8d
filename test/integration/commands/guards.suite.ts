/** Tests guarded changes and shifts through the command line, on three nodes with traffic. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { parse, stringify } from 'yaml';
import type { Guard } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { type Cluster, type ClusterNode, TEST_HEALTH } from '../../harness/cluster.ts';
import { flotilla, FlotillaProcess } from '../../harness/process.ts';
import { freshCluster } from './cluster.ts';

/** Each test has its own route, so that its errors are not in the baseline of another. */
const NAMES =
  'harm empty avoided removed harmless idle confirm default shift stopped lost failover outage metrics'.split(' ');
const BROKEN = { pool: null, respond: { status: 500 } };
const PAUSE_MS = 40;

interface Document {
  listeners: { name: string; port: number; protocol: string; routes: { name?: string }[] }[];
  pools: { backends: object[] }[];
  settings: object;
}

let cluster: Cluster;
let file: string;
beforeAll(async () => {
  const routes = NAMES.map((name) => ({ name, match: { pathPrefix: `/${name}/` }, pool: 'b1' }));
  cluster = await freshCluster({
    document: (backends) => ({
      listeners: [{ name: 'web', port: 8080, protocol: 'http', routes }],
      pools: backends.slice(0, 2).map(({ id, port }) => ({
        name: id,
        health: TEST_HEALTH,
        backends: [{ id, address: `127.0.0.1:${port}` }],
      })),
    }),
  });
  file = join(cluster.directory, 'edited.yaml');
  await waitFor('feature level 6', async () => (await read('/v1/config')).listeners[0].routes[0].name === 'harm');
});

const environment = () => ({ FLOTILLA_SERVER: cluster.nodes.map(({ api }) => api).join() });
const run = (...args: string[]) => flotilla(args, { env: environment() });
const apply = (...args: string[]) => run('apply', '--yes', file, ...args);
const read = async (path: string) => (await cluster.nodes.find(({ isRunning }) => isRunning)!.call('GET', path)).body;
const newestGuard = async () => (await read('/v1/guards')).items[0] as Guard;
const untilGuard = (status: Guard['status']) =>
  waitFor(`a guard that is ${status}`, async () => {
    const guard = await newestGuard();
    return guard.status === status ? guard : null;
  });

async function expectRun(running: ReturnType<typeof run>, code: number, output: RegExp): Promise<string> {
  const result = await running;
  const text = result.stdout + result.stderr;
  expect([result.code, text]).toEqual([code, expect.stringMatching(output)]);
  return result.stdout;
}

/** Saves the configuration with its revision comment, and edits the file. */
async function save(edit: (document: Document) => void): Promise<void> {
  const { stdout } = await run('get', 'config');
  const document = parse(stdout) as Document;
  edit(document);
  writeFileSync(file, `${stdout.split('\n', 1)[0]}\n${stringify(document)}`);
}

/** With null, the route is removed. */
const saveRoute = (name: string, fields: object | null) =>
  save(({ listeners: [web] }) => {
    web!.routes = web!.routes.flatMap((route) =>
      route.name === name ? ((fields && { ...route, ...fields }) ?? []) : route,
    );
  });

async function request({ webPort }: ClusterNode, name: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${webPort}/${name}/`);
  const text = await response.text();
  return response.ok ? (JSON.parse(text).backend as string) : String(response.status);
}

const untilServed = (name: string, result: string) =>
  waitFor(`${result} from all nodes`, async () =>
    (await Promise.all(cluster.nodes.map((node) => request(node, name)))).every((found) => found === result),
  );

/** Sends requests through all nodes until the test ends. Resolves once there are some for a baseline. */
async function startTraffic(name: string): Promise<void> {
  const stop = new AbortController();
  let count = 0;
  const workers = cluster.nodes.map(async (node) => {
    for (; !stop.signal.aborted; count++) await Promise.allSettled([request(node, name), sleep(PAUSE_MS)]);
  });
  onTestFinished(async () => {
    stop.abort();
    await Promise.all(workers);
  });
  await waitFor('requests', () => count >= 30);
}

it('undoes a harmful change on all nodes, records why, and accepts the corrected file', async () => {
  await startTraffic('harm');
  await saveRoute('harm', BROKEN);
  const saved = readFileSync(file, 'utf8');
  await expectRun(apply('--guard', '1m'), 1, /was undone by revision \d+ \(errors\)\n.*requests failed/);
  await untilServed('harm', 'b1');
  const { revision } = await newestGuard();
  const reason = new RegExp(`revision ${revision} undone: .*requests failed`);
  for (const command of ['history', 'audit']) await expectRun(run(command), 0, reason);
  expect(JSON.stringify(await read('/v1/events'))).toMatch(reason);
  expect(await read('/metrics')).toMatch(/^flotilla_guards_total\{status="undone",cause="errors"\} [1-9]/m);
  await expectRun(run('guards'), 0, new RegExp(`^${revision} +undone +errors`, 'm'));
  await expectRun(run('guards', `${revision}`), 0, /requests failed/);
  await expectRun(run('guards', `${revision}`, '--wait'), 1, /requests failed/);
  expect(readFileSync(file, 'utf8')).toBe(saved);
  writeFileSync(file, saved.replace('status: 500', 'status: 204'));
  await expectRun(apply(), 0, /^revision \d+$/m);
});

it('undoes a change to a pool that lacks all pages, from the responses of all nodes', async () => {
  const server = createHttpServer((_, response) => response.writeHead(404).end());
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const backends = [{ id: 'empty', address: `127.0.0.1:${(server.address() as AddressInfo).port}` }];
  await cluster.nodes[0]!.call('PUT', '/v1/pools/empty', { body: { health: { protocol: 'none' }, backends } });
  await startTraffic('empty');
  await saveRoute('empty', { pool: 'empty' });
  await expectRun(apply('--guard', '1m'), 1, /undone .*\(4xx\)\n.*GET: \d+ of \d+ requests were missing/);
  await untilServed('empty', 'b1');
  const { nodes } = await read('/v1/pools/empty/outcomes?after=start');
  expect(nodes.map(({ responses }: { responses: unknown[] }) => responses.length > 0)).toEqual([true, true, true]);
});

it('shows that a new backend is avoided, and undoes its addition although clients see no errors', async () => {
  const server = createHttpServer(({ url }, response) =>
    response.writeHead(url!.startsWith('/avoided/') ? 500 : 200).end(),
  );
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  await startTraffic('avoided');
  await save(({ pools }) => pools[0]!.backends.push({ id: 'bad', address }));
  const applying = apply('--guard', '10s');
  const reason = 'avoided: more errors than its peers (n1, n2, n3)';
  await waitFor('all nodes to avoid it', async () =>
    JSON.stringify(await read('/v1/traffic')).includes('(n1, n2, n3)'),
  );
  expect((await run('top', '--once')).stdout).toContain(`b1/bad is ${reason}`);
  expect((await run('explain', '/avoided/')).stdout).toMatch(/adaptive: .*\nbad .*avoided: more errors/s);
  expect(await read('/metrics')).toContain('flotilla_backend_avoided{pool="b1",backend="bad",reason="errors"} 1');
  await expectRun(applying, 1, /was undone by revision \d+ \(errors\)\n +b1\/bad has been avoided by 3 nodes/);
});

it('restores a removed route that had requests', async () => {
  await startTraffic('removed');
  await saveRoute('removed', null);
  const stdout = await expectRun(apply('--guard', '1m', '-o', 'json'), 1, /found no route/);
  expect(JSON.parse(stdout)).toMatchObject({ guarded: true, guard: { status: 'undone', cause: 'no-route' } });
  await untilServed('removed', 'b1');
});

it('keeps a harmless change, and reports it as healthy only if it had traffic', async () => {
  await startTraffic('harmless');
  await saveRoute('harmless', { pool: 'b2' });
  await expectRun(apply('--guard', '2s', '--max-latency', '10s', '--max-4xx', '5'), 0, /is healthy\n/);
  await untilServed('harmless', 'b2');
  await expectRun(apply('--guard', '1s', '--require-healthy'), 0, /no changes\nrevision \d+ is healthy/);
  await saveRoute('idle', { pool: 'b2' });
  expect(await expectRun(apply('--guard', '1s'), 0, /not enough evidence/)).not.toContain('healthy');
  await expectRun(apply('--guard', '1s', '--require-healthy'), 1, /no changes\nnot enough evidence/);
});

it('rejects invalid options of a guard', async () => {
  await save(() => undefined);
  await expectRun(apply('--guard', '1m', '--max-latency', '300ms'), 64, /must be one of .*250ms, 500ms/);
  await expectRun(apply('--max-4xx', '5'), 64, /need --guard/);
  await expectRun(apply('--require-healthy'), 64, /needs --guard/);
  await expectRun(run('shift', '--to', 'b2', '--steps', '50,10'), 64, /rising percentages/);
});

it('undoes a forced change with a port that a node cannot open', async () => {
  const taken = createServer().listen(cluster.node('n3').webPort + 1, '127.0.0.1');
  onTestFinished(() => void taken.close());
  await save(({ listeners }) => listeners.push({ name: 'taken', port: 8081, protocol: 'http', routes: [] }));
  await expectRun(apply('--force', '--guard', '1m'), 1, /undone .*\(port\)\n.*cannot open the port of listener taken/);
});

it('does not announce a site whose change was undone', async () => {
  const [closed] = await freePorts(1);
  const site = ['shop.test', '--to', `127.0.0.1:${closed}`, '--http-port', '8080'];
  expect(await expectRun(run('expose', ...site, '--guard', '1m'), 1, /undone .*\(pool\)/)).not.toContain('Serving');
});

it('keeps a change that is confirmed, and undoes one that is aborted or not confirmed', async () => {
  await saveRoute('confirm', { pool: 'b2' });
  await expectRun(apply('--confirm-within', '5m'), 0, /undone in 5 min.*\n.*flotilla confirm \d+/);
  const first = await newestGuard();
  await saveRoute('idle', BROKEN);
  await expectRun(apply('--confirm-within', '5m'), 0, /needs a confirmation/);
  await expectRun(run('confirm'), 1, new RegExp(`more than one[^]*  ${first.revision} by`));
  await expectRun(run('confirm', `${first.revision}`), 0, /is confirmed/);
  await expectRun(run('abort'), 0, /undone .*\(aborted\)/);
  await saveRoute('confirm', BROKEN);
  // The exit code depends on whether the time is over before the command reads the guard.
  await apply('--confirm-within', '1s');
  const { revision } = await untilGuard('undone');
  await expectRun(run('confirm', `${revision}`), 1, /already undone: not confirmed within 1 s/);
  await untilServed('confirm', 'b2');
});

it("uses the cluster's default guard unless --no-guard is given", async () => {
  const setDefault = async (guard?: object) => {
    await save((document) => (document.settings = { ...document.settings, guard }));
    await expectRun(apply('--no-guard'), 0, /revision/);
  };
  await setDefault({ watchMs: 60_000 });
  onTestFinished(() => setDefault());
  await startTraffic('default');
  await saveRoute('default', BROKEN);
  await expectRun(apply('--confirm-within', '1m'), 64, /longer than the cluster's default guard/);
  await expectRun(apply(), 1, /was undone[^]*default guard/);
  expect(JSON.parse(await expectRun(apply('--no-guard', '-o', 'json'), 0, /revision/))).not.toHaveProperty('guarded');
  await untilServed('default', '500');
  const setSecret = (name: string, ...args: string[]) => run('secrets', 'set', name, '--file', file, ...args);
  expect(await expectRun(setSecret('one', '--no-guard', '-o', 'json'), 0, /revision/)).not.toContain('guarded');
  await expectRun(setSecret('two', '--wait', 'commit'), 0, /default guard[^]*continues to guard/);
  await expectRun(run('abort'), 0, /was undone/);
});

it('aborts a shift that its command has left, and completes another', async () => {
  await startTraffic('shift');
  const command = new FlotillaProcess(['shift', 'shift', '--to', 'b2'], environment());
  command.start();
  await command.waitForOutput('watching b2 at 10 %');
  expect((await command.end('SIGINT')).code).toBe(130);
  expect(command.output).toMatch(/continues[^]*flotilla abort \d+/);
  await expectRun(run('shift', '--abort'), 0, /undone .*\(aborted\)/);
  expect((await read('/v1/listeners/web')).routes).toContainEqual(
    expect.objectContaining({ name: 'shift', split: [] }),
  );
  const shifting = run('shift', 'shift', '--to', 'b2', '--steps', '75,100', '--guard', '2s');
  await expectRun(shifting, 0, /step 1 of 2: b2 gets 75 %.*\nstep 2 of 2: b2 gets 100 %.*\n.*is healthy/);
  await untilServed('shift', 'b2');
});

it('stops a shift without traffic, and continues from there', async () => {
  const shift = () => run('shift', 'stopped', '--to', 'b2', '--steps', '50,100', '--guard', '1s');
  await expectRun(shift(), 1, /not enough evidence[^]*split stays at 50 %/);
  await expectRun(shift(), 0, /step 1 of 1: b2 gets 100 %.*\nnot enough evidence/);
});

it('undoes a shift to a pool that lacks a page which no probe requests, and reports it as a problem', async () => {
  const server = createHttpServer(({ url }, response) =>
    response.writeHead(url === '/lost/page/' ? 404 : 200).end('{}'),
  );
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const backends = [{ id: 'lossy', address: `127.0.0.1:${(server.address() as AddressInfo).port}` }];
  await cluster.nodes[0]!.call('PUT', '/v1/pools/lossy', { body: { health: { protocol: 'none' }, backends } });
  await Promise.all(['lost', 'lost/page'].map(startTraffic));
  const shifting = run('shift', 'lost', '--to', 'lossy', '--steps', '50,100', '--guard', '1m');
  await expectRun(shifting, 1, /undone .*\(4xx\)\n.*GET: .* were missing[^]*--accept \/lost\/page/);
  await untilServed('lost', 'b1');
  const isProblem = async () => JSON.stringify(await read('/v1/problems')).includes('shift to pool lossy');
  await waitFor('the problem', isProblem);
  await cluster.nodes[0]!.call('POST', '/v1/pools/lossy/releases/forget');
  await waitFor('the end of the problem', async () => !(await isProblem()));
});

it.each(['the leader', 'all nodes'])('undoes a harmful change after the death of %s', async (victims) => {
  const leader = await cluster.leader();
  const killed = victims === 'all nodes' ? cluster.nodes : [leader];
  const restart = async () => {
    for (const node of killed) if (!node.isRunning) node.process.start();
    await Promise.all(killed.map((node) => node.waitReady()));
  };
  const name = victims === 'all nodes' ? 'outage' : 'failover';
  await saveRoute(name, BROKEN);
  const command = new FlotillaProcess(['apply', '--yes', file, '--guard', '1m'], environment());
  command.start();
  await command.waitForOutput('watching revision');
  await Promise.all(killed.map((node) => node.process.end('SIGKILL')));
  if (victims === 'all nodes') await restart();
  await startTraffic(name);
  const { code } = await command.waitForEnd();
  await restart();
  expect([code, command.output]).toEqual([1, expect.stringMatching(/was undone by revision \d+ \(errors\)/)]);
  await untilServed(name, 'b1');
  await cluster.converge();
});

it('counts the requests, errors and latency of a named route', async () => {
  const node = cluster.nodes[0]!;
  await request(node, 'metrics');
  await saveRoute('metrics', BROKEN);
  await expectRun(apply(), 0, /revision/);
  await request(node, 'metrics');
  const wanted = Object.entries({ requests_total: 2, errors_total: 1, request_duration_seconds_count: 2 }).map(
    ([name, count]) => `flotilla_route_${name}{listener="web",route="metrics"} ${count}\n`,
  );
  await waitFor('the series of the route', async () => {
    const text = (await node.call('GET', '/metrics')).body as string;
    return wanted.every((line) => text.includes(line));
  });
});
