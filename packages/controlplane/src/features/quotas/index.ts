/**
 * Shares cluster-wide rate limits between the nodes. Nothing of it is in the log.
 * @dependsOn topology
 */
import { allocateQuotas, FlotillaError, isQuotaMemory, openQuotas, type Quotas } from '@flotilla/shared';
import type { FastifyInstance } from 'fastify';
import { nameOf, replicasOf } from '../../host/cluster-host.ts';
import type { Family } from '../../metrics/exposition.ts';
import { gauge } from '../../metrics/node-families.ts';
import type { Feature, NodeServices } from '../../node/feature.ts';
import { findingOf, RESTART_GRACE_MS } from '../../node/finding.ts';
import type { MemberHooks } from '../../node/member-hooks.ts';
import type { Member } from '../../node/member.ts';
import { isFullMesh } from '../../state/full-mesh.ts';
import { limitHolders } from '../../state/limit-holders.ts';
import { ConfiguredLimits } from './configured-limits.ts';
import { HubReportSchema } from './hub/messages.ts';
import { lostShareWarnings } from './lost-shares.ts';
import { ReportSchema } from './messages.ts';
import { HUB_REPORT_PATH, nowMs, REPORT_PATH, REPORT_ROLE, Sharing } from './sharing.ts';
import { COPY_WAIT_MS, LINK_WAIT_MS } from './vacancies.ts';

export { limitUsage } from './usage.ts';

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    readonly connectionTable: Quotas['connections'];
  }
}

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
  /** The part of the shares whose holders are alive. */
  #liveRatio = 1;
  /** Until when a starting node stays unready, unless it reaches all holders earlier. */
  #linkByMs = 0;
  #sharing: Sharing | null = null;
  /** True once it is known that there is nothing to exchange with other nodes. */
  #isAlone = false;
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
    member.provide('connectionTable', this.#quotas.connections);
    return {
      onRouting: (snapshot, removed) => {
        this.#limits.update(snapshot, removed);
        this.#reconcile(member);
      },
      onChange: ({ members, drains }) => {
        if (members.length + drains.length > 0) this.#reconcile(member);
      },
      onNodeRound: () => this.#reconcile(member),
      nodeTasks: [
        async () => {
          // The node has caught up. Without limits or without peers, there is no earlier usage to learn.
          if (this.#isAlone) this.#quotas.shares.setHasHistory();
        },
      ],
      conditions: () => ({
        listenerErrors: this.#isStarting() ? ['waiting for the state of the limits from other nodes'] : [],
      }),
      findings: () => [
        ...findingOf(this.#sharing?.warnings ?? [], {
          code: 'limit-degraded',
          subject: `${member.host.nodeId}/quotas`,
          graceMs: RESTART_GRACE_MS,
        }),
        ...findingOf(this.#limits.isEmpty ? [] : lostShareWarnings(member.host.state), {
          code: 'limit-degraded',
          subject: 'reserved',
          graceMs: RESTART_GRACE_MS,
        }),
      ],
      close: () => {
        this.#isClosed = true;
        this.#sharing?.close();
      },
    };
  }

  metrics(): Family[] {
    if (this.#limits.isEmpty) return [];
    const help = 'The part of the cluster-wide limits that this node and the peers in contact with it can use.';
    const ratio = this.#sharing === null ? this.#liveRatio : 1 / this.#quotas.shares.cost(nowMs());
    return [gauge('limit_share_ratio', help, ratio)];
  }

  /** Without a copy of the buckets and the shares of its peers, a node rejects clients that are within their limits. */
  #isStarting(): boolean {
    if (this.#sharing === null) return false;
    const { shares } = this.#quotas;
    const atMs = nowMs();
    if (shares.knownForMs(atMs) < COPY_WAIT_MS) this.#linkByMs = atMs + LINK_WAIT_MS;
    else if (shares.cost(atMs) === 1) this.#linkByMs = 0;
    return atMs < this.#linkByMs;
  }

  #reconcile(member: Member): void {
    if (!member.opened || this.#isClosed) return;
    const { state, nodeId } = member.host;
    const { members, holders, lost } = limitHolders(state, replicasOf(member.host.status().conf).map(nameOf));
    const ids = [...new Set([nodeId, ...members])].sort();
    this.#liveRatio = 1 - lost.length / Math.max(1, holders.length);
    // This is kept current even without limits, because the proxy threads may get a new limit first.
    this.#quotas.shares.setMembers(ids.length, nowMs());
    this.#isAlone = !this.#limits.hasRates || ids.length === 1;
    if (this.#isAlone) {
      this.#quotas.shares.setVacantCount(ids.filter((id) => id !== nodeId && !holders.includes(id)).length);
      this.#sharing?.close();
      this.#sharing = null;
      return;
    }
    const usesHub = !isFullMesh(state, ids.length);
    if (this.#sharing?.usesHub === !usesHub) {
      this.#sharing.close();
      this.#sharing = null;
    }
    const sharing = (this.#sharing ??= new Sharing(this.#node, this.#quotas, usesHub));
    sharing.setMembers({ members: ids, holders, lost });
    sharing.tick();
  }
}
