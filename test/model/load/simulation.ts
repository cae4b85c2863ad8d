/**
 * A discrete-event simulation of nodes that share their load, with the real pools, choosers and exchange. Arrivals are
 * Poisson, service times are exponential, and each backend queues what its workers cannot take.
 */
import { LoadExchange, sharedKeys } from '@flotilla/controlplane/testing';
import { backendSpec, modelPool, poolSpec, seededRandom } from '@flotilla/dataplane/testing';
import { allocateLoad, LoadTable, type PoolSpec } from '@flotilla/shared';
import { Agenda } from '../agenda.ts';

const USUAL = {
  seed: 1,
  nodes: 3,
  backends: 12,
  workers: 1,
  requests: 20_000,
  serviceMs: 100,
  load: 0.8,
  /** Every second backend is slower by this factor. */
  slowdown: 1,
  /** The part of the traffic that goes to the first node before the rest is spread. */
  skew: 0,
  delayMs: 1,
  /** Idle connections, such as WebSockets, that open and reconnect before the requests begin. */
  tunnels: 0,
  pool: {} as Partial<PoolSpec>,
};
const THREADS_COUNT = 2;
const TUNNEL_PAUSE_MS = 200;

export type Scenario = Partial<typeof USUAL>;

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

function startNodes({ nodes: count, backends, pool, delayMs, seed }: typeof USUAL, time: Agenda) {
  const specs = range(backends).map((slot) => backendSpec(`b${slot}`, { slot }));
  const spec = poolSpec('app', { algorithm: 'least-connections', backends: specs, ...pool });
  const nowMs = () => time.nowMs;
  const random = seededRandom(~seed);
  const sent = { messages: 0 };
  const nodes = range(count).map((index) => {
    const table = new LoadTable(allocateLoad(backends));
    const inFlight = new Int32Array(backends);
    const send = (peer: string, message: readonly number[]): boolean => {
      sent.messages++;
      time.at(time.nowMs + delayMs, () => {
        nodes[Number(peer)]?.exchange.receive(String(index), message, time.nowMs);
        nodes[Number(peer)]?.run();
      });
      return true;
    };
    const exchange = new LoadExchange(String(index), table, inFlight, { send, delayMs: () => delayMs });
    exchange.configure(new Map([[spec.name, sharedKeys(spec, '127.0.0.1')]]));
    for (const peer of range(count)) if (peer !== index) exchange.addPeer(String(peer));
    let timerMs = Infinity;
    const run = (): void => {
      if (time.nowMs >= exchange.dueMs) exchange.tick(time.nowMs);
      if (exchange.dueMs !== timerMs && exchange.dueMs < Infinity) time.at((timerMs = exchange.dueMs), run);
    };
    const inputs = { nowMs, logNowMs: nowMs, random, remoteLoad: () => table.current(nowMs) };
    const threads = range(THREADS_COUNT).map(() =>
      modelPool(spec, { inFlight, own: new Int32Array(backends), load: table }, inputs),
    );
    return { exchange, threads, run };
  });
  return { nodes, sent };
}

/** Returns the mean response time, and the messages per second and node. Ends only once all nodes are idle. */
export function simulate(scenario: Scenario): { meanMs: number; messageRate: number } {
  const settings = { ...USUAL, ...scenario };
  const { backends, workers, requests, serviceMs, load, slowdown, skew } = settings;
  const time = new Agenda();
  const { nodes, sent } = startNodes(settings, time);
  const random = seededRandom(settings.seed);
  const exponential = (mean: number) => -Math.log(1 - random()) * mean;
  const anyOf = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)]!;
  const freeAtMs = range(backends).map(() => range(workers).fill(0));
  const capacityPerMs = (backends * workers * (1 + 1 / slowdown)) / 2 / serviceMs;
  const begin = (index: number) => {
    const node = anyOf(random() < skew ? nodes.slice(0, 1) : nodes);
    const request = { clientIp: String(index), path: '/', query: '', header: () => undefined, tried: [] };
    const { runtime, spec } = anyOf(node.threads).pick(request)!;
    runtime.begin();
    node.run();
    const end = (): void => {
      runtime.end();
      node.run();
    };
    return { runtime, spec, end };
  };
  const tunnels = range(settings.tunnels).map((index) => {
    time.runUntil(time.nowMs + exponential(TUNNEL_PAUSE_MS));
    return begin(index);
  });
  for (const index of tunnels.keys()) {
    time.runUntil(time.nowMs + exponential(TUNNEL_PAUSE_MS));
    tunnels[index]!.end();
    tunnels[index] = begin(index);
  }
  let totalMs = 0;
  for (let index = 0; index < requests; index++) {
    time.runUntil(time.nowMs + exponential(1 / (capacityPerMs * load)));
    const { runtime, spec, end } = begin(index);
    const queue = freeAtMs[spec.slot]!.sort((a, b) => a - b);
    queue[0] = Math.max(queue[0]!, time.nowMs) + exponential(serviceMs) * (spec.slot % 2 === 0 ? 1 : slowdown);
    const responseMs = queue[0] - time.nowMs;
    totalMs += responseMs;
    time.at(queue[0], () => {
      runtime.observeLatency(responseMs, time.nowMs);
      end();
    });
  }
  const messageRate = (1_000 * sent.messages) / time.nowMs / nodes.length;
  for (const { end } of tunnels) end();
  time.runUntil(Infinity);
  return { meanMs: totalMs / requests, messageRate };
}
