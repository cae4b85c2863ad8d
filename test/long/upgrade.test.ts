/**
 * Upgrades a cluster from each released version, node by node, under traffic and writes. All stored state must survive,
 * on every node and in a restored backup.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VERSION } from '@flotilla/node';
import { FatalError, freePorts, rounds, waitFor } from '@flotilla/shared/testing';
import { apiOf } from '../harness/api.ts';
import type { ApiCall } from '../harness/api.ts';
import { Cluster, targetsOf } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { Level5State, secureTargetsOf } from '../harness/level-5-state.ts';
import { Level6State } from '../harness/level-6-state.ts';
import { Level7State } from '../harness/level-7-state.ts';
import { flotilla, FlotillaProcess, REPOSITORY } from '../harness/process.ts';
import { hasRelease, installCode, CURRENT_FEATURE_LEVEL, releasedCode, RELEASES } from '../harness/released-code.ts';
import { balance, PROPAGATION_MS, stopDrained, returnToService } from '../harness/rolling.ts';
import type { SessionClients } from '../harness/sessions.ts';
import { readStoredState, populateState, storedDocument } from '../harness/stored-state.ts';
import type { StoredState } from '../harness/stored-state.ts';
import { SPARSE_PAUSE_MS, Traffic } from '../harness/traffic.ts';
import { Writer } from '../harness/writer.ts';

const TIMEOUT_MS = 300_000;
/** The history and the audit log keep 1,000 rows. At this rate, rows of the release remain until the test times out. */
const WRITER_PAUSE_MS = rounds(1_000, 400);
const SNAPSHOT_EVERY_COUNT = rounds(100, 300);
const CURRENT_VERSION = withoutCommit(VERSION);

const CASES = [
  {
    version: '0.1.0',
    // This version saves a snapshot only after 20,000 entries or 64 MiB. The bytes take much less CPU time.
    log: { writesCount: rounds(1_100, 20_500), ballastBytes: rounds(65 * 2 ** 20, 0) },
    chartsError: 'its version has no charts',
    level: 3,
  },
  { version: '0.2.0', log: { writesCount: 500, ballastBytes: 0 }, chartsError: null, level: 4 },
  { version: '0.3.0', log: { writesCount: SNAPSHOT_EVERY_COUNT, ballastBytes: 0 }, chartsError: null, level: 5 },
  { version: '0.4.0', log: { writesCount: SNAPSHOT_EVERY_COUNT, ballastBytes: 0 }, chartsError: null, level: 6 },
  { version: '0.5.0', log: { writesCount: SNAPSHOT_EVERY_COUNT, ballastBytes: 0 }, chartsError: null, level: 7 },
] as const;

describe.skipIf(!Object.values(RELEASES).every(({ commit }) => hasRelease(commit))).each(CASES)(
  'upgrade from $version',
  (from) => {
    const scratch = mkdtempSync(join(tmpdir(), 'flotilla-upgrade-'));
    const backup = join(scratch, 'backup.json');
    /** The checkout that n1 runs from. Its code is replaced while the node is running. */
    const clone = join(scratch, 'clone');
    let cluster: Cluster;
    let users: SessionClients;
    let stored: StoredState;
    let level5: Level5State | undefined;
    let level6: Level6State | undefined;
    const level7 = from.level >= 7 ? new Level7State() : undefined;

    beforeAll(async () => {
      const released = await releasedCode(RELEASES[from.version].commit);
      await installCode(released, clone);
      const [deadPort = 0] = await freePorts(1);
      if (from.level >= 5) level5 = await Level5State.start();
      if (from.level >= 6) level6 = new Level6State();
      cluster = await Cluster.prepare({
        document: (backends) => storedDocument(backends, deadPort),
        settings: { ...level5?.settings },
        env: { FLOTILLA_SNAPSHOT_EVERY: String(SNAPSHOT_EVERY_COUNT) },
        envOf: (id, directory) =>
          level6?.envOf(id, directory) ?? { FLOTILLA_KEY: Buffer.alloc(32, 7).toString('base64') },
      });
      await Promise.all(cluster.backends.map((backend) => backend.start()));
      for (const { id, process } of cluster.nodes) {
        process.code = id === 'n1' ? clone : released;
        process.start();
      }
      await Promise.all(cluster.nodes.map((node) => node.waitReady()));
      await level5?.populate(cluster);
      await level7?.populate(cluster);
      await level6?.populate(cluster, released);
      users = await populateState(cluster, from.log);
      const { api, call } = cluster.node('n1');
      stored = await readStoredState(call);
      const saved = await flotilla(['backup', backup, '--secrets', '--server', api], { code: released });
      if (saved.code !== 0) throw new Error(saved.stderr);
    }, TIMEOUT_MS);

    afterAll(async () => {
      users?.close();
      await cluster?.[Symbol.asyncDispose]();
      await level5?.close();
      level6?.close();
      rmSync(scratch, { recursive: true, force: true });
    });

    it(
      'upgrades node by node without failed requests, divergence or lost state',
      async () => {
        const [n1, n2, n3] = ['n1', 'n2', 'n3'].map((id) => cluster.node(id)) as [
          ClusterNode,
          ClusterNode,
          ClusterNode,
        ];
        const stop = new AbortController();
        const targets = (from.level >= 5 ? secureTargetsOf : targetsOf)(cluster.nodes);
        const traffic = new Traffic({ targets, pauseMs: SPARSE_PAUSE_MS });
        const expectServed = async (round: number): Promise<void> => {
          await users.round(round);
          for (const level of [level5, level6, level7])
            if (level !== undefined) await Promise.all(cluster.nodes.map((node) => level.expectServed(node)));
        };
        traffic.withdraw(n3.id);
        traffic.start();
        const writer = new Writer(cluster.nodes, 'b1', WRITER_PAUSE_MS).start();

        // The old version decides whether a node may stop, and the check must not start a drain.
        const mayStop = (timeout: string) => flotilla(['may-stop', 'n2', '--timeout', timeout, '--server', n1.api]);
        expect(await mayStop('0s')).toMatchObject({ code: 1, stdout: expect.stringContaining('not in service: n3') });

        // n3 was drained under the old version and must still be drained after its upgrade.
        await n3.process.end();
        n3.process.code = REPOSITORY;
        n3.process.start();
        await waitFor('n3 to follow', async () => (await n3.call('GET', '/v1/config')).status === 200, {
          timeoutMs: TIMEOUT_MS,
        });
        await Promise.all(cluster.nodes.map(({ call }) => expectStored(call, stored)));
        await returnToService(cluster, n3, traffic);
        // A node that does not respond within a second or two is reported with another error.
        const chartErrors = async (): Promise<unknown[]> =>
          (await n3.call('GET', '/v1/series')).body.nodes.map(({ error }: { error: string | null }) => error);
        await expect
          .poll(chartErrors, { timeout: 30_000, interval: 250 })
          .toEqual([from.chartsError, from.chartsError, null]);
        await expectAgreement(cluster, [n3, n1]);
        await expectServed(1);

        expect(await mayStop('30s')).toMatchObject({ code: 0, stdout: expect.stringContaining('service continues') });
        expect((await n1.call('GET', '/v1/members/n2/drain')).status).toBe(404);
        await stopDrained(n2, traffic);
        n2.process.code = REPOSITORY;
        n2.process.start();
        await returnToService(cluster, n2, traffic);
        await expectAgreement(cluster, [n1, n2]);
        await expectServed(2);
        expect(await versions(n1)).toEqual([from.version, CURRENT_VERSION, CURRENT_VERSION]);

        // Upgrade n1 in place as documented: install the new code, then run rolling-restart. The PID does not change.
        const { pid } = n1.process;
        const balancer = balance(cluster.nodes, traffic, stop.signal);
        await installCode(REPOSITORY, clone);
        const command = ['rolling-restart', '--nodes', 'n1', '--propagation', `${PROPAGATION_MS}`, '--server', n2.api];
        const result = await flotilla(command);
        expect(result.code, result.stderr + result.stdout).toBe(0);
        expect(n1.process.pid).toBe(pid);
        await cluster.waitAllListedReady();
        // Before 0.3.0, the main thread cannot close the descriptors of a crashed proxy thread, so native I/O would leak them.
        const io = async ({ call }: ClusterNode) => (await call('GET', '/v1/status')).body.proxyThreads[0].io;
        expect(await io(n1)).toBe(from.level >= 5 ? await io(n2) : 'node');
        const raised = `feature level ${CURRENT_FEATURE_LEVEL}`;
        await waitFor(raised, async () => (await summaries(n1)).includes(raised), { everyMs: 400 });
        await expectAgreement(cluster, [n1]);
        await expectServed(3);

        const { acknowledged, possible } = await writer.stop();
        stop.abort();
        await balancer;
        expect(await traffic.stop()).toMatchObject({ failed: 0, wrong: 0, excused: 0, errors: [] });
        expect([users.violations, users.failedCount]).toEqual([[], 0]);
        expect(acknowledged.length).toBeGreaterThan(0);
        expect([...possible]).toContain((await n1.call('GET', '/v1/pools/api/backends/b1')).body.weight);
        await Promise.all(cluster.nodes.map(({ call }) => expectStored(call, { ...stored, drains: [] })));
        for (const { id, call } of cluster.nodes)
          expect((await call('GET', '/metrics')).body, id).toContain('flotilla_members_fenced 0\n');
        await level7?.expectVersionAccepted(n1);
        await level6?.expectFinishable(cluster);
        await level5?.expectPluginClosed(n3);
        // The other test needs only the backup.
        await Promise.all(cluster.nodes.map(({ process }) => process.end('SIGKILL')));
      },
      TIMEOUT_MS,
    );

    it(
      'restores a backup of the release with the current version',
      async () => {
        const data = join(scratch, 'restored');
        const restored = await flotilla(['restore', backup, '--data', data]);
        expect(restored.code, restored.stderr).toBe(0);
        const [api, raft, web = 0] = await freePorts(3);
        const addresses = ['--api-listen', `127.0.0.1:${api}`, '--raft-listen', `127.0.0.1:${raft}`];
        const flags = [
          '--node-id',
          'r1',
          '--data-dir',
          data,
          '--port-offset',
          String(web - 8080),
          '--stop-on-stdin-close',
        ];
        const node = new FlotillaProcess(['node', ...flags, ...addresses, '--bind-address', '127.0.0.1']);
        node.start();
        try {
          const call = apiOf(`http://127.0.0.1:${api}`);
          await waitFor('a leader', async () => (await call('GET', '/v1/leader')).status === 200);
          await expectStored(call, { ...stored, drains: [] });
        } finally {
          await node.end();
        }
      },
      TIMEOUT_MS,
    );
  },
);

const versions = async ({ call }: ClusterNode): Promise<string[]> =>
  (await call('GET', '/v1/members')).body.items.map(({ version }: { version: string }) => withoutCommit(version));

function withoutCommit(version: string): string {
  return version.replace(/\+.*/, '');
}

const summaries = async ({ call }: ClusterNode): Promise<string[]> =>
  (await call('GET', '/v1/audit?limit=1000')).body.items.map(({ summary }: { summary: string }) => summary);

/** Expects the earlier state to be intact. Old history and audit rows may have expired, and new fields are allowed. */
async function expectStored(call: ApiCall, before: StoredState): Promise<void> {
  const now = await readStoredState(call, before);
  const [history, audit] = [before.history.slice(0, now.history.length), before.audit.slice(0, now.audit.length)];
  expect(now).toMatchObject({ ...before, history, audit });
  expect(Math.min(history.length, audit.length)).toBeGreaterThan(0);
}

/** Makes each of `leaders` the leader in turn, writes through every node, and checks that the digests match. */
async function expectAgreement(cluster: Cluster, leaders: readonly ClusterNode[]): Promise<void> {
  for (const leader of leaders) {
    const isLeader = async (): Promise<boolean> => {
      if ((await leader.status()).role === 'leader') return true;
      await leader.call('POST', '/v1/leader/transfer', { body: { to: leader.id } });
      return false;
    };
    await waitFor(`${leader.id} to lead`, isLeader, { everyMs: 100 });
    await cluster.leader();
    for (const [at, { id, call }] of cluster.nodes.entries()) {
      const { status, body } = await call('PATCH', '/v1/pools/next/backends/x1', {
        body: { tags: { [leader.id]: `${at}` } },
      });
      expect(status, `${id}: ${JSON.stringify(body)}`).toBe(200);
    }
    await sameDigests(cluster);
  }
}

/** Waits until all nodes report the same digest for an index that has not been applied yet at the time of the call. */
async function sameDigests({ nodes }: Cluster): Promise<void> {
  const since = Math.max(
    ...(await Promise.all(nodes.map((node) => node.status()))).map((status) => status.appliedIndex),
  );
  const recentDigests = async ({ call }: ClusterNode): Promise<Map<number, string>> => {
    const { recent } = (await call('GET', '/v1/digest?consistency=local')).body as { recent: Digest[] };
    return new Map(recent.map(({ index, digest }) => [index, digest]));
  };
  const haveCommonIndex = async (): Promise<boolean> => {
    const [first = new Map<number, string>(), ...others] = await Promise.all(nodes.map(recentDigests));
    const common = [...first.keys()].filter((index) => others.every((other) => other.has(index)));
    const different = common.find((index) => others.some((other) => other.get(index) !== first.get(index)));
    if (different !== undefined) throw new FatalError(`digests differ at index ${different}`);
    return common.some((index) => index > since);
  };
  await waitFor('digests of one index', haveCommonIndex, { everyMs: 400 });
}

interface Digest {
  readonly index: number;
  readonly digest: string;
}
