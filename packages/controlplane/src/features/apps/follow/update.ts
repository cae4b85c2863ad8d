/** Plans an app's current file again, because a certificate was issued or the cluster offers other ones. */
import { FlotillaError, isSame, LEVEL_OF } from '@flotilla/shared';
import { siteOf } from '@flotilla/shared/apps';
import { clusterLevel, type ReadonlyState } from '../../../state-machine/index.ts';
import { planDelta } from '../../configuration/state/index.ts';
import { parseApp } from '../input/parse.ts';
import { Batch } from '../planning/batch.ts';
import { planApp } from '../planning/plan-app.ts';
import { proposalOf } from '../planning/proposal.ts';
import type { Options, Target, Wish } from '../planning/target.ts';
import type { NodePorts } from '../resources/client-ports.ts';
import { appOf, expansionOf } from '../resources/versions.ts';
import { basisOf } from '../state/basis.ts';
import type { AppChange, AppRecord } from '../state/commands.ts';
import { currentVersion } from '../state/rows.ts';
import type { AppRow, VersionContent } from '../state/tables.ts';

export type Update = Pick<AppChange, 'type' | 'records' | 'delta' | 'basis' | 'summary' | 'request'>;

/**
 * Returns one command for these apps, or null if they are up to date. It keeps their edits, and leaves out an app whose
 * file no longer fits or conflicts with them: the next `apply` reports that to its owner.
 */
export function updateOf(state: ReadonlyState, rows: readonly AppRow[], node: NodePorts): Update | null {
  const options: Options = { edits: 'merge', node };
  const wishes = rows.flatMap(wishOf);
  const batch = new Batch(state, wishes, options);
  const targets = wishes.flatMap((wish) => unlessRefused(() => planApp(batch, wish)) ?? []).filter(isApplicable);
  const proposal = unlessRefused(() => proposalOf(state, batch.routes, targets, options));
  if (proposal?.records.length === 0) return null;
  if (proposal === null || !planDelta(state, proposal.delta).ok) {
    // One app must not hold up the others.
    const single = rows.length > 1 ? rows.values().map((row) => updateOf(state, [row], node)) : [].values();
    return single.find((update) => update !== null) ?? null;
  }
  const { delta } = proposal;
  const isInPlace = clusterLevel(state) >= LEVEL_OF.assignedCertificates;
  const records = proposal.records.map(({ name, owns, version }): AppRecord => {
    if (version === undefined) return { name, owns };
    return isInPlace ? { name, owns, expansion: version.expansion } : { name, owns, version: asFile(version) };
  });
  const subject = records.length === 1 ? `app ${records[0]?.name}` : `${records.length} apps`;
  const summary = `certificates and redirects of ${subject} updated`;
  return { type: 'app.change', records, delta, basis: basisOf(state, { records, delta }), summary, request: '' };
}

const asFile = ({ app, expansion }: VersionContent): VersionContent => ({ app, expansion });

/** Like a rollback to the current version, it keeps the defaults, states and renewals that the app has. */
function wishOf(row: AppRow): Wish[] {
  const version = currentVersion(row);
  const parsed = parseApp(appOf(version));
  return parsed.ok ? [{ ...parsed.value, prefix: '', warnings: [], restores: version.revision, isUpdate: true }] : [];
}

function unlessRefused<T>(plan: () => T): T | null {
  try {
    return plan();
  } catch (error) {
    if (error instanceof FlotillaError) return null;
    throw error;
  }
}

/** An expansion from another release may differ in more than certificates and redirects, which only `apply` may change. */
function isApplicable({ conflicts, takesOver, previous, version, leftovers }: Target): boolean {
  if (previous === undefined || conflicts.length + takesOver.length > 0) return false;
  return version === undefined || leftovers.length > 0 || !isSame(httpsOf(version), httpsOf(currentVersion(previous)));
}

function httpsOf(version: VersionContent) {
  const { listeners, certificates } = expansionOf(version);
  const parts = listeners.map(({ protocol, tls, routes }) => [
    protocol,
    tls?.certificates,
    [...new Set(routes.map((route) => `${siteOf(route)} ${route.redirect?.scheme === 'https'}`))],
  ]);
  return [parts, certificates];
}
