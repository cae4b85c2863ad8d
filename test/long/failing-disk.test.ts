/**
 * Story: the disk of a real node fails (libfiu). The node ends with exit code 74 and says why; the others go on; it comes back
 * with all that was acknowledged. Or it is full to the last byte (a small file system): then the node carries traffic with what it
 * knows, and takes part again when there is space. Who has little space does not lead.
 */
import { FatalError, waitFor } from '@flotilla/shared/testing';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { ClusterNode } from '../harness/cluster.ts';
import { FaultCluster } from '../harness/fault-cluster.ts';
import { MachineFaults } from '../harness/machine-faults.ts';

const ERRNO = { EIO: 5, ENOSPC: 28 } as const;
const SYNC = 'posix/io/sync/fdatasync';
const IO_ERROR = { code: 74, signal: null };
const RECOVERY_MS = 60_000;

let faulty: FaultCluster;
const machine = MachineFaults.look();
for (const line of machine.missing) console.log(`left out: ${line}`);

beforeAll(async () => {
  faulty = await FaultCluster.start();
});
afterEach(() => faulty.heal());
afterAll(() => faulty?.[Symbol.asyncDispose]());

let weight = 100;

/** Writes through a node until it is acknowledged; answers what was written. */
async function write(node: ClusterNode): Promise<number> {
  const wanted = (weight += 1);
  await waitFor(
    'an acknowledged write',
    async () => {
      const body = { weight: wanted };
      return (await node.call('PATCH', '/v1/pools/api/backends/b1', { body, timeoutMs: 5_000 })).status === 200;
    },
    { timeoutMs: RECOVERY_MS, everyMs: 50 },
  );
  return wanted;
}

async function comesBack(node: ClusterNode, written: number): Promise<void> {
  node.process.start();
  await node.waitReady(RECOVERY_MS);
  const { body } = await node.call('GET', '/v1/pools/api/backends/b1');
  expect(body.weight).toBe(written);
  await faulty.cluster.converge(RECOVERY_MS);
}

/** The same process, on its own. */
async function returns(node: ClusterNode, written: number): Promise<void> {
  await node.waitReady(RECOVERY_MS);
  await waitFor('what was written meanwhile', async () => {
    const { status, body } = await node.call('GET', '/v1/pools/api/backends/b1');
    return status === 200 && body.weight === written;
  });
  await faulty.cluster.converge(RECOVERY_MS);
}

/** Requests through this node are answered. */
async function carries(node: ClusterNode): Promise<void> {
  for (let request = 0; request < 20; request += 1)
    expect((await fetch(`http://127.0.0.1:${node.webPort}/`)).status).toBe(200);
}

const others = (node: ClusterNode): ClusterNode[] => faulty.cluster.nodes.filter((other) => other !== node);

describe.skipIf(!machine.hasFailingDisks)('a disk that fails', () => {
  it('the leader ends with 74 and says why, nothing acknowledged is lost', async () => {
    const leader = await faulty.cluster.leader();
    await write(leader);
    faulty.machine.failDisk(leader.id, leader.process.pid, SYNC, ERRNO.EIO);
    const [other] = others(leader);
    const written = await write(other!);
    expect(await leader.process.waitForEnd()).toEqual(IO_ERROR);
    expect(leader.process.output).toMatch(/cannot write the store|disk/i);
    await comesBack(leader, written);
  });

  it('for want of space ends nothing: the node carries traffic, and takes part again when it can write', async () => {
    const leader = await faulty.cluster.leader();
    await write(leader);
    faulty.machine.failDisk(leader.id, leader.process.pid, SYNC, ERRNO.ENOSPC);
    const [other] = others(leader);
    const written = await write(other!);
    await leader.process.waitForOutput('the disk is full');
    await carries(leader);
    faulty.machine.mendDisk(leader.id, leader.process.pid, SYNC);
    await returns(leader, written);
  });

  it('a follower ends alone: the leader stays', async () => {
    const [follower] = await faulty.cluster.followers();
    const leader = await faulty.cluster.leader();
    faulty.machine.failDisk(follower!.id, follower!.process.pid, SYNC, ERRNO.EIO);
    const written = await write(leader);
    expect(await follower!.process.waitForEnd()).toEqual(IO_ERROR);
    expect((await leader.status()).role).toBe('leader');
    await comesBack(follower!, written);
  });

  it('a signal while its node still serves the last requests ends it at once, with 74 as well', async () => {
    const [follower] = await faulty.cluster.followers();
    const { process, webPort } = follower!;
    const broken = fetch(`http://127.0.0.1:${webPort}/slow?ms=60000`).catch(() => null);
    const connections = async () => (await follower!.call('GET', '/v1/status')).body.proxyThreads[0].connections;
    await waitFor('the request to be under way', async () => (await connections()) > 0);
    const told = (): number => process.output.split('cannot write the store').length;
    const before = told();
    faulty.machine.failDisk(follower!.id, process.pid, SYNC, ERRNO.EIO);
    const written = await write(await faulty.cluster.leader());
    await waitFor('the fault to be told', () => told() > before);
    expect(await process.end('SIGTERM')).toEqual(IO_ERROR);
    expect(await broken).toBeNull();
    await comesBack(follower!, written);
  });
});

describe.skipIf(!machine.hasSmallDisks)('a disk of a few hundred MB', () => {
  it('that is nearly full is foreseen: another node takes the lead, and no write is refused', async () => {
    const leader = await faulty.cluster.leader();
    await faulty.machine.fillDisk(faulty.dataOf(leader));
    const next = await waitFor('another leader', async () => {
      const answer = await leader.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: (weight += 1) } });
      if (answer.status !== 200) throw new FatalError(`a write was refused: ${JSON.stringify(answer.body)}`);
      const now = await faulty.cluster.leader();
      return now === leader ? null : now;
    });
    // On a busy machine, an election can come before the node has looked at its disk, and a transfer can run out of time.
    await waitFor('the warning', async () =>
      String((await leader.call('GET', '/v1/status')).body.warnings).includes('the disk is nearly full'),
    );
    const asked = (to: string) =>
      waitFor(`a decision on ${to} as the leader`, async () => {
        const answer = await next.call('POST', '/v1/leader/transfer', { body: { to } });
        return answer.status < 500 ? answer : null;
      });
    expect((await asked(leader.id)).body.error?.code).toBe('CONFLICT');
    const [third] = others(leader).filter((node) => node !== next);
    expect((await asked(third!.id)).body).toMatchObject({ id: third!.id });
    faulty.machine.freeDisk(faulty.dataOf(leader));
    await leader.process.waitForOutput('the disk has enough free space again');
    await faulty.cluster.converge(RECOVERY_MS);
  });

  it('that is full to the last byte ends nothing: traffic goes on, and with room the node takes part again', async () => {
    const leader = await faulty.cluster.leader();
    const [follower] = await faulty.cluster.followers();
    const told = (): number => follower!.process.output.split('traffic continues with the last configuration').length;
    const before = told();
    // It would hand over as a leader, in time; as a follower it must take what the others commit.
    await faulty.machine.fillDisk(faulty.dataOf(follower!), 0);
    let written = 0;
    while (told() === before) written = await write(leader);
    written = await write(leader);
    await carries(follower!);
    // As soon as it has heard that others serve better.
    await waitFor('the node to send clients elsewhere', async () => {
      const { status, body } = await follower!.call('GET', '/ready');
      return status === 503 && (body.reasons as string[]).some((text) => text.startsWith('the disk is full'));
    });
    const refused = await follower!.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 1 } });
    expect([refused.status, refused.body.error.code]).toEqual([503, 'DISK_FULL']);
    expect((await follower!.call('GET', '/metrics')).body).toMatch(/^flotilla_disk_free_bytes \d+$/m);
    faulty.machine.freeDisk(faulty.dataOf(follower!));
    await returns(follower!, written);
    expect(follower!.process.isRunning).toBe(true);
  });
});
