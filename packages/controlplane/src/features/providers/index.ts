/**
 * Providers: runs those that this node enables, and shows what they have contributed to the cluster.
 * @dependsOn configuration, health, locks
 */
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { Feature } from '../../node/feature.ts';
import { type Finding, findingOf, RESTART_GRACE_MS } from '../../node/finding.ts';
import { clusterLevel } from '../../state-machine/index.ts';
import type { ProviderDefinition } from './definition.ts';
import { EndpointTrust } from './endpoint-trust.ts';
import { reportListenerFailures } from './failure-report.ts';
import { lostProtection } from './lost-protection.ts';
import { ProviderRunner } from './provider-runner.ts';
import type { Update } from './provider.ts';
import { providerRoutes } from './routes.ts';
import { SourceStore } from './source-store.ts';
import { withdrawStaleReports } from './stale-reports.ts';
import type { Source } from './state/commands.ts';
import { sourceKey } from './state/reports.ts';
import type { Resource } from './state/resources.ts';
import { providerFamilies, providerFindings, routeConflicts, sourceSubject, sourceText } from './views.ts';

export { BRIDGE_TAG, machineId } from './bridge-tag.ts';
export type { ProviderDefinition } from './definition.ts';
export { resourceName } from './names.ts';
export { ProviderRunner } from './provider-runner.ts';
export type { Provider, Update } from './provider.ts';
export type { Batch, ResourceStore } from './resource-store.ts';

export const providers: Feature = ({ api, links, log, publisher, settings, status }) => ({
  routes: (app) => providerRoutes(app, api),
  metrics: (member) => (member === null ? [] : providerFamilies(member.host, status.members())),
  clusterFindings: (state) => [
    ...(state.providerReports.size === 0 ? [] : providerFindings(state, status.members())),
    ...findingOf(lostProtection(state), { code: 'route-unprotected', subject: 'providers' }),
    ...findingOf(routeConflicts(state), {
      code: 'provider-failing',
      subject: 'conflicts',
      effect: 'One of the two gets no requests.',
    }),
  ],
  attach(member) {
    const { host } = member;
    const trust = new EndpointTrust(member);
    const ownRunners: ProviderRunner<Resource>[] = [];
    const runners: ProviderRunner<Resource>[] = [];
    /** By provider. Each has the id of the finding from the provider's report, but no grace period. */
    const lasting = new Map<string, Finding>();
    const context = { settings, log, state: () => host.state, level: () => clusterLevel(host.state) };
    const taskOf = (definition: ProviderDefinition) => {
      const { name, scope } = definition;
      const source = scope === 'node' ? { provider: name, node: settings.nodeId } : { provider: name };
      const store = new SourceStore(host, source, api.sealing);
      if (!definition.isEnabled(settings)) return () => reportDisabled(host, source, store);
      // On a slow machine, loading the code can block this thread for longer than an election timeout.
      const load = () => definition.load(context).finally(host.announceBusy());
      const onUpdate = (update: Update): void => {
        if (scope === 'node') trust.accept(name, update);
        if (update.type === 'error' && update.needsOperator === true) {
          const summary = `${sourceText(source)}: ${update.message}`;
          lasting.set(name, { code: 'provider-failing', subject: sourceSubject(source), summary });
        } else lasting.delete(name);
      };
      const runner = new ProviderRunner({ name, scope, load, store, host, log, onUpdate });
      if (scope === 'node') {
        trust.expect(name);
        ownRunners.push(runner);
      }
      runners.push(runner);
      return () => Promise.resolve(runner.start());
    };
    const { leader = [], node = [] } = Object.groupBy(links.providers ?? [], ({ scope }) => scope);
    const checkOutcomes = (): void => {
      for (const runner of runners) runner.checkOutcome();
    };
    return {
      start() {
        member.service('failedChecks').on('failure', (pool, id) => trust.noteFailure(pool, id));
        for (const runner of ownRunners) runner.startReading();
      },
      prepareRouting: () => trust.prepare(),
      onNodeRound() {
        trust.checkSources();
        member.service('checkPlan').require(trust.unwatchedPools());
      },
      conditions: () => ({ listenerErrors: trust.unreadyReasons() }),
      findings: () => [
        ...lasting.values(),
        ...findingOf(trust.warnings(), {
          code: 'provider-failing',
          subject: `${settings.nodeId}/unconfirmed`,
          effect: 'That node sends their requests to the other backends.',
          graceMs: RESTART_GRACE_MS,
        }),
        ...findingOf(trust.bridgeWarnings(), {
          code: 'provider-failing',
          subject: `${settings.nodeId}/bridge`,
          effect: 'That node responds with 503 if the pool has no other backends.',
        }),
      ],
      leaderTasks: [
        ...leader.map((definition) => ({ phase: 'providers' as const, run: taskOf(definition) })),
        { run: () => withdrawStaleReports(host, log) },
      ],
      nodeTasks: [...node.map(taskOf), () => reportListenerFailures(host, publisher)],
      onChange(changes) {
        if (changes.notices.provided) trust.refresh();
        else trust.checkSources();
        // The leader may have withdrawn resources of this node while it did not respond.
        if (changes.members.includes(host.nodeId)) for (const runner of ownRunners) runner.resync();
        // The listener failures of a member count only while it is alive.
        if (changes.notices.provided || changes.members.length > 0) checkOutcomes();
      },
      onRestore() {
        trust.refresh();
        checkOutcomes();
      },
      close() {
        for (const runner of runners) runner.stop();
      },
    };
  },
});

/** Reports that nothing updates the resources of a provider that has run before. */
async function reportDisabled({ state, nodeId }: ClusterHost, source: Source, store: SourceStore): Promise<void> {
  if (!state.providerReports.has(sourceKey(source))) return;
  const error = `${source.node === undefined ? 'the leader' : 'node'} ${nodeId} lacks its settings`;
  await store.report({ condition: 'disabled', error, problems: [] });
}
