/** Tests that a removed node stops serving and steering, however it learns of its removal, and that it stays out. */
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import type { StartSteering, SteeringView } from '@flotilla/shared';
import { expectIncidents, freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const host = '127.0.0.1';
const CONFIG = {
  settings: { drainPropagationMs: 0 },
  listeners: [{ name: 'web', protocol: 'http', port: 8080, routes: [{ match: {}, pool: 'api' }] }],
  pools: [{ name: 'api', backends: [] }],
  steering: {
    takeWithoutQuorum: true,
    addresses: [{ name: 'web', address: '10.0.0.100/24' }],
    bgp: { asn: 65010, neighbors: [{ address: '10.0.0.1', asn: 65000 }] },
    dns: { zones: [{ name: 'lb.example.com', records: [{ name: 'www', pool: 'api' }] }] },
  },
};

/** Starts n1. Its cluster has steering agents that only record their instructions. */
async function startCluster() {
  const agents = new Map<string, { view?: SteeringView; hasDns: boolean }>();
  const steering: StartSteering = () => {
    const agent: { view?: SteeringView; hasDns: boolean } = { hasDns: false };
    return {
      send(message) {
        if (message.type === 'view') agents.set(message.view.node, Object.assign(agent, { view: message.view }));
        if (message.type === 'dns') agent.hasDns = message.dns !== null;
      },
      close() {
        agents.delete(agent.view?.node ?? '');
        return Promise.resolve(false);
      },
    };
  };
  const cluster = new TestCluster({ bindAddress: '0.0.0.0' }, { steering });
  onTestFinished(() => cluster.close());
  const [first] = (await cluster.start(1)) as [TestNode];
  await first.whenReady();
  const whenServing = (node: TestNode, wanted: boolean) =>
    waitFor(`listeners, addresses, BGP and DNS to be ${wanted ? 'on' : 'off'}`, () => {
      const { view, hasDns } = agents.get(node.settings.nodeId) ?? {};
      const { snapshot } = node.thread;
      if (!view || !snapshot) return false;
      const parts = [snapshot.listeners.length > 0, view.addresses.length > 0, view.bgp !== null, hasDns];
      return parts.every((isOn) => isOn === wanted);
    });
  return { cluster, first, whenServing };
}

/** Repeats a request until it succeeds, because a busy machine can cause an election. */
const must = (node: TestNode, method: string, path: string, body?: object) =>
  waitFor(`${method} ${path}`, async () => {
    const response = await node.request(path, { method, body });
    if (response.status >= 300) throw new Error(response.text);
    return response;
  });

/** Returns Raft settings with which peers reach a node through a relay, and a function that cuts the relay. */
async function startRelay() {
  const [port, relayPort] = (await freePorts(2)) as [number, number];
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    pipeline(socket, connect(port, host), socket, () => socket.destroy());
  });
  await once(server.listen(relayPort, host), 'listening');
  const cut = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(cut);
  return { settings: { raftListen: { host, port }, raftAdvertise: { host, port: relayPort } }, cut };
}

it.each(['running', 'down', 'cut off', 'fenced'])('keeps a node out that was removed while %s', async (how) => {
  const { cluster, first, whenServing } = await startCluster();
  await must(first, 'PUT', '/v1/config', CONFIG);
  const relay = await startRelay();
  await cluster.join('n2', first);
  let node = await cluster.join('n3', first, relay.settings);
  await whenServing(node, true);
  await waitFor('three voters', async () => {
    const { body } = await first.request('/v1/members');
    return body.items.filter(({ voter }: { voter: boolean }) => voter).length === 3;
  });

  if (how === 'fenced') {
    expectIncidents('divergence', 'quarantine');
    // The node cannot heal while it cannot record its successor.
    mkdirSync(join(node.settings.dataDir, 'successor.json.new'));
    node.handle?.diverge();
    await waitFor('healing to fail', async () => (await node.request('/ready')).text.includes('its disk failed'));
  }
  const isDown = how === 'down' || how === 'fenced';
  if (isDown) await node.stop();
  if (how === 'cut off') relay.cut();
  await must(first, 'DELETE', '/v1/members/n3');
  if (isDown) node = await cluster.restart(node);
  await whenServing(node, false);

  // As after a rotation, no member completes a handshake with the node, so none can confirm the removal again.
  node = await cluster.restart(node, { clusterSecret: 'no longer accepted' });
  await whenServing(node, false);
  expect((await node.request('/ready')).body.reasons).toEqual([expect.stringContaining('removed from the cluster')]);
  const requests = [node.request('/v1/members/n2/drain', { method: 'DELETE' })];
  // These requests wait for a leader before they fail, so only one case sends them.
  if (how === 'down')
    requests.push(
      node.request('/v1/config'),
      node.request('/v1/leader/transfer', { method: 'POST', body: { to: 'n1' } }),
    );
  for (const { text } of await Promise.all(requests))
    expect(text).toContain(how === 'fenced' ? 'QUARANTINED' : 'n3 was removed');
});

it('refuses a removed node with an empty disk until the rotation has ended', async () => {
  const { cluster, first } = await startCluster();
  const second = await cluster.join('n2', first);
  await second.whenReady();
  await must(first, 'DELETE', '/v1/members/n2');
  await second.stop();
  rmSync(second.settings.dataDir, { recursive: true });
  await must(first, 'POST', '/v1/rotation', { kind: 'secret', external: true });

  const wiped = await cluster.restart(second);
  await waitFor('the refusal', () => wiped.logLines.some((line) => line.includes('Machines can join afterwards')));
  expect((await must(first, 'GET', '/v1/members')).body.items).toHaveLength(1);
  await must(first, 'DELETE', '/v1/rotation');
  await wiped.whenReady();
});
