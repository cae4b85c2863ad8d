/**
 * Compares the change of one app among thousands with the change of one route or pool in the same cluster.
 *
 *   ./scripts/with-node node bench/apps.ts [--apps 5000] [--rounds 21] [--certificates] [--protected]
 *
 * It runs the control thread of one node in this process, with a real log and API, but without proxy threads. Every app
 * has a pool, a route on the HTTPS listener and a redirect. The two flags give each a certificate of its own, and an
 * access rule.
 */
import { parseArgs } from 'node:util';
import { TestCluster } from '@flotilla/controlplane/testing';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { CERTIFICATE_ONE, freePorts } from '@flotilla/shared/testing';
import { median } from './harness/testbed.ts';

const { values } = parseArgs({
  options: {
    apps: { type: 'string', default: '5000' },
    rounds: { type: 'string', default: '21' },
    certificates: { type: 'boolean' },
    protected: { type: 'boolean' },
  },
});
const cluster = new TestCluster();
const [node] = await cluster.start(1);
const [httpPort, httpsPort] = await freePorts(2);

async function timeMs(request: string, body?: object): Promise<number> {
  const [method = '', path = ''] = request.split(' ');
  const startedMs = performance.now();
  const response = await node?.request(`/v1/${path}`, { method, body });
  if (response?.status !== 200) throw new Error(`${request}: ${response?.text}`);
  return performance.now() - startedMs;
}

const namesOf = (prefix: string, count: string): string[] =>
  Array.from({ length: Number(count) }, (_, at) => `${prefix}${at}`);
const names = namesOf('s', values.apps);
const authority = await TestAuthority.create();
const certificates = new Map<string, object>();
for (const name of values.certificates ? [...names, ...namesOf('new', values.rounds)] : [])
  certificates.set(name, { name, ...(await authority.issue(name, [`${name}.test`])) });

const rules = values.protected && { filters: [{ type: 'deny', when: { pathPrefix: '/admin' } }] };
const appOf = (name: string, fields: object = {}) => ({
  ...{ app: name, hosts: [`${name}.test`], backends: ['127.0.0.1:9'], health: { protocol: 'none' } },
  ...(values.certificates ? { certificates: [certificates.get(name)] } : { certificate: 'shared' }),
  ...rules,
  ...{ httpPort, httpsPort, ...fields },
});
const withRoute = (round: number) => ({ routes: [{ rewrite: { host: `h${round}` } }] });
const ROUTE = 'listeners/https/routes/s50';

type Step = (round: number) => Promise<number>;

/** Each change of an app follows the change with which it is compared. */
const PAIRS: Record<string, readonly [Step, Step]> = {
  'change a route': [
    (at) => timeMs(`PATCH ${ROUTE}`, { rewrite: { host: `h${at}` } }),
    (at) => timeMs('PUT apps/s60', appOf('s60', withRoute(at))),
  ],
  'the same as a dry run': [
    (at) => timeMs(`PATCH ${ROUTE}?dryRun=true`, { rewrite: { host: `d${at}` } }),
    (at) => timeMs('PUT apps/s61?dryRun=true', appOf('s61', withRoute(at))),
  ],
  'change a backend': [
    (at) => timeMs('PUT pools/s51/backends/127-0-0-1-9', { address: `127.0.0.1:${10 + at}` }),
    (at) => timeMs('PUT apps/s62', appOf('s62', { backends: [`127.0.0.1:${10 + at}`] })),
  ],
  'add a route, or an app': [
    (at) => timeMs(`PUT listeners/https/routes/r${at}.test`, { match: { host: `r${at}.test` }, pool: 's52', ...rules }),
    (at) => timeMs(`PUT apps/new${at}`, appOf(`new${at}`)),
  ],
  'delete it': [(at) => timeMs(`DELETE listeners/https/routes/r${at}.test`), (at) => timeMs(`DELETE apps/new${at}`)],
};

const print = (name: string, cells: readonly (number | string)[]): void =>
  console.log(
    name.padEnd(26) + cells.map((cell) => (typeof cell === 'number' ? cell.toFixed(1) : cell).padStart(10)).join(''),
  );

try {
  await node?.whenReady();
  await timeMs('PUT certificates/shared', CERTIFICATE_ONE);
  const apps = names.map((name) => appOf(name));
  print('in ms', ['first', 'again']);
  print(`apply ${apps.length} apps`, [await timeMs('POST apps', { apps }), await timeMs('POST apps', { apps })]);
  print('list them', [await timeMs('GET apps'), await timeMs('GET apps')]);
  print('median in ms', ['resource', 'app', 'ratio']);
  for (const [name, steps] of Object.entries(PAIRS)) {
    const samples = steps.map((): number[] => []);
    for (let round = 0; round < Number(values.rounds); round++)
      for (const [at, step] of steps.entries()) samples[at]?.push(await step(round));
    const [resourceMs = 1, appMs = 0] = samples.map((tookMs) => median(tookMs));
    print(name, [resourceMs, appMs, appMs / resourceMs]);
  }
} finally {
  await cluster.close();
}
