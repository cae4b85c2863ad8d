/**
 * Sites: independent clusters that serve the same DNS names, and exchange reports instead of sharing a log.
 * @dependsOn acme, configuration, health, steering
 */
import { FlotillaError, type SiteChoice } from '@flotilla/shared';
import type { Feature } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { whileConfigured } from '../../node/while-configured.ts';
import { steeringOf } from '../configuration/state/index.ts';
import { sharedDigest } from '../steering/index.ts';
import { siteRoutes } from './routes.ts';
import { Sites } from './sites.ts';
import { siteChoice, siteFamilies, sitesStatus } from './status.ts';

export { lostFailover } from './lost-failover.ts';

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    readonly sites: Sites;
  }
}

export const sites: Feature = (node) => {
  const watcherOf = (member: Member | null) => member?.service('sites').watcher() ?? null;
  return {
    routes: (app) =>
      siteRoutes(app, {
        api: node.api,
        watcher() {
          const { member } = node.gate;
          const watcher = watcherOf(member);
          if (watcher !== null || member === null || sharedDigest(member.host.state) === '') return watcher;
          throw new FlotillaError('CONFLICT', 'this node serves no traffic, so it does not watch the locations', {
            hint: 'Send the request to another node.',
          });
        },
      }),
    metrics: (member) => siteFamilies(sitesStatus(watcherOf(member), node.settings.nodeId)),
    attach(member) {
      const service = new Sites(node, member);
      member.provide('sites', service);
      member.service('steering').dns.setSites(service);
      const reconcile = (): void => void service.watcher();
      return [
        {
          onRouting(snapshot, removed) {
            service.paths.update(snapshot, removed);
            if (snapshot.secrets) service.setSecrets(snapshot.secrets);
          },
          stop: () => service.close(),
        },
        whileConfigured(member, {
          when: (state) => steeringOf(state).site !== undefined,
          start: () => ({
            leaderTasks: [{ run: () => service.retryOrders() }],
            onNodeRound: reconcile,
            nodeTasks: [() => service.store()],
            findings: () => service.findings(),
            close: reconcile,
          }),
        }),
      ];
    },
  };
};

/** Explains which sites a client gets for a configured name. Returns undefined if the name does not resolve to sites. */
export async function explainSite(member: Member, name: string, clientIp: string): Promise<SiteChoice | undefined> {
  const verdict = member
    .service('sites')
    .watcher()
    ?.verdicts?.names.find((item) => item.name === name);
  if (verdict === undefined) return undefined;
  return siteChoice(verdict, verdict.policy === 'nearest' ? await member.service('steering').locate(clientIp) : null);
}
