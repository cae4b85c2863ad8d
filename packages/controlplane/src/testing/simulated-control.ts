/** A control thread without the API and the data directory, for simulations: the real `Member` and its control loops. */
import { RaftNode, type Recovered, type ReplicatedLog, type Storage, TcpTransport } from '@flotilla/raft';
import { formatHostPort, type StartSteering } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { configuration } from '../features/configuration/index.ts';
import { healthWith } from '../features/health/index.ts';
import { locks } from '../features/locks/index.ts';
import { membership } from '../features/membership/index.ts';
import { sessions } from '../features/sessions/index.ts';
import { steering } from '../features/steering/index.ts';
import { WatchHub } from '../host/watch-hub.ts';
import { ControlMetrics } from '../metrics/control-metrics.ts';
import { CONTROL_HUNG_AFTER_MS, type Opened } from '../node/boot.ts';
import type { FeatureHooks } from '../node/feature-hooks.ts';
import type { Feature, NodeServices } from '../node/feature.ts';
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
  readonly probe: Parameters<typeof healthWith>[1];
  readonly steering?: StartSteering;
  readonly log: Logger;
}

export interface SimulatedControl {
  readonly member: Member;
  readonly services: NodeServices;
}

/** Runs on Raft, so it also needs simulated sockets and threads. The storage must already belong to a cluster. */
export async function createSimulatedControl(
  options: SimulatedControlOptions & { readonly storage: Storage },
): Promise<SimulatedControl> {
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
  const queries = serveMemberQueries(transport, raft, recovered.initialConf);
  const opened = { ...queries, raft, machine, recovered, contacts: () => transport.contacts };
  return assemble(options, opened, [
    membership,
    configuration,
    (node) => healthWith(node, options.probe),
    steering,
    locks,
  ]);
}

/** Runs only the health and session features, on the caller's log. That is fast enough for hours of virtual time. */
export function createRoutingControl(
  options: SimulatedControlOptions,
  openLog: (machine: ClusterStateMachine) => ReplicatedLog & { readonly recovered: Recovered },
): SimulatedControl {
  const machine = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
  const raft = openLog(machine);
  const queries = { membersBy: () => Promise.resolve([]), onNonMemberQuery: () => undefined };
  const opened = { ...queries, raft, machine, recovered: raft.recovered, contacts: () => [] };
  return assemble(options, opened, [(node) => healthWith(node, options.probe), sessions]);
}

/** Nothing is ever closed, so this needs simulated timers. The caller opens the member. */
function assemble(
  options: SimulatedControlOptions,
  opened: Omit<Opened, 'raftAddress' | 'learnedAddresses' | 'successor'>,
  selected: readonly Feature[],
): SimulatedControl {
  const { settings, log } = options;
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
    links: { memory, proxyPorts: [], ...(options.steering && { steering: options.steering }) },
    metrics,
    identity: new NodeIdentity(() => member?.host ?? null),
    credentials: new CredentialStore(settings, () => [].values()),
    features: () => features,
    member: () => member,
    progress: () => 'starting',
    unformed: () => false,
    fullDisk: () => '',
    allowsPlaintext: () => false,
  });
  const features: FeatureHooks[] = selected.map((create) => create(services));
  member = new Member({
    ...parts,
    ...opened,
    raftAddress: formatHostPort(settings.raftListen),
    api: formatHostPort(settings.apiListen),
    learnedAddresses: new Map(),
    successor: null,
    tls: services.tls,
    attach: (attached) => features.flatMap((feature) => feature.attach?.(attached) ?? []),
    onWorkload: () => undefined,
    onHalt: (error) => log.error({ err: error }, 'the log has halted'),
  });
  return { member, services };
}
