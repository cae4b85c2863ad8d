/** The leader's task that removes the certificates of apps once their successors are issued, if no command has done so. */
import { markAdmitted } from '../../host/admitted.ts';
import type { Draft } from '../../host/cluster-host.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { EMPTY_DELTA } from '../configuration/state/index.ts';
import { CertificateChoice } from './resources/certificate-choice.ts';
import { findLeftovers } from './planning/leftovers.ts';
import { planRoutes } from './planning/plan-app.ts';
import { routesOfApps } from './resources/site.ts';
import { basisOf } from './state/basis.ts';
import { currentVersion, keyOf, liveApps, namesIn } from './state/rows.ts';
import { interimsOf } from './resources/versions.ts';

export function retirement(state: ReadonlyState): Draft | null {
  // A guard may still undo the change, and the app would then need its certificates again.
  const rows = liveApps(state).filter(
    (row) => interimsOf(row).length > 0 && !state.guardedChanges.has(String(currentVersion(row).revision)),
  );
  if (rows.length === 0) return null;
  const routes = routesOfApps(state, rows);
  const choice = new CertificateChoice(state);
  const targets = rows.map((row) => {
    const [target, leftovers] = [planRoutes(routes, row, (route) => route), interimsOf(row)];
    const origins = target.origins.map((origin) => {
      const successor = choice.chosen(origin.listener.name, origin.host, false, namesIn(leftovers, 'certificate'));
      return { ...origin, certificates: successor === null ? [] : [successor] };
    });
    return { ...target, origins, leftovers, owns: new Set(row.owns).difference(new Set(leftovers)) };
  });
  const delta = { ...EMPTY_DELTA, ...findLeftovers(state, routes, targets, { delta: EMPTY_DELTA }).removals };
  const gone = new Set(
    [...delta.removed.certificates, ...(delta.unlisted ?? [])].map((name) => keyOf('certificate', name)),
  );
  const records = rows
    .filter(({ owns }) => owns.some((key) => gone.has(key)))
    .map(({ name, owns }) => ({ name, owns: owns.filter((key) => !gone.has(key)) }));
  if (records.length === 0) return null;
  const [basis, summary] = [basisOf(state, { records, delta }), 'the successors of certificates are issued'];
  return markAdmitted({ type: 'app.change', records, delta, basis, summary, request: '' } as const);
}
