/**
 * A fake proxy thread for tests of the control thread. It applies and acknowledges snapshots and deltas, but carries no
 * traffic.
 */
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { encodedItems, type EncodedList, spliced } from '@flotilla/shared';
import type {
  BackendDelta,
  ControlToProxy,
  ProxyStats,
  ProxyToControl,
  RemovedNames,
  RoutingSnapshot,
  RoutingUpdate,
  TraceSpec,
} from '@flotilla/shared';

export const NO_STATS: ProxyStats = {
  connections: [],
  requests: [],
  durations: [],
  latencies: [],
  retries: [],
  errors: [],
  bytes: [],
  gauges: [],
};

export class TestProxyThread {
  readonly threadId: number;
  /** The port to pass to the control thread. */
  readonly controlPort: MessagePort;
  readonly #port: MessagePort;
  snapshot: RoutingSnapshot | null = null;
  /** Every routing snapshot that this thread has applied. */
  readonly snapshots: RoutingSnapshot[] = [];
  readonly deltas: BackendDelta[] = [];
  readonly messages: ControlToProxy[] = [];
  overlay: readonly { readonly pool: string; readonly id: string }[] = [];
  /** The backends that the node uses although the cluster has found them down. */
  overlayUp: typeof this.overlay = [];
  draining = false;
  /** The pin table that this thread received last. */
  pins: SharedArrayBuffer | null = null;
  traces: readonly TraceSpec[] = [];
  stats: ProxyStats = NO_STATS;
  /** Bind errors to simulate, by port. */
  readonly bindErrors = new Map<number, string>();
  /** Set to false to stop acknowledging updates. */
  acknowledge = true;

  /**
   * `index` is the log index that the thread has applied under a previous control thread. If it is null, the thread
   * reports none.
   */
  constructor(threadId: number, index: number | null = 0) {
    const { port1, port2 } = new MessageChannel();
    this.threadId = threadId;
    this.controlPort = port1;
    this.#port = port2;
    port2.on('message', (message: ControlToProxy) => this.#on(message));
    port2.unref();
    if (index !== null) this.#active(index, index);
  }

  send(message: ProxyToControl): void {
    this.#port.postMessage(message);
  }

  close(): void {
    this.#port.close();
  }

  #on(message: ControlToProxy): void {
    this.messages.push(message);
    if (message.type === 'snapshot') this.#apply(updated(this.snapshot, message));
    else if (message.type === 'delta') {
      this.deltas.push(...message.backends);
      this.#active(message.index, message.revision);
    } else if (message.type === 'overlay') [this.overlay, this.overlayUp] = [message.down, message.up ?? []];
    else if (message.type === 'pins') this.pins = message.memory;
    else if (message.type === 'traces') this.traces = message.traces;
    else if (message.type === 'collect') this.send({ type: 'stats', id: message.id, stats: this.stats });
    else if (message.type === 'drain') {
      this.draining = message.draining;
      if (message.draining) this.send({ type: 'drained', connections: 0 });
    }
  }

  #apply(snapshot: RoutingSnapshot): void {
    this.snapshot = snapshot;
    this.snapshots.push(snapshot);
    for (const { name, port } of snapshot.listeners) {
      const error = this.bindErrors.get(port);
      this.send({ type: 'listener', name, port, bound: error === undefined, error: error ?? '' });
    }
    this.#active(snapshot.index, snapshot.revision);
  }

  #active(index: number, revision: number): void {
    if (this.acknowledge) this.send({ type: 'active', index, revision });
  }
}

function updated(
  before: RoutingSnapshot | null,
  { snapshot, removed, parts = [], routeSplices }: RoutingUpdate,
): RoutingSnapshot {
  const decode = <T>(items: EncodedList<unknown, T>): T[] =>
    Array.from(encodedItems(items), ([, item]) => item.decode());
  const merged = <L extends keyof RemovedNames>(list: L): RoutingSnapshot[L] => {
    const inParts = parts.flatMap((part) =>
      part.type === list ? decode(part.items as EncodedList<unknown, { name: string }>) : [],
    );
    const all = [...((removed && before?.[list]) ?? []), ...inParts, ...snapshot[list]];
    const byName = new Map(all.map((item) => [item.name, item]));
    for (const name of removed?.[list] ?? []) byName.delete(name);
    return [...byName.values()] as never;
  };
  const backendsOf = (name: string) =>
    parts.flatMap((part) => (part.type === 'backends' && part.pool === name ? decode(part.items) : []));
  const routesOf = (name: string) =>
    parts.flatMap((part) => (part.type === 'routes' && part.listener === name ? decode(part.items) : []));
  const pools = merged('pools').map((item) =>
    item.backends.length > 0 ? item : { ...item, backends: backendsOf(item.name) },
  );
  const listeners = merged('listeners').map((item) => {
    const splice = routeSplices?.get(item.name);
    if (splice !== undefined) return { ...item, routes: spliced(item.routes, splice) };
    return item.routes.length > 0 ? item : { ...item, routes: routesOf(item.name) };
  });
  const secrets = snapshot.secrets ?? (removed && before?.secrets) ?? {};
  const acmeChallenges = snapshot.acmeChallenges ?? (removed && before?.acmeChallenges) ?? [];
  return { ...snapshot, certificates: merged('certificates'), pools, listeners, secrets, acmeChallenges };
}
