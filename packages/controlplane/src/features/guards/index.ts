/**
 * Guards: watch a change of the configuration and undo it if it does harm or is not confirmed. Shifts are guarded steps.
 * @dependsOn configuration, health, locks, overload, sites, steering, traffic
 */
import { HARM_KINDS } from '@flotilla/shared/schema';
import { type Family, family, type Labels, type Sample } from '../../metrics/exposition.ts';
import { gauge } from '../../metrics/node-families.ts';
import type { Feature } from '../../node/feature.ts';
import { whileConfigured } from '../../node/while-configured.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { guardFindings } from './findings.ts';
import { GuardLoop } from './guard-loop.ts';
import { FAILURE_COLLECT_MS } from './state/limits.ts';
import { ReportLog } from './report-log.ts';
import { guardRoutes } from './routes.ts';

/** The series exist from the start, so that an alert sees the first increase. */
const OUTCOMES = [
  ...['healthy', 'inconclusive', 'confirmed'].map((status) => [status, '']),
  ...['undone', 'undo-failed'].flatMap((status) =>
    [...HARM_KINDS, 'unconfirmed', 'aborted'].map((cause) => [status, cause]),
  ),
] as [status: string, cause: string][];

export { poolCondition } from './state/availability.ts';

export const guards: Feature = (node) => {
  const { publisher } = node;
  const log = new ReportLog();
  let collectedMs = 0;
  publisher.subscribe({
    onRouteCounts: (counts) => log.add(counts, performance.now()),
    onFailure() {
      if (performance.now() - collectedMs < FAILURE_COLLECT_MS) return;
      collectedMs = performance.now();
      publisher.collectRoutes();
    },
  });
  const readOwn = (cursor: string) => ({
    ...log.read(cursor, performance.now()),
    bindErrors: Object.fromEntries(publisher.bindErrors()),
    affected: node.gate.member?.service('conditions').affected() ?? [],
  });
  return {
    routes: (app) => guardRoutes(app, node, readOwn),
    metrics: (member) => families(member?.host.state),
    clusterFindings: guardFindings,
    attach: (member) =>
      whileConfigured(member, {
        when: ({ guardedChanges }) => guardedChanges.size > 0,
        start: () => new GuardLoop(node, member.host, readOwn),
      }),
  };
};

function families(state: ReadonlyState | undefined): Family[] {
  const total = (labels: Labels, key: string): Sample[] => (state ? [[labels, state.guardTotals.get(key) ?? 0]] : []);
  return [
    family(
      'counter',
      'flotilla_guards_reopened_total',
      'Undos that have reverted a secret, a client CA or an access rule.',
      total({}, 'reopened'),
    ),
    gauge('guards_active', 'Changes that are being watched or wait for a confirmation.', state?.guardedChanges.size),
    family(
      'counter',
      'flotilla_guards_total',
      'Guards of the cluster that have ended, by result and by the cause of an undo.',
      OUTCOMES.flatMap(([status, cause]) => total({ status, cause }, `${status}/${cause}`)),
    ),
  ];
}
