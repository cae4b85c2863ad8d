/** Collects the data for `flotilla top`: members and verdicts from one node, and status and metrics from every node. */
import { cacheSummary, type MemberStatus, type NodeStatus } from '@flotilla/shared';
import { LOCAL_READ } from '../client/index.ts';
import type { ApiContext } from '../command-base/index.ts';
import { type ClusterLoad, clusterLoads, observersText, uncountedNodes } from '../output/index.ts';
import type { Busiest } from './busiest-screen.ts';
import { Rates } from './rates.ts';
import { parseSamples, type Sample, sumOf } from './samples.ts';

export interface TopNode {
  readonly id: string;
  readonly role: string;
  readonly alive: boolean;
  readonly ready: boolean;
  readonly drain: string | null;
  readonly appliedIndex: number | null;
  readonly digest: string | null;
  readonly connections: number | null;
  readonly eventLoopDelayMs: number | null;
  readonly uptimeMs: number | null;
  /** Requests per second through this node. */
  readonly perSecond: number | null;
}

export interface TopBackend extends ClusterLoad {
  readonly pool: string;
  readonly backend: string;
  readonly verdict: string;
  readonly reason: string;
  readonly observers: string;
  readonly weight: number | null;
  /** Requests per second, summed over all reachable nodes. */
  readonly perSecond: number | null;
  readonly errorsPerSecond: number | null;
  /** Percentiles of the recent response times on all nodes, or null without responses. */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
}

export interface TopView {
  readonly server: string;
  /** The nodes whose requests are included in the rates. */
  readonly counted: readonly string[];
  /** The nodes whose open and queued requests are missing. */
  readonly uncounted: readonly string[];
  readonly leader: string | null;
  readonly quorum: boolean;
  readonly revision: number;
  readonly nodes: readonly TopNode[];
  readonly backends: readonly TopBackend[];
  /** The hits and misses of all caches, or '' without any. */
  readonly cache?: string;
  /** Absent for a viewer. */
  readonly busiest?: Busiest | undefined;
}

export class TopSource {
  readonly #context: ApiContext;
  readonly #rates = new Rates();

  constructor(context: ApiContext) {
    this.#context = context;
  }

  async read(): Promise<TopView> {
    const { client } = this.#context;
    const own = await client.call('GET /v1/status');
    const [members, health] = await Promise.all([
      client.get('GET /v1/members', { query: LOCAL_READ }),
      client.get('GET /v1/health', { query: LOCAL_READ }),
    ]);
    const traffic = client.once('GET /v1/traffic').catch(() => null);
    const statuses = await Promise.all(
      members.items.map(({ id }) => client.once('GET /v1/members/:id/status', { params: { id } }).catch(() => null)),
    );
    const counted = await this.#counts(members.items.filter((_, at) => statuses[at] !== null));
    this.#rates.update(counted, performance.now());
    const [anyCounted = []] = counted.values();
    const weights = sumOf(anyCounted, 'flotilla_backend_weight', () => true);
    const usages = new Map((await traffic)?.backends.map((usage) => [`${usage.pool}/${usage.backend}`, usage]));
    const loadOf = clusterLoads(await traffic);
    return {
      server: own.server,
      counted: [...counted.keys()],
      uncounted: uncountedNodes(await traffic),
      cache: cacheSummary((await traffic)?.filters ?? []),
      leader: own.body.leader?.id ?? null,
      quorum: own.body.quorum,
      revision: own.body.revision,
      nodes: members.items.map((member, at) => ({
        ...toNode(member, statuses[at] ?? null),
        perSecond: this.#rates.byNode.get(member.id)?.perSecond ?? null,
      })),
      backends: health.items.map(({ pool, backend, verdict, reason, ...results }) => {
        const key = `${pool}/${backend}`;
        return {
          pool,
          backend,
          verdict,
          reason,
          observers: observersText(results, ' '),
          weight: weights.get(key) ?? null,
          perSecond: this.#rates.ofBackend(key)?.perSecond ?? null,
          errorsPerSecond: this.#rates.ofBackend(key)?.errorsPerSecond ?? null,
          ...loadOf(pool, backend),
          p50Ms: usages.get(key)?.p50Ms ?? null,
          p99Ms: usages.get(key)?.p99Ms ?? null,
        };
      }),
    };
  }

  /** Reads the metrics of each member, skipping those that are unreachable. */
  async #counts(members: readonly MemberStatus[]): Promise<ReadonlyMap<string, readonly Sample[]>> {
    const read = ({ api }: MemberStatus) => this.#context.clientOf(api).text('/metrics');
    const texts = await Promise.all(members.map((member) => read(member).catch(() => null)));
    return new Map(members.flatMap(({ id }, at) => (texts[at] ? [[id, parseSamples(texts[at])] as const] : [])));
  }
}

function toNode(
  { id, role, alive, ready, drain }: MemberStatus,
  status: NodeStatus | null,
): Omit<TopNode, 'perSecond'> {
  return {
    id,
    role,
    alive,
    ready,
    drain: drain?.phase ?? null,
    appliedIndex: status?.appliedIndex ?? null,
    digest: status?.digest ?? null,
    connections: status?.proxyThreads.reduce((sum, { connections }) => sum + connections, 0) ?? null,
    eventLoopDelayMs: status?.eventLoopDelayMs ?? null,
    uptimeMs: status?.uptimeMs ?? null,
  };
}
