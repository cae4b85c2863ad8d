/** Tests the phases of a site's drain and return, and the commands against nodes that are old or that fail. */
import type { SiteStatus, SitesStatus, SiteTargetStatus } from '@flotilla/shared';
import { expect, it, vi } from 'vitest';
import { runInThread } from '../testing/index.ts';
import { serve, serveResets } from '../testing/stub-api.ts';
import { type Goal, progressOf, START } from './progress.ts';

vi.setConfig({ testTimeout: 60_000 });

const DRAIN = { by: 'nyc', since: 1, reason: '', requestsPerSecondBefore: 200 };
const GONE = { contact: 'none', requestsPerSecond: null, connections: null } as const;

interface Scene {
  readonly fra?: Partial<SiteStatus>;
  readonly obs?: Partial<SiteStatus>;
  readonly target?: Partial<SiteTargetStatus>;
  readonly nycState?: SiteTargetStatus['state'];
  readonly answers?: string[];
}

/** By default, the drain of fra is complete. The interval is 1 s, and the longest TTL of fra is 30 s. */
function statusOf({ fra, obs, target, nycState = 'serving', answers = ['nyc'] }: Scene = {}): SitesStatus {
  const site = (name: string, more: Partial<SiteStatus> = {}): SiteStatus => ({
    name,
    isObserver: name === 'obs',
    contact: 'direct',
    problems: [],
    drain: null,
    unconfirmedBy: [],
    readyNodes: 1,
    requestsPerSecond: 0,
    connections: 3,
    ...more,
  });
  const nyc = { site: 'nyc', state: nycState, reason: '', addresses: [], weight: 1, failbackInMs: null };
  const targets = [{ ...nyc, site: 'fra', state: 'drained' as const, ...target }, nyc];
  return {
    site: 'nyc',
    node: 'n1',
    isCutOff: false,
    intervalMs: 1_000,
    sites: [site('fra', { drain: DRAIN, ...fra }), site('nyc', { contact: 'self' }), site('obs', obs)],
    names: [
      { name: 'www.test', policy: 'failover', ttlSeconds: 30, answers, targets },
      { name: 'api.test', policy: 'weighted', ttlSeconds: 5, answers: ['nyc'], targets },
      { name: 'other.test', policy: 'weighted', ttlSeconds: 900, answers: ['nyc'], targets: [nyc] },
    ],
  };
}

/** The keys are the times of the polls in seconds. */
function play(polls: Record<number, Scene>, goal: Partial<Goal> = {}) {
  let memory = START;
  const all = Object.entries(polls).map(([seconds, scene]) => {
    const progress = progressOf({ site: 'fra', isDrain: true, ...goal }, statusOf(scene), memory, +seconds * 1_000);
    ({ memory } = progress);
    return progress;
  });
  return { phases: all.map(({ phase }) => phase).join(' '), ...all.at(-1)! };
}

const rate = (requestsPerSecond: number | null): Scene => ({ fra: { requestsPerSecond } });

it('waits for the confirmations, two intervals, the longest TTL of the site and its traffic', () => {
  const polls = { 0: { fra: { unconfirmedBy: ['obs'] } }, 10: {}, 11: {}, 12: {}, 41: {}, 42: rate(11) };
  expect(play({ ...polls, 43: rate(null), 44: rate(10) })).toMatchObject({
    phases: 'confirming spreading spreading caches caches traffic traffic done',
    text: 'fra is drained: 10 requests/s, 3 connections still open',
  });
});

it('accepts the traffic of --below, and one request per second if the previous traffic is unknown', () => {
  expect(play({ 0: {}, 32: rate(0.2), 33: rate(0) }, { below: 0 }).phases).toBe('spreading traffic done');
  const drain = { ...DRAIN, requestsPerSecondBefore: null };
  const polls = { 0: {}, 32: { fra: { drain, requestsPerSecond: 2 } }, 33: { fra: { drain, requestsPerSecond: 1 } } };
  expect(play(polls).phases).toBe('spreading traffic done');
});

it('waits for an unreachable site unless it is drained, has confirmed before, or --force is given', () => {
  const lost = { fra: { unconfirmedBy: ['obs'] }, obs: GONE };
  expect(play({ 0: lost, 99: lost }).text).toBe('waiting for obs (unreachable) to confirm');
  const skipped = { phase: 'done', warnings: [expect.stringContaining('obs is unreachable')] };
  expect(play({ 0: lost, 32: lost }, { force: true })).toMatchObject(skipped);
  const drained = { ...lost, obs: { ...GONE, drain: DRAIN } };
  expect(play({ 0: drained, 32: drained })).toMatchObject(skipped);
  expect(play({ 0: {}, 32: lost })).toMatchObject({ phase: 'done', warnings: [] });
});

it('claims nothing about the traffic of an unreachable site, and waits again if the site returns', () => {
  const dead = { fra: { ...GONE, unconfirmedBy: ['fra'] } };
  expect(play({ 0: dead, 32: dead }).text).toBe('fra is drained; it is unreachable, so its traffic is unknown');
  expect(play({ 0: dead, 20: { fra: { unconfirmedBy: ['fra'] } }, 21: {}, 40: {} }).phase).toBe('caches');
});

it('fails if the drain is cancelled, but only waits again if it is missing briefly or replaced', () => {
  const none = { fra: { drain: null } };
  expect(play({ 0: {}, 40: none, 43: none })).toMatchObject({
    phase: 'failed',
    text: expect.stringContaining('was cancelled'),
  });
  expect(play({ 0: {}, 40: none, 41: {} }).phase).toBe('spreading');
  expect(play({ 0: {}, 40: { fra: { drain: { ...DRAIN, since: 2 } } } }).phase).toBe('spreading');
});

it('fails if the site is back in the answers, and only warns with --force', () => {
  const back = { answers: ['fra'] };
  expect(play({ 0: {}, 32: back }).phase).toBe('failed');
  expect(play({ 0: back, 32: back }, { force: true }).text).toContain('but still in the answers for www.test:');
  expect(play({ 0: back, 32: {} }, { force: true }).phase).toBe('spreading');
});

it('fails if the other sites go down during the drain, unless the drained site is unreachable too', () => {
  expect(play({ 0: {}, 32: { nycState: 'down' } }).phase).toBe('failed');
  const warnings = ['fra is drained, but no other location can serve www.test, api.test'];
  expect(play({ 0: {}, 32: { nycState: 'down', fra: GONE } })).toMatchObject({ phase: 'done', warnings });
});

it('waits for neither a TTL nor traffic when it drains an observer', () => {
  const scene = { obs: { drain: DRAIN, requestsPerSecond: 50 } };
  expect(play({ 0: scene, 2: scene }, { site: 'obs' }).phases).toBe('spreading done');
});

it.each([
  [{ state: 'serving' }, 'www.test: serving'],
  [{ state: 'standby', failbackInMs: 20_000 }, 'www.test: on standby (fails back in 20.0 s)'],
  [{ state: 'down', reason: 'no ready node' }, 'www.test: still down (no ready node)'],
] as const)('reports the state of each name after a return: %j', (target, line) => {
  const scene = { fra: { drain: null }, target };
  expect(play({ 0: scene, 2: scene }, { isDrain: false }).text).toContain(line);
});

/** The server before the subcommand must take precedence over the environment. */
const run = async (server: string, ...args: string[]) =>
  runInThread({ args: ['sites', '--server', server, ...args], env: { FLOTILLA_SERVER: await serveResets() } });

/** Serves a status without delays. Connections are reset while `isBroken` returns true. */
function serveSites(scene: Scene, isBroken: (method: string) => boolean = () => false): Promise<string> {
  const status = statusOf(scene);
  const names = status.names.map((name) => ({ ...name, ttlSeconds: 0 }));
  const body = JSON.stringify({ ...status, names, intervalMs: 1, live: true, changed: true });
  return serve(({ method = '', socket }, response) => (isBroken(method) ? socket.destroy() : response.end(body)));
}

it('keeps polling while no node responds', async () => {
  let failuresCount = 0;
  const server = await serveSites({}, (method) => {
    if (method === 'PUT') failuresCount = 4;
    return failuresCount-- > 0 && method !== 'PUT';
  });
  const { code, stdout, stderr } = await run(`${await serveResets()},${server}`, 'drain', 'fra');
  expect([code, stderr]).toEqual([0, expect.stringContaining('retrying until the deadline')]);
  expect(stdout).toContain('3 connections still open');
});

it('fails at the deadline with advice, and rejects an unknown site', async () => {
  const server = await serveSites(rate(50));
  const late = await run(server, 'drain', 'fra', '--deadline', '2s');
  expect([late.code, late.stderr]).toEqual([1, expect.stringMatching(/deadline of 2.0 s[^]*Repeat the command/)]);
  const unknown = await run(server, 'drain', 'ams');
  expect([unknown.code, unknown.stderr]).toEqual([1, expect.stringContaining('the locations are fra, nyc, obs')]);
});
