/**
 * Tests two load balancers and a witness. Either balancer keeps a quorum with the witness, and a lone node follows
 * `takeWithoutQuorum`.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { canMakeNetworks } from '../harness/lan.ts';
import { SteeredCluster } from '../harness/steered-cluster.ts';

const WEB = '10.77.0.100';
const BALANCERS = ['n1', 'n2'];

const isPossible = canMakeNetworks();
if (!isPossible) console.log('skipping the witness tests: they require root and nftables');

describe.skipIf(!isPossible)('two balancers and a witness', () => {
  let cluster: SteeredCluster;
  beforeAll(async () => {
    cluster = new SteeredCluster([WEB], (name) => (name === 'n3' ? { FLOTILLA_WITNESS: '1' } : {}));
    for (const node of cluster.nodes.values()) node.start();
    await cluster.configure({ addresses: [{ name: 'web', address: `${WEB}/24` }], takeWithoutQuorum: true });
    await cluster.holder(WEB);
  });
  afterAll(() => cluster?.remove());

  async function expectWitnessNotReadyAndWithoutAddress(): Promise<void> {
    const isKnown = async () => {
      const { body } = await cluster.client.call('GET', cluster.api('n1', '/v1/members'));
      const { items } = body as { items: { id: string; witness: boolean; ready: boolean }[] };
      return items.every(({ id, witness, ready }) => witness === (id === 'n3') && ready === (id !== 'n3'));
    };
    await waitFor('the member list to show the witness', isKnown);
    expect((await cluster.client.call('GET', cluster.api('n3', '/ready'))).status).toBe(503);
    const metrics = async (name: string) => (await cluster.client.call('GET', cluster.api(name, '/metrics'))).body;
    expect(await metrics('n1')).toMatch(/^flotilla_node_ready 1$/m);
    expect(await metrics('n3')).not.toMatch(/^flotilla_node_ready /m);
    expect(cluster.watch.holders(WEB)).not.toContain('n3');
  }

  async function failOverWithAndWithoutQuorum(): Promise<void> {
    const first = await cluster.holder(WEB);
    const second = BALANCERS.find((name) => name !== first) ?? '';
    const isOnSecond = () => cluster.watch.holders(WEB).join() === second;
    await cluster.node(first).end('SIGKILL');
    await waitFor(`${WEB} on ${second}`, isOnSecond);
    await cluster.node('n3').end('SIGKILL');
    // A holder would keep the address. After a restart, the node has to check that no other machine has it.
    await cluster.node(second).end('SIGKILL');
    await waitFor('the address to be removed', () => cluster.watch.holders(WEB).length === 0);
    cluster.node(second).start();
    await waitFor(`${WEB} on ${second}`, isOnSecond);
    cluster.node(first).start();
    cluster.node('n3').start();
    await waitFor('a lease again', async () => {
      const { status, body } = await cluster.client.call('GET', cluster.api(second, '/v1/steering'));
      return status === 200 && (body as { addresses: { holders: string[] }[] }).addresses[0]?.holders.length === 1;
    });
    expect(cluster.watch.overlaps, cluster.watch.events.join('\n')).toEqual([]);
  }

  it('fails over with the witness, which gets no address, and takes a free address without a quorum', async () => {
    await expectWitnessNotReadyAndWithoutAddress();
    await failOverWithAndWithoutQuorum();
  });
});
