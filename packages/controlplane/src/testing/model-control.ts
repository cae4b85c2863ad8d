/**
 * A control thread with only the health and session features, whose log and probes are supplied by a model test. It
 * connects the state machine, the feed and the hooks as `Member` does, but has no API, disk or peers.
 */
import type { Entry, RaftStatus, ReplicatedLog } from '@flotilla/raft';
import { createLogger } from '@flotilla/shared/runtime';
import { healthWith } from '../features/health/index.ts';
import { sessionsWith } from '../features/sessions/index.ts';
import { ClusterHost } from '../host/cluster-host.ts';
import { NODE_TASKS_MS } from '../limits.ts';
import { ControlMetrics } from '../metrics/control-metrics.ts';
import type { NodeServices } from '../node/feature.ts';
import type { Member } from '../node/member.ts';
import { Feed, type FeedOptions } from '../publish/feed.ts';
import { Publisher } from '../publish/publisher.ts';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { TEST_PINS_MAX_COUNT } from '../state-machine/testing/log.ts';

interface ModelControlOptions {
  readonly nodeId: string;
  readonly witness: boolean;
  /** The entries on the node's disk. */
  readonly entries: readonly Entry[];
  readonly probe: Parameters<typeof healthWith>[1];
  readonly propose: (data: Uint8Array) => Promise<{ readonly result: unknown }>;
  readonly status: () => Pick<RaftStatus, 'role' | 'leader' | 'quorum'>;
}

export interface ModelControl {
  readonly machine: ClusterStateMachine;
  readonly publisher: Publisher;
}

let shared: Pick<NodeServices, 'log' | 'metrics'> | undefined;

function every(everyMs: number, run: () => void): () => void {
  const timer = setInterval(run, everyMs);
  return () => clearInterval(timer);
}

/** The timers are never cancelled, so this needs virtual time. */
export function startModelControl(options: ModelControlOptions): ModelControl {
  const { nodeId, witness, propose } = options;
  shared ??= { log: createLogger({ level: 'silent', nodeId, thread: 'control' }), metrics: new ControlMetrics('0') };
  const machine = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
  machine.apply(options.entries);
  const status = (): object =>
    Object.assign(options.status(), { disk: { full: false }, staleMs: 0, conf: { learners: [] } });
  const raft = { replica: `${nodeId}#1`, propose, status } as unknown as ReplicatedLog;
  const publisher = new Publisher(() => feed.current());
  const feed: Feed = new Feed({
    state: () => machine.state,
    publisher,
    opener: { open: () => [] } as unknown as FeedOptions['opener'],
    secrets: { open: () => ({}) } as unknown as FeedOptions['secrets'],
    onSnapshot(snapshot, removed) {
      for (const hook of hooks) hook.onRouting?.(snapshot, removed);
    },
  });
  const provided = new Map<string, unknown>();
  const member = {
    host: new ClusterHost(raft, machine, nodeId),
    feed,
    opened: true,
    learnerFlush: { request: () => undefined },
    tasks: { caughtUp: true },
    peers: { latest: () => ({ diskFull: false }) },
    provide: (name: string, service: unknown) => provided.set(name, service),
    service: (name: string) => provided.get(name),
    work: {
      get condition() {
        return options.status().quorum ? 'working' : 'cut-off';
      },
    },
  } as unknown as Member;
  const services = { ...shared, settings: { nodeId, witness }, publisher } as NodeServices;
  const hooks = [healthWith(services, options.probe), sessionsWith(services, every)].flatMap(
    (feature) => feature.attach?.(member) ?? [],
  );
  machine.onApplied(({ changes }) => {
    feed.changed(changes);
    publisher.setPins(machine.state.pins.memory);
    for (const hook of hooks) hook.onChange?.(changes);
  });
  publisher.setPins(machine.state.pins.memory);
  feed.open();
  for (const hook of hooks) hook.start?.();
  setInterval(() => {
    for (const hook of hooks) hook.onNodeRound?.();
  }, NODE_TASKS_MS);
  return { machine, publisher };
}
