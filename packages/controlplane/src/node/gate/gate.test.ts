/** Tests when the gate raises a cluster and when it refuses one, on the real state machine. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { FEATURE_LEVEL, FLOOR, RELEASED_LEVELS, upgradeHoldLease } from '@flotilla/shared';
import { describe, expect, it, onTestFinished } from 'vitest';
import { clusterLevel } from '../../state-machine/index.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import { heldAt } from '../../state/held-version.ts';
import { planRaise } from './raise.ts';
import { refuseEnteredCluster, refuseOldCluster } from './refusal.ts';

const IDS = ['n1', 'n2', 'n3'];
const OLD_RELEASES = RELEASED_LEVELS.filter(({ level }) => level < FLOOR.level);
const OLD = OLD_RELEASES.at(-1)!;
const NEW = { version: '1.0.0', featureLevel: FEATURE_LEVEL };

const replicaOf = (id: string): string => `${id}#1`;

const must = (log: TestLog, command: Parameters<TestLog['run']>[0]): void =>
  expect(log.run(command), command.type).toMatchObject({ ok: true });

function announce(log: TestLog, id: string, release = NEW): void {
  must(log, { type: 'member.announce', id, replica: replicaOf(id), raft: 'r', api: 'a', ...release });
}

/** Lets n1 lead while `others` are running, and returns the resulting level. */
function lead(log: TestLog, others: readonly string[], hasExternalLog = false): number {
  const conf = { voters: IDS.map(replicaOf), votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  const store = hasExternalLog ? { store: { name: 'etcd' } as never } : {};
  const plan = planRaise(log.state, { self: replicaOf('n1'), linked: others.map(replicaOf), conf, ...store });
  for (const command of plan?.commands ?? []) must(log, command);
  return clusterLevel(log.state);
}

function oldCluster(level: number, ids = IDS): TestLog {
  const log = new TestLog(level);
  log.join(...ids);
  return log;
}

describe('the raise', () => {
  it.each(OLD_RELEASES)('waits for a running majority, and counts an absent member of $version as down', (release) => {
    const log = oldCluster(release.level);
    announce(log, 'n1');
    expect(lead(log, ['n2', 'n3'])).toBe(release.level);
    announce(log, 'n2');
    expect(lead(log, ['n3']), 'the quorum depends on an old member').toBe(release.level);
    expect(lead(log, ['n2'])).toBe(FEATURE_LEVEL);
    expect(log.state.members.get('n3')).toMatchObject({ alive: false, version: '0.1.0' });
    const returned = { id: 'n3', replica: replicaOf('n3'), raft: 'r', api: 'a', version: release.version };
    expect(log.run({ type: 'member.announce', ...returned, featureLevel: release.level }).ok).toBe(false);
  });

  it('needs only the running nodes if the log is in a database', () => {
    const log = oldCluster(OLD.level);
    announce(log, 'n1');
    expect([lead(log, ['n2'], true), lead(log, [], true)]).toEqual([OLD.level, FEATURE_LEVEL]);
  });

  it('gives a new cluster the defaults of a new cluster although a founder is missing', () => {
    const log = new TestLog();
    for (const id of ['n1', 'n2']) announce(log, id);
    lead(log, ['n2']);
    expect(log.state.features.get('cluster')).toEqual({ level: FEATURE_LEVEL, index: log.state.meta.index });
  });

  it('stops at the floor if one member holds the upgrade', () => {
    const log = oldCluster(OLD.level);
    announce(log, 'n1');
    announce(log, 'n2', heldAt(NEW, FLOOR.level));
    expect(lead(log, ['n2'])).toBe(FLOOR.level);
  });
});

describe('a running peer', () => {
  const settings = { nodeId: 'n1', holdUpgrade: null };

  /** Adds n2 with the previous release, whose API has no TLS. Without a level, it demands a token. */
  async function addPeer(log: TestLog, featureLevel: number | null, ready = {}) {
    const tokens: string[] = [];
    const bodies: Record<string, object> = {
      '/ready?load=true': ready,
      '/openapi.json': { info: { version: FLOOR.version } },
      '/v1/upgrade?consistency=local':
        featureLevel === null ? { error: { code: 'UNAUTHENTICATED' } } : { featureLevel },
    };
    const server = createServer(({ url = '', headers }, response) => {
      if (headers.authorization !== undefined) tokens.push(headers.authorization);
      response.end(JSON.stringify(bodies[url]));
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server[Symbol.asyncDispose]());
    const api = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const release = { version: FLOOR.version, featureLevel: FLOOR.level };
    must(log, { type: 'member.announce', id: 'n2', replica: replicaOf('n2'), raft: 'r', api, ...release });
    return { state: log.state, tokens };
  }

  it('is refused if it runs the previous release below the floor, and gets no token without TLS', async () => {
    const { state, tokens } = await addPeer(oldCluster(OLD.level, ['n1']), OLD.level);
    const authority = { trustedPem: '', certPem: '', keyPem: '', adminToken: 'secret' };
    for (const tls of [null, { ca: [] }])
      await expect(refuseOldCluster(state, { ...settings, authority }, tls)).rejects.toThrow(
        /is not finished: .* flotilla upgrade finish$/,
      );
    expect(tokens).toEqual([]);
  });

  it('tells a refused node with an empty disk to have itself removed', async () => {
    const { state } = await addPeer(oldCluster(OLD.level, ['n1']), OLD.level);
    await expect(refuseEnteredCluster(state, settings, null)).rejects.toMatchObject({
      code: 'CONF_INVALID',
      message: expect.stringMatching(/flotilla members remove n1$/),
    });
  });

  it.each([
    ['has reached the floor meanwhile', () => addPeer(oldCluster(OLD.level, ['n1']), FLOOR.level)],
    ['does not reveal its level', () => addPeer(oldCluster(OLD.level, ['n1']), null)],
    ['runs this version', () => addPeer(oldCluster(OLD.level, ['n1']), OLD.level, { featureLevel: OLD.level })],
    ['founds a new cluster', () => addPeer(new TestLog(), 1)],
    ['lags behind a node that is at the floor', () => addPeer(oldCluster(FLOOR.level, ['n1']), OLD.level)],
  ])('is accepted if it %s', async (_title, prepare) => {
    const { state } = await prepare();
    await expect(refuseOldCluster(state, settings, null)).resolves.toBeUndefined();
  });
});

describe('a hold at an old release', () => {
  const check = (log: TestLog, holdUpgrade: string | null = null) =>
    refuseOldCluster(log.state, { nodeId: 'n1', holdUpgrade }, null);

  it('refuses the setting only while the cluster could still return to that release', async () => {
    const log = oldCluster(OLD.level, ['n1']);
    await expect(check(log, OLD.version)).rejects.toThrow('Remove the setting');
    for (const version of [null, OLD_RELEASES.at(-2)!.version, FLOOR.version]) await check(log, version);
  });

  it('refuses a lease and a holding member, but not the lease in a restored backup', async () => {
    const leased = oldCluster(OLD.level, ['n1']);
    must(leased, { type: 'lease.take', session: 's', ...upgradeHoldLease(OLD.level) });
    await expect(check(leased)).rejects.toThrow('flotilla upgrade finish');
    must(leased, { type: 'member.remove', id: 'n1' });
    await check(leased);
    const holding = oldCluster(OLD.level, ['n1']);
    announce(holding, 'n1', heldAt({ version: FLOOR.version, featureLevel: FLOOR.level }, OLD.level));
    await expect(check(holding)).rejects.toThrow('flotilla upgrade finish');
  });
});
