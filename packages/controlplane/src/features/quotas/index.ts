/**
 * Shares cluster-wide rate limits between the nodes. Nothing of it is in the log.
 * @dependsOn topology
 */
import { allocateQuotas, FlotillaError, isQuotaMemory, openQuotas, type Quotas } from '@flotilla/shared';
import type { FastifyInstance } from 'fastify';
import { nameOf } from '../../host/cluster-host.ts';
import { type Family, sample } from '../../metrics/exposition.ts';
import type { Feature, NodeServices } from '../../node/feature.ts';
import type { MemberHooks } from '../../node/member-hooks.ts';
import type { Member } from '../../node/member.ts';
import { isFullMesh } from '../../state/full-mesh.ts';
import { WITNESS_REASON } from '../../state/members.ts';
import { ConfiguredLimits } from './configured-limits.ts';
import { HubReportSchema } from './hub/messages.ts';
import { ReportSchema } from './messages.ts';
import { HUB_REPORT_PATH, REPORT_PATH, REPORT_ROLE } from './peer-calls.ts';
import { nowMs, Sharing } from './sharing.ts';

export { limitUsage } from './usage.ts';

/** How long a starting node stays unready to copy the buckets from a peer. Copying a full table takes about 10 s. */
const COPY_WAIT_MS = 15_000;

export const quotas: Feature = (node) => {
  if (node.settings.witness === true) return {};
  const service = new QuotaService(node);
  return {
    routes: (app) => service.addRoutes(app),
    metrics: () => service.metrics(),
    attach: (member) => service.attach(member),
  };
};

class QuotaService {
  readonly #node: NodeServices;
  readonly #quotas: Quotas;
  readonly #limits = new ConfiguredLimits();
  #memberIds: readonly string[] = [];
  #sharing: Sharing | null = null;
  #isClosed = false;

  constructor(node: NodeServices) {
    this.#node = node;
    const provided = node.links.memory.quotas;
    const memory = isQuotaMemory(provided) ? provided : allocateQuotas();
    if (memory !== provided) node.publisher.setQuotas(memory);
    this.#quotas = openQuotas(memory);
  }

  /** The routes are for peers only, so they are not part of the OpenAPI document. */
  addRoutes(app: FastifyInstance): void {
    const options = (body: object) => ({ config: { role: REPORT_ROLE }, schema: { hide: true, body } }) as const;
    app.post(REPORT_PATH, options(ReportSchema), ({ body }) => this.#receive(body as object, false));
    app.post(HUB_REPORT_PATH, options(HubReportSchema), ({ body }) => this.#receive(body as object, true));
  }

  #receive(report: object, usesHub: boolean): object {
    if (this.#sharing === null) throw new FlotillaError('CONFLICT', 'this node has no cluster-wide limits yet');
    if (this.#sharing.usesHub !== usesHub)
      throw new FlotillaError('CONFLICT', 'the nodes do not agree on the members yet');
    return this.#sharing.receive(report);
  }

  attach(member: Member): MemberHooks {
    return {
      onRouting: (snapshot, removed) => {
        this.#limits.update(snapshot, removed);
        this.#reconcile(member);
      },
      onChange: ({ members }) => {
        if (members.length > 0) this.#reconcile(member);
      },
      onNodeRound: () => this.#reconcile(member),
      nodeTasks: [
        async () => {
          // The node has caught up. Without limits or without peers, there is no earlier usage to learn.
          const isAlone = this.#limits.isEmpty || this.#memberIds.length === 1;
          if (member.opened && isAlone) this.#quotas.shares.setHasHistory();
        },
      ],
      conditions: () => {
        // Without the copy, the node would reject clients that have not used their budgets.
        const isCopying = this.#sharing !== null && this.#quotas.shares.knownForMs(nowMs()) < COPY_WAIT_MS;
        return { listenerErrors: isCopying ? ['waiting for the state of the limits from other nodes'] : [] };
      },
      warnings: () => this.#sharing?.warnings ?? [],
      close: () => {
        this.#isClosed = true;
        this.#sharing?.close();
      },
    };
  }

  metrics(): Family[] {
    if (this.#limits.isEmpty) return [];
    const name = 'flotilla_limit_share_ratio';
    const help = 'The part of the cluster-wide limits that this node and the peers in contact with it can use.';
    return [{ name, type: 'gauge', help, lines: [sample(name, {}, 1 / this.#quotas.shares.cost(nowMs()))] }];
  }

  #reconcile(member: Member): void {
    if (!member.opened || this.#isClosed) return;
    const { conf } = member.host.status();
    const replicas = [...conf.voters, ...conf.votersOutgoing, ...conf.learners];
    const ids = (this.#memberIds = sharingMembers(member, replicas, this.#node.settings.nodeId));
    // This is kept current even without limits, because the proxy threads may get a new limit first.
    this.#quotas.shares.setMembers(ids.length, ids.indexOf(this.#node.settings.nodeId), nowMs());
    if (this.#limits.isEmpty || ids.length === 1) {
      this.#sharing?.close();
      this.#sharing = null;
      return;
    }
    const usesHub = !isFullMesh(member.host.state, ids.length);
    if (this.#sharing?.usesHub === !usesHub) {
      this.#sharing.close();
      this.#sharing = null;
    }
    const sharing = (this.#sharing ??= new Sharing(this.#node, this.#quotas, usesHub));
    sharing.setMembers(ids);
    sharing.tick();
  }
}

/**
 * Returns the sorted names of the nodes that divide the limits. A dead node keeps its share, because it cannot be told
 * from one that is cut off and still serving. Replicas that have not announced themselves yet count too, so that the
 * first node of a new cluster is not alone.
 */
function sharingMembers({ host }: Member, replicas: readonly string[], self: string): string[] {
  const rows = host.state.members;
  const ids = new Set([self, ...replicas.map(nameOf), ...[...rows.entries()].map(([id]) => id)]);
  return [...ids].filter((id) => id === self || rows.get(id)?.reasons.includes(WITNESS_REASON) !== true).sort();
}
