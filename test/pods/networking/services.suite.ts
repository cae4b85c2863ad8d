/** Services of type LoadBalancer in both address families, with pods and with node ports as their targets. */
import { expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import type { Json, PodCluster } from '../harness/cluster.ts';
import { WORKERS } from '../harness/layout.ts';
import { addressesOf, distinct, DUAL_STACK, firstReply, healthOf, hostOf, replies } from './fixture.ts';
import { repliesOfAllPods, service, sharedCluster, WAIT } from './fixture.ts';
import { SINGLE_PORTS } from './single-pod.ts';

const NODE_PORTS = { 'flotilla.dev/targets': 'node-ports' };
const FAMILIES = [
  { family: 0, name: 'ipv4', spec: { ipFamilies: ['IPv4'] } },
  { family: 1, name: 'ipv6', spec: { ipFamilies: ['IPv6'] } },
];

/** Prints the status of a GET request for each argument. */
const HTTP_CLIENT = `
for (const url of process.argv.slice(1)) console.log((await fetch(url, { signal: AbortSignal.timeout(10000) })).status);`;

/** Sends a datagram to port 53 of the argument, and prints the reply. */
const UDP_CLIENT = `
const socket = dgram.createSocket(net.isIPv6(process.argv[1]) ? 'udp6' : 'udp4');
socket.on('message', (reply) => { console.log(String(reply)); process.exit(); });
socket.connect(53, process.argv[1], () => socket.send('hello'));
setTimeout(() => process.exit(1), 3000);`;

const backendId = (host: string, port: number): string => `${host.replaceAll(/[.:]/g, '-')}-${port}`;

/** Waits until the checks of all backends of a Service pass, and returns the backends. */
function checkedBackends(cluster: PodCluster, name: string): Promise<Json[]> {
  const read = async (): Promise<Json[]> => {
    const backends = await healthOf(cluster, name);
    expect(distinct(backends.map(({ verdict }) => verdict))).toEqual(['up']);
    return backends;
  };
  return waitFor(`the health checks of ${name}`, read, WAIT);
}

it('serves a dual-stack Service in both families to outside clients and to the pods of each machine', async (context) => {
  const { cluster } = await sharedCluster(context);
  await cluster.apply(service('dual', DUAL_STACK));
  const addresses = await addressesOf(cluster, 'service/dual', 2);
  expect(addresses).toEqual([expect.stringMatching(/^10\.99\.0\.1\d\d$/), expect.stringMatching(/^fd99::1\w\w$/)]);
  const origins = addresses.map((address) => `http://${hostOf(address)}`);
  for (const origin of origins) await repliesOfAllPods(cluster, origin);
  const pods = (await cluster.kubectl('get', 'pods', '--selector=app=web', '--output=name')).split('\n');
  const statuses = pods.map((pod) => cluster.kubectl('exec', pod, '--', 'node', '-e', HTTP_CLIENT, ...origins));
  expect(await Promise.all(statuses)).toEqual(WORKERS.map(() => '200\n200'));
});

it.for([
  { name: 'udp-pods', annotations: {} },
  { name: 'udp-nodes', annotations: NODE_PORTS },
])(
  'forwards the datagrams of the dual-stack Service $name in both families',
  async ({ name, annotations }, context) => {
    const { cluster } = await sharedCluster(context);
    const ports = [{ port: 53, protocol: 'UDP', targetPort: SINGLE_PORTS.udp }];
    await cluster.apply(service(name, { ...DUAL_STACK, selector: { app: 'single' }, ports }, annotations));
    for (const address of await addressesOf(cluster, `service/${name}`, 2)) {
      const send = (): Promise<string> => cluster.run([process.execPath, '-e', UDP_CLIENT, address]);
      expect(await waitFor(`a datagram from ${address}`, send, WAIT)).toBe('HELLO');
    }
  },
);

it.for(FAMILIES)('reaches pods through the $name node ports of all machines', async (each, context) => {
  const { cluster } = await sharedCluster(context);
  const name = `nodes-${each.name}`;
  await cluster.apply(service(name, each.spec, NODE_PORTS));
  const [address = ''] = await addressesOf(cluster, `service/${name}`);
  const [{ nodePort }] = (await cluster.get(`service/${name}`)).spec.ports;
  const backends = await checkedBackends(cluster, name);
  expect(distinct(backends.map(({ backend }) => backend))).toEqual(
    WORKERS.map(({ addresses }) => backendId(addresses[each.family]!, nodePort)),
  );
  await repliesOfAllPods(cluster, `http://${hostOf(address)}`);
  const rules = await cluster.runOn('worker-1', ['nft', 'list', 'table', ['ip', 'ip6'][each.family]!, 'kube-proxy']);
  expect(rules).toContain(`tcp . ${nodePort} `);
});

it.for(FAMILIES)(
  'uses only the $name node port of the machine with the pod under the policy Local',
  async (each, context) => {
    const { cluster } = await sharedCluster(context);
    const name = `local-${each.name}`;
    const ports = [{ port: 80, targetPort: SINGLE_PORTS.http }];
    const spec = { ...each.spec, selector: { app: 'single' }, ports, externalTrafficPolicy: 'Local' };
    await cluster.apply(service(name, spec, NODE_PORTS));
    const [address = ''] = await addressesOf(cluster, `service/${name}`);
    const origin = `http://${hostOf(address)}`;
    const { machine } = await firstReply(cluster, origin);
    const [{ nodePort }] = (await cluster.get(`service/${name}`)).spec.ports;
    const host = WORKERS.find((worker) => worker.name === machine)!.addresses[each.family]!;
    // The status shows that kube-proxy responded on healthCheckNodePort.
    const observer = expect.objectContaining({ detail: 'status 200' });
    expect(await checkedBackends(cluster, name)).toMatchObject([
      { backend: backendId(host, nodePort), observers: expect.arrayContaining([observer]) },
    ]);
    expect(distinct((await replies(cluster, origin)).map((reply) => reply.machine))).toEqual([machine]);
  },
);
