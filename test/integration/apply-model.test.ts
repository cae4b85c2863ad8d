/** Compares `apply --merge` with a model: a value changes if and only if the file has changed it since its last input. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { CERTIFICATE_ONE, CERTIFICATE_TWO, rounds } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';
import { SeededRandom } from '../harness/random.ts';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, backends: 1 });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

async function call(method: string, path: string, body?: object) {
  const response = await cluster.node('n1').call(method, path, { body });
  expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
  return response.body;
}
const run = (...args: string[]) => flotilla(args, { env: { FLOTILLA_SERVER: cluster.node('n1').api } });

it.each(['standard input', 'a file outside Git'])(
  'merges %s with variables like a model that remembers the last input',
  async (kind) => {
    const random = new SeededRandom();
    const fields = ['weight', 'state', 'secret', 'certificate'] as const;
    type Model = Record<(typeof fields)[number], boolean>;
    const documentOf = (model: Model, otherWeight: number) => ({
      pools: [
        {
          name: 'api',
          health: { protocol: 'none' },
          backends: [
            {
              id: 'b1',
              address: '127.0.0.1:9',
              weight: model.weight ? 1 : 2,
              state: model.state ? 'maintenance' : 'enabled',
            },
            { id: 'b2', address: '127.0.0.1:10', weight: otherWeight },
          ],
        },
      ],
      certificates: [{ name: 'shop', ...(model.certificate ? CERTIFICATE_ONE : CERTIFICATE_TWO) }],
      secrets: [{ name: 'key', value: `hidden-${model.secret}` }],
    });
    const wanted: Model = { weight: false, state: false, secret: false, certificate: false };
    const live = { ...wanted };
    await call('PUT', '/v1/config', documentOf(live, 100));
    const [comment] = (await run('get', 'config')).stdout.split('\n');
    const file = join(cluster.directory, 'model.yaml');
    // Each field goes through all cases in its own order. The second edit of a field is a revert.
    const cases = Array.from({ length: rounds(1, 5) }, () => ['file', 'file', 'colleague', 'both']).flat();
    const shuffled = () => cases.map((name) => ({ name, rank: random.next() })).sort((a, b) => a.rank - b.rank);
    const plans = fields.map((field) => ({ field, plan: shuffled() }));
    for (let step = 0; step <= cases.length; step++) {
      const changedBy = (who: string) => plans.filter(({ plan }) => [who, 'both'].includes(plan[step - 1]?.name ?? ''));
      for (const { field } of changedBy('colleague')) live[field] = !live[field];
      await call('PUT', '/v1/config', documentOf(live, step + 1));
      for (const { field } of changedBy('file')) live[field] = wanted[field] = !wanted[field];
      const input = `${comment}\n${JSON.stringify(documentOf(wanted, 100)).replace(/hidden-\w+/, '${KEY}')}`;
      writeFileSync(file, input);
      const args = kind === 'standard input' ? ['--commit', `abcdef${step}`, '-'] : [file];
      const env = { FLOTILLA_SERVER: cluster.node('n1').api, KEY: `hidden-${wanted.secret}` };
      const { code, stdout, stderr } = await flotilla(
        ['apply', '--yes', '--merge', '--expand-env', '--wait', 'commit', ...args],
        { input, env },
      );
      expect(code, stderr).toBe(0);
      expect((await call('PUT', '/v1/config?dryRun=true', documentOf(live, step + 1))).diff.changes).toEqual([]);
      const [{ id }] = (await call('GET', '/v1/config/inputs')).inputs;
      const exposed = [stdout, await call('GET', `/v1/config/inputs?id=${id}`), await call('GET', '/v1/backup')];
      expect(JSON.stringify(exposed)).not.toMatch(/hidden-|SEALED|BEGIN (EC )?PRIVATE/);
    }
  },
);
