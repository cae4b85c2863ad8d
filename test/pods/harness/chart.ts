/** Installs the Helm chart as docs/kubernetes.md describes, as the release `flotilla` in the namespace `flotilla`. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { REPOSITORY } from '../../harness/process.ts';
import { type Json, type PodCluster, SLOWLY } from './cluster.ts';
import { IMAGE } from './images.ts';
import { ADDRESS_RANGES, ALL_WORKERS, WORKERS } from './layout.ts';
import { execute } from './programs.ts';

const CHART = join(REPOSITORY, 'deploy/helm/flotilla');
const NAMESPACE = 'flotilla';
const TOKEN = 'token-of-the-tests-with-pods';

/** Creates the namespace and the Secret, installs the chart, and waits for its pods. */
export async function installChart(cluster: PodCluster, values: object = {}, chart = CHART): Promise<void> {
  const secret = (): string => randomBytes(32).toString('base64');
  await cluster.apply(
    {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name: NAMESPACE, labels: { 'pod-security.kubernetes.io/enforce': 'privileged' } },
    },
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'flotilla', namespace: NAMESPACE },
      stringData: { apiTokens: `admin:${TOKEN}`, clusterSecret: secret(), key: secret() },
    },
  );
  await upgradeChart(cluster, values, { chart });
}

/** Installs the chart of an earlier release. */
export async function installRelease(cluster: PodCluster, commit: string, image: string): Promise<void> {
  const [archive, chart] = [join(cluster.directory, 'chart.tar'), 'deploy/helm/flotilla'];
  await execute(['git', '-C', REPOSITORY, 'archive', '--output', archive, commit, chart]);
  await execute(['tar', '-xf', archive, '-C', cluster.directory]);
  await installChart(cluster, { image }, join(cluster.directory, chart));
}

export const dataDirOf = (cluster: PodCluster, machine: string): string =>
  join(cluster.directory, machine, 'lib/flotilla/flotilla');

/** Runs `helm upgrade --install`, and waits until all pods are replaced and ready. Earlier values are not reused. */
export async function upgradeChart(
  cluster: PodCluster,
  values: object = {},
  { chart = CHART, hooks = true } = {},
): Promise<void> {
  const input = JSON.stringify({
    image: IMAGE,
    machines: Object.fromEntries(WORKERS.map(({ name, addresses }) => [name, addresses[0]])),
    addressRanges: cluster.families(ADDRESS_RANGES),
    defaultLoadBalancer: true,
    settings: { proxyThreads: 1 },
    ...values,
  });
  await cluster.run(
    ['helm', 'upgrade', '--install', 'flotilla', chart, '-n', NAMESPACE, `--no-hooks=${!hooks}`, '-f', '-'],
    { input },
  );
  await waitForChart(cluster);
}

export async function waitForChart(cluster: PodCluster): Promise<void> {
  await cluster.kubectl('-n', NAMESPACE, 'rollout', 'status', 'statefulset/flotilla', '--timeout=240s');
}

/** Returns the body of a GET request to Flotilla's API on a machine. Earlier releases write no CA, and have no TLS. */
export async function readApi(cluster: PodCluster, path: string, machine = 'worker-1'): Promise<Json> {
  const ca = join(dataDirOf(cluster, machine), 'api-ca.pem');
  const [scheme, ...options] = existsSync(ca) ? ['https', '--cacert', ca] : ['http'];
  const url = `${scheme}://${ALL_WORKERS.find(({ name }) => name === machine)?.addresses[0]}:7400${path}`;
  return JSON.parse(await curl(cluster, url, ...options, '--header', `authorization: Bearer ${TOKEN}`));
}

/** Returns the body of a response, and fails unless its status is below 400. */
export function curl(cluster: PodCluster, url: string, ...options: string[]): Promise<string> {
  return cluster.run(['curl', '--silent', '--show-error', '--fail-with-body', '--max-time', '10', ...options, url]);
}

/** Returns the addresses in the status of a Service, an Ingress or a Gateway. */
export function addressesIn({ status }: Json): string[] {
  const entries: Json[] = status?.loadBalancer?.ingress ?? status?.addresses ?? [];
  return entries.map((entry) => entry.ip ?? entry.value);
}

/** Waits until an object such as `service/web` has an address, and returns all that it has. */
export async function waitForAddresses(cluster: PodCluster, object: string): Promise<string[]> {
  let addresses: string[] = [];
  const hasAddress = async (): Promise<boolean> => (addresses = addressesIn(await cluster.get(object))).length > 0;
  await waitFor(`an address for ${object}`, hasAddress, SLOWLY);
  return addresses;
}
