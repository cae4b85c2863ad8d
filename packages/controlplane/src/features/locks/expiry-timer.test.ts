/** Tests that leases expire without the help of a leader if the log is in a database. */
import type { RaftStatus } from '@flotilla/raft';
import { TestCluster } from '@flotilla/raft/testing';
import { createLogger } from '@flotilla/shared/runtime';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterHost } from '../../host/cluster-host.ts';
import { FEATURE_LEVEL } from '../../limits.ts';
import { ClusterStateMachine } from '../../state-machine/index.ts';
import { LeaseExpiryTimer } from './expiry-timer.ts';

/** Like a follower of a database, this node can commit without leading. */
class StoreFollower extends ClusterHost {
  override status(): RaftStatus {
    const store = { name: 'etcd', fault: null, warning: null, hasOldSecret: false };
    return { ...super.status(), role: 'follower', store };
  }
}

it('commits the expiry of a lease on a follower of a database', async () => {
  const cluster = await TestCluster.start({ names: ['n1'], machine: () => new ClusterStateMachine() });
  onTestFinished(() => cluster.close());
  const { name, node, machine } = await cluster.leader();
  const host = new StoreFollower(node, machine, name);
  const facts = { raft: 'n1:7500', api: 'n1:7400', version: '', featureLevel: FEATURE_LEVEL };
  await host.proposeOwn({ type: 'member.announce', id: name, replica: `${name}#1`, ...facts });
  await host.proposeOwn({ type: 'features.raise', level: FEATURE_LEVEL });
  await host.proposeOwn({ type: 'lease.take', name: 'job', holder: 'a', session: 'a', ttlMs: 1_500 });
  expect(host.state.leases.has('job')).toBe(true);
  const timer = new LeaseExpiryTimer(
    host,
    () => true,
    createLogger({ level: 'silent', nodeId: 'n1', thread: 'control' }),
  );
  onTestFinished(() => timer.close());
  await waitFor('the expiry', () => !host.state.leases.has('job'));
});
