/** Tests how `problems`, `status` and `doctor` present the problems that a node lists. */
import { expect, it } from 'vitest';
import { runInThread } from '../../testing/index.ts';
import { serve, serveResets } from '../../testing/stub-api.ts';

const problem = (severity: string, summary = 'Pool api is down.') => ({
  id: `pool-down:${severity}`,
  code: 'pool-down',
  severity,
  since: '2026-01-31T09:00:00.000Z',
  summary,
  effect: 'Its requests get 503.',
  next: 'flotilla health',
});
const list = (items: object[], isComplete = true) => ({ items, isComplete, omittedCount: 0, nodes: [] });

/** Serves a node without members. With null, it lacks the route for problems. */
function serveNode(problems: object | null, warnings: string[] = []): Promise<string> {
  const status = { node: { id: 'n1' }, quorum: true, ready: true, leader: { id: 'n1' }, warnings, proxyThreads: [] };
  const lists: Record<string, object[]> = {
    health: [{ pool: 'old', backend: 'b1', verdict: 'up', weight: 0 }],
    pools: [{ name: 'old' }],
    listeners: [{}],
    apps: ['blog', 'shop'].map((name) => ({ name, hosts: [], backends: { up: 2, total: 2 }, revision: 1 })),
  };
  return serve(({ url = '' }, response) => {
    const name = /^\/v1\/(\w+)/.exec(url)?.[1] ?? '';
    const others = { live: true, addresses: [], items: lists[name] ?? [] };
    const body = name === 'problems' ? problems : name === 'status' ? status : others;
    response.writeHead(body === null ? 404 : 200).end(JSON.stringify(body ?? { error: { code: 'NOT_FOUND' } }));
  });
}

const run = (server: string, ...args: string[]) =>
  runInThread({ args: [...args, '--server', server, '--retry-for', '0'], env: {} });

it.each([
  ['nothing', list([]), 0, 'OK: no problems'],
  ['planned work', list([problem('planned')]), 0, 'OK: Pool api is down (1 planned)'],
  ['a warning', list([problem('warning', 'a|b\nc')]), 1, String.raw`WARNING: a¦b\nc (1 warning)`],
  ['both', list([problem('critical'), problem('warning')]), 2, 'CRITICAL: Pool api is down (1 critical, 1 warning)'],
  ['an incomplete list', list([], false), 3, 'UNKNOWN: problems may be missing'],
  ['a warning in an incomplete list', list([problem('warning')], false), 3, 'UNKNOWN: Pool api is down'],
  ['a critical problem in an incomplete list', list([problem('critical')], false), 2, 'CRITICAL: Pool api is down'],
  ['its removal', list([{ ...problem('warning', 'Removed.'), code: 'node-removed' }], false), 1, 'WARNING: Removed'],
  ['no list', null, 3, 'UNKNOWN: HTTP 404'],
])('gives Nagios an exit code and a summary if the node reports %s', async (_, found, code, start) => {
  const server = await serveNode(found);
  const plain = await run(server, 'problems');
  expect([plain.code, plain.stdout.slice(0, start.length)]).toEqual([code, start]);
  const quiet = await run(server, 'problems', '--quiet');
  expect([quiet.code, quiet.stdout === '']).toEqual([code, code === 0]);
  const json = await run(server, 'problems', '--output', 'json');
  expect([json.code, JSON.parse(json.stdout).state]).toEqual([code, start.split(':')[0]?.toLowerCase()]);
});

it('shows and counts the problems with one cause as one, and keeps them apart in JSON', async () => {
  const pool = { ...problem('warning'), causeId: null };
  const site = { ...problem('critical', 'Shop fails.'), id: 'site', causeId: pool.id, next: 'flotilla failures' };
  const backend = { ...problem('warning', 'Backend b1 is down.'), id: 'backend', causeId: pool.id };
  const server = await serveNode(list([site, pool, backend]));
  const { stdout } = await run(server, 'problems');
  expect(stdout.split('\n\n')).toEqual([
    'CRITICAL: Shop fails (1 critical)',
    expect.stringMatching(/^critical: Shop[^]*related: Pool api.*\n.*related: Backend b1[^]*failures\n.*health\n$/),
  ]);
  expect((await run(server, 'status')).stdout.match(/^(critical|warning):/gm)).toEqual(['critical:']);
  expect(JSON.parse((await run(server, 'problems', '-o', 'json')).stdout).items).toHaveLength(3);
});

it.each([[[]], [['--loud']], [['extra']], [['--output', 'xml']], [['--ca', '/nonexistent']]])(
  'reports an unknown state for an unreachable API and the arguments %j',
  async (args) => {
    expect(await run(await serveResets(), 'problems', ...args)).toMatchObject({
      code: 3,
      stdout: expect.stringMatching(/^UNKNOWN: .*\n$/),
    });
  },
);

it.each([
  ['status', 0],
  ['doctor', 1],
])('shows a critical problem in %s, which exits with %i', async (name, exitCode) => {
  const { code, stdout } = await run(await serveNode(list([problem('critical')]), ['pool api is down']), name);
  expect(stdout).toMatch(/critical: Pool api is down\.\s+Its requests get 503\.[^]*flotilla health/);
  expect([code, stdout.match(/pool \w+ is/gi)?.length]).toEqual([exitCode, 1]);
});

it('shows in the list of apps which of them fails although its backends are up', async () => {
  const failing = { ...problem('critical'), code: 'site-failing', apps: ['shop'] };
  const { stdout } = await run(await serveNode(list([failing])), 'apps');
  expect(stdout).toMatch(/^shop .*2 of 2 up +clients fail /m);
  expect(stdout).not.toMatch(/^blog .*fail/m);
});

it.each(['status', 'doctor'])('claims no health in %s if the node has no list of problems', async (name) => {
  const { code, stdout } = await run(await serveNode(null), name);
  expect(stdout).toContain('problems may be missing: HTTP 404');
  expect(code).toBe(0);
});
