/** Compares the JSON and the exit code of commands that change a site with the response that a client then gets. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Cluster, WEB_PORT } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

it('fails commands that break an existing route, and only warns of a new site or a deliberate outage', async () => {
  const [closed = 0] = await freePorts(1);
  const documentOf = (port: number, health = {}) => ({
    listeners: [
      { name: 'web', port: WEB_PORT, protocol: 'http', routes: [{ match: { host: '127.0.0.1' }, pool: 'shop' }] },
    ],
    pools: [
      { name: 'shop', health, backends: [{ id: 'b1', address: `127.0.0.1:${port}` }] },
      { name: 'empty', backends: [] },
    ],
  });
  await using cluster = await Cluster.start({ nodes: 1, backends: 1, document: ([b1]) => documentOf(b1!.port) });
  const { api, webPort } = cluster.node('n1');
  const { port } = cluster.backends[0]!;
  const file = join(cluster.directory, 'site.json');
  async function check(args: string[], [code, problemsCount, status]: number[], document?: object) {
    if (document) writeFileSync(file, JSON.stringify(document));
    const result = await flotilla([...args, '--output', 'json', '--server', api]);
    const context = `${args.join(' ')}: ${result.stderr}`;
    expect(result.code, context).toBe(code);
    const output = JSON.parse(result.stdout);
    expect(output.problems, context).toHaveLength(problemsCount!);
    await waitFor(`status ${status}`, async () => (await fetch(`http://127.0.0.1:${webPort}/`)).status === status);
    return { ...output, stderr: result.stderr };
  }
  const apply = ['apply', '--yes', file];
  const expose = ['expose', '127.0.0.1', '--to', `127.0.0.1:${port}`, '--http-port', `${WEB_PORT}`];

  await check(['weight', 'shop/b1', '0'], [0, 1, 503]);
  await check(['weight', 'shop/b1', '100'], [0, 0, 200]);
  await check(['route', 'web/new.test', '{match: {host: new.test}, pool: empty}'], [0, 1, 200]);
  await check(['route', 'web/127.0.0.1', '{match: {host: 127.0.0.1}, pool: empty}'], [1, 1, 503]);
  await check(apply, [0, 0, 200], documentOf(port));
  await check(apply, [1, 1, 503], documentOf(closed));
  const repeated = await check(apply, [1, 1, 503], documentOf(closed));
  await check(/rollback \d+/.exec(repeated.stderr)![0].split(' '), [0, 0, 200]);
  await check(apply, [1, 1, 503], documentOf(port, { expectStatus: [204] }));
  await check(apply, [0, 1, 503], documentOf(port, { expectStatus: [204], timeoutMs: 1_500 }));
  await check(['delete', 'backends', 'shop/b1'], [0, 1, 503]);
  expect(await check([...expose, '--health-path', '/health'], [0, 0, 200])).toMatchObject({ serving: true });
  await check(['weight', `shop/127.0.0.1:${port}`, '0'], [0, 1, 503]);
  expect(await check(expose, [0, 1, 503])).toMatchObject({ serving: false });
});
