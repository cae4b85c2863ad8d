/** Runs the hooks of the Helm chart as processes, for the cases that the release in `test/pods` does not reach. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { resourceName } from '@flotilla/controlplane/provider';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ADMIN_TOKEN, renderChart } from '../../harness/kubernetes-server.ts';
import { sharedKubernetes } from '../../harness/kubernetes.ts';
import { REPOSITORY } from '../../harness/process.ts';
import { balancer, POD_PORT, PodServer } from './balanced.ts';

const ACCOUNT = '/run/secrets/kubernetes.io/serviceaccount';
const LABELS = { 'app.kubernetes.io/name': 'flotilla', 'app.kubernetes.io/instance': 'hooks' };
const POD_SPEC = {
  containers: [{ name: 'flotilla', image: 'none', ports: [{ name: 'api', containerPort: POD_PORT }] }],
  volumes: [{ name: 'data', hostPath: { path: '/data' } }],
};
const RELEASE = { name: 'hooks', namespace: 'default', machines: {}, controllerName: 'hooks.test/controller' };

/** The files of the service account exist only in the mount namespace of the hook. */
async function runHook(hook: string, values: object = {}): Promise<void> {
  const { server } = sharedKubernetes();
  const set = {
    kind: 'StatefulSet',
    metadata: { name: 'hooks', annotations: { 'meta.helm.sh/release-name': 'hooks' } },
    spec: { selector: { matchLabels: LABELS }, template: { metadata: { labels: LABELS }, spec: POD_SPEC } },
  };
  await server.apply(set);
  onTestFinished(() => server.delete(set));
  const script = `mount -t tmpfs none /run; mkdir -p ${ACCOUNT}; cp "$0" ${ACCOUNT}/ca.crt
    echo ${ADMIN_TOKEN} > ${ACCOUNT}/token; exec "$@"`;
  const main = join(REPOSITORY, 'packages/cli/src/helm/main.ts');
  const command = [process.execPath, main, hook, JSON.stringify({ ...RELEASE, ...values })];
  const env = { ...process.env, KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(server.port) };
  await promisify(execFile)('unshare', ['--mount', 'sh', '-ec', script, server.caFile, ...command], { env });
}

describe('the hooks of the chart', () => {
  it('checks the values before a rollback, whose target may be a refused upgrade', async () => {
    const objects = await renderChart({}, []);
    const job = objects.find(({ kind, metadata }) => kind === 'Job' && metadata.name === 'flotilla-check');
    expect(job.metadata.annotations['helm.sh/hook']).toContain('pre-rollback');
  });

  it('renders a namespace of digits as a string', async () => {
    expect(JSON.stringify(await renderChart({}, ['-n', '2024']))).not.toContain('"namespace":2024');
  });

  it('renders settings and address ranges that are null as empty ones', async () => {
    const objects = await renderChart({ settings: null, addressRanges: null });
    expect(objects.find(({ kind }) => kind === 'ConfigMap').data['initial-config']).toContain('addressRanges: []');
  });

  it.for([
    [{}, 'true', 'HTTPS'],
    [{ tls: null }, 'true', 'HTTPS'],
    [{ tls: false }, 'false', 'HTTP'],
    [{ settings: { tlsCa: '/var/lib/flotilla/ca.pem' } }, 'false', 'HTTP'],
  ] as const)('renders the values %j with TLS from the secret set to %s', async ([values, value, scheme]) => {
    const objects = await renderChart(values);
    const [container] = objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec.containers;
    expect(container.env).toContainEqual({ name: 'FLOTILLA_TLS_FROM_SECRET', value });
    for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe'])
      expect(container[probe].httpGet.scheme).toBe(scheme);
  });

  it('refuses another hostDirectory even if the nodes reject the token', async () => {
    const { server } = sharedKubernetes();
    await using api = await PodServer.start('10.244.77.1');
    api.status = 401;
    const pod = { kind: 'Pod', metadata: { name: 'hooks-0', labels: LABELS }, spec: POD_SPEC };
    await server.apply(pod);
    onTestFinished(() => server.delete(pod));
    await server.patch(pod, { status: { hostIP: api.ip, conditions: [{ type: 'Ready', status: 'True' }] } });
    await expect(runHook('check', { dataDirectory: '/other' })).rejects.toThrow('hostDirectory cannot change');
  });

  it("removes its own finalizers on uninstall, and keeps another installation's", async () => {
    const { server } = sharedKubernetes();
    const services = [RELEASE.controllerName, 'default.test/controller'].map((controller, at) => ({
      ...balancer('', { loadBalancerClass: undefined }),
      metadata: { name: `hooks-${at}`, finalizers: [`flotilla.dev/${resourceName('lb', controller)}`] },
    }));
    await server.apply(...services);
    onTestFinished(async () => {
      for (const service of services) await server.patch(service, { metadata: { finalizers: null } });
      await server.delete(...services);
    });
    await runHook('uninstall');
    const after = await Promise.all(services.map((service) => server.get(service)));
    expect(after.map(({ metadata }) => metadata.finalizers)).toEqual([undefined, services[1]!.metadata.finalizers]);
  });
});
