/** A control thread without the API and the data directory, for simulations: the real `Member` and its control loops. */
import { RaftNode, type Storage, TcpTransport } from '@flotilla/raft';
import { formatHostPort, type StartSteering } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { configuration } from '../features/configuration/index.ts';
import { healthWith } from '../features/health/index.ts';
import { locks } from '../features/locks/index.ts';
import { membership } from '../features/membership/index.ts';
import { steering } from '../features/steering/index.ts';
import { WatchHub } from '../host/watch-hub.ts';
import { ControlMetrics } from '../metrics/control-metrics.ts';
import { CONTROL_HUNG_AFTER_MS } from '../node/boot.ts';
import type { FeatureHooks } from '../node/feature-hooks.ts';
import type { NodeServices } from '../node/feature.ts';
import { serveMemberQueries } from '../node/member-queries.ts';
import { Member } from '../node/member.ts';
import { createNodeServices } from '../node/node-context.ts';
import type { ControlSettings } from '../ports.ts';
import { Publisher } from '../publish/publisher.ts';
import { NodeIdentity } from '../rpc/node-identity.ts';
import { CredentialStore } from '../secrets/credential-store.ts';
import { sealingOf } from '../secrets/seal-draft.ts';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { TEST_PINS_MAX_COUNT } from '../state-machine/testing/log.ts';
import { EventList } from '../views/events.ts';

interface SimulatedControlOptions {
  readonly settings: ControlSettings;
  /** Must already belong to a cluster. */
  readonly storage: Storage;
  readonly probe: Parameters<typeof healthWith>[1];
  readonly steering: StartSteering;
  readonly log: Logger;
}

export interface SimulatedControl {
  readonly member: Member;
  readonly services: NodeServices;
}

/** Nothing is ever closed, so this needs simulated timers, sockets and threads. The caller opens the member. */
export async function createSimulatedControl(options: SimulatedControlOptions): Promise<SimulatedControl> {
  const { settings, storage, log } = options;
  const recovered = await storage.open();
  if (recovered.identity === null) throw new Error('the storage belongs to no cluster');
  const { raftListen: listen, clusterName, clusterSecret: secret, maxStallMs = 0 } = settings;
  const transport = new TcpTransport({
    ...recovered.identity,
    listen,
    clusterName,
    secret,
    maxStallMs,
    hungAfterMs: CONTROL_HUNG_AFTER_MS,
    logger: log,
  });
  const machine = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
  const raft = new RaftNode({ storage, recovered, transport, stateMachine: machine, logger: log });
  let member: Member | null = null;
  const publisher = new Publisher(() => member?.feed.current() ?? null);
  const parts = {
    settings,
    log,
    publisher,
    watch: new WatchHub(),
    events: new EventList(),
    sealing: sealingOf(settings),
  };
  const memory = { inFlight: new SharedArrayBuffer(0), connections: new SharedArrayBuffer(0) };
  const metrics = new ControlMetrics(settings.version);
  // The monitor of the event loop runs in real time.
  metrics.close();
  const services = createNodeServices({
    ...parts,
    links: { memory, proxyPorts: [], steering: options.steering },
    metrics,
    identity: new NodeIdentity(() => member?.host ?? null),
    credentials: new CredentialStore(settings, () => [].values()),
    features: () => features,
    member: () => member,
    progress: () => 'starting',
    unformed: () => false,
    fullDisk: () => '',
  });
  const health = (node: NodeServices) => healthWith(node, options.probe);
  const features: FeatureHooks[] = [membership, configuration, health, steering, locks].map((create) =>
    create(services),
  );
  member = new Member({
    ...parts,
    ...serveMemberQueries(transport, raft, recovered.initialConf),
    raft,
    machine,
    recovered,
    raftAddress: formatHostPort(listen),
    api: formatHostPort(settings.apiListen),
    learnedAddresses: new Map(),
    contacts: () => transport.contacts,
    successor: null,
    tls: services.tls,
    attach: (attached) => features.flatMap((feature) => feature.attach?.(attached) ?? []),
    onWorkload: () => undefined,
    onHalt: (error) => log.error({ err: error }, 'the log has halted'),
  });
  return { member, services };
}
