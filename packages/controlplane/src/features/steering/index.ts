/**
 * Steering: directs clients to healthy nodes with virtual addresses, BGP, DNS and the kernel engine.
 * @dependsOn configuration, health, locks, providers
 */
import type { Feature } from '../../node/feature.ts';
import { movesTraffic } from '../../node/learner-flush.ts';
import { affectsReadiness, type Member } from '../../node/member.ts';
import type { MemberHooks } from '../../node/member-hooks.ts';
import { whileConfigured } from '../../node/while-configured.ts';
import type { Changes, ReadonlyState } from '../../state-machine/index.ts';
import { activeSteering } from '../configuration/state/index.ts';
import { AddressFindings, ownFindings } from './findings.ts';
import { kernelStats } from './kernel-stats.ts';
import { rejectLastRouteDrain } from './last-route.ts';
import { steeringFamilies } from './metrics.ts';
import { steeringRoutes } from './routes.ts';
import { addressLease } from './state/address-plan.ts';
import { Steering } from './steering.ts';
import { withdraw } from './withdrawal.ts';
import type { WatchChange } from '@flotilla/shared';

export { dnsConfig, ownNameServers, sharedDigest } from './dns/config.ts';
export { isNodeAvailable } from './dns/endpoints.ts';
export { dnsNameOf } from './dns/name-status.ts';
export type { SiteAnswers, SiteSource } from './dns/sites.ts';
export { kernelServices } from './kernel-services.ts';
export { steeringStatus } from './status.ts';

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    readonly steering: Steering;
    readonly addressFindings: AddressFindings;
  }
}

export const steering: Feature = (node) => ({
  routes: (app) => steeringRoutes(app, { ...node.api, steering: () => node.gate.member?.service('steering') }),
  metrics: steeringFamilies,
  clusterFindings: () => node.gate.member?.service('addressFindings').list() ?? [],
  attach(member) {
    const { host } = member;
    const controller = new Steering(node, member);
    member.provide('steering', controller);
    const addressFindings = new AddressFindings(member, { ...node.api, steering: () => controller }, node.log);
    member.provide('addressFindings', addressFindings);
    const polling = whileConfigured(member, {
      when: () => controller.isNeeded,
      start: () => ({ close: controller.startPolling() }),
    });
    const hooks: MemberHooks = {
      onChange(changes) {
        if (changes.config) controller.portFeed.invalidate();
        notifyHolders(member, changes.notices.leases ?? []);
        const delays = member.service('takeoverDelays');
        const delayed = changes.notices.leases?.filter((name) => delays.remainingMs(name) > 0) ?? [];
        if (delayed.length > 0)
          void Promise.all(delayed.map((name) => delays.wait(name))).then(() => controller.reconcile());
        if (affectsReadiness(changes) || changes.notices.leases || changes.config || movesTraffic(changes, host.state))
          controller.reconcile();
      },
      onNotWorking() {
        // The handover must begin while the evidence that the log commits is fresh.
        if (member.work.isWithdrawn) controller.reconcile();
        addressFindings.observe();
      },
      watchEvents: ({ notices }) => watchEvents(host.state, notices),
      onRouting({ acmeChallenges }, removed) {
        if (acmeChallenges === undefined && removed !== undefined) return;
        if (controller.dns.setChallenges(acmeChallenges ?? [])) controller.reconcile();
      },
      conditions: () => ({ listenerErrors: controller.listenerErrors, stopping: controller.isLeaving }),
      checkDrain: (id, caller) => rejectLastRouteDrain(node.api, controller.status?.neighbors ?? [], id, caller),
      findings: () => ownFindings(host.state, host.nodeId, controller.status),
      trafficStats() {
        const counts = controller.status?.counts ?? [];
        return counts.length === 0 ? [] : [kernelStats(host.state, counts)];
      },
      withdraw: (onWait) => withdraw(member, node.log, onWait),
      flush: (withinMs) => controller.flush(withinMs),
      stop: () => controller.close(),
    };
    return [polling, hooks];
  },
});

/** Non-voters receive entries in batches, but an address is unreachable until its new holder has seen the grant. */
function notifyHolders({ host }: Member, names: readonly string[]): void {
  const { leases, members } = host.state;
  const replicas = names.flatMap((name) => members.get(leases.get(name)?.holder ?? '')?.replica ?? []);
  if (replicas.length > 0) host.raft.flushLearners([...new Set(replicas)]);
}

function watchEvents(state: ReadonlyState, { leases = [], bgp = [] }: Changes['notices']): WatchChange[] {
  if (leases.length + bgp.length === 0) return [];
  const moved = activeSteering(state).addresses.filter(({ address }) => leases.includes(addressLease(address)));
  const holderOf = (address: string) => state.leases.get(addressLease(address))?.holder ?? null;
  return [
    ...moved.map(
      ({ name, address }) => ({ type: 'steering', data: { name, address, holder: holderOf(address) } }) as const,
    ),
    ...bgp.map((data) => ({ type: 'bgp', data }) as const),
  ];
}
