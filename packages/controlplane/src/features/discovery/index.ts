/**
 * DNS discovery: the leader resolves the DNS names of pools and commits the backends that it finds.
 * @dependsOn configuration, health, locks, providers
 */
import { list } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import type { MemberHooks } from '../../node/member-hooks.ts';
import { whileConfigured } from '../../node/while-configured.ts';
import { ProviderRunner } from '../providers/index.ts';
import { DnsProvider } from './dns-provider.ts';
import { DnsStore } from './dns-store.ts';
import { FailureReports } from './failure-reports.ts';
import { discoveryFamilies } from './metrics.ts';
import { discoveryFindings, discoveryViews } from './views.ts';

export const discovery: Feature = ({ api, gate, log, peerLinks, publisher }) => ({
  routes: (app) =>
    routeGroup(app, api, 'observation').read('GET /v1/discoveries', {
      summary: 'List the backends discovered by DNS. `fault` explains why they may be stale or incomplete',
      handle: (host, request) => list(host, request, discoveryViews(host)),
    }),
  metrics: (member) => discoveryFamilies(member?.host),
  clusterFindings: () => (gate.member === null ? [] : discoveryFindings(gate.member.host)),
  attach(member) {
    const { host } = member;
    const provider = new DnsProvider(host);
    const store = new DnsStore(host, log);
    const load = () => Promise.resolve(provider);
    const runner = new ProviderRunner({ name: 'dns', scope: 'leader', load, store, host, log });
    const reports = new FailureReports(host, peerLinks, (failure) => provider.noteFailure(failure));
    publisher.subscribe({ onFailure: (line) => reports.noteAttempt(line) });
    member.service('failedChecks').on('failure', (pool, id, code) => reports.noteCheck({ pool, id }, code));
    const run = (): void => {
      runner.start();
      provider.poll();
    };
    const connect = (): void => reports.connect();
    const links = whileConfigured(member, {
      when: ({ discoveries }) => discoveries.size > 0,
      start: () => ({ onNodeRound: connect, close: connect }),
    });
    const hooks: MemberHooks = {
      leaderTasks: [{ phase: 'providers', run }],
      watchEvents: ({ notices: { discovered = [] } }) => discovered.map((data) => ({ type: 'discovery', data })),
      close() {
        reports.close();
        runner.stop();
      },
    };
    return [hooks, links];
  },
});
