/** Reads what the providers that run on each node have reported. */
import { isObject } from '@flotilla/shared';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { resourceKey } from './state/reads.ts';
import type { ReportRow } from './state/reports.ts';
import type { Endpoint } from './state/resources.ts';
import type { Claim } from './state/tables.ts';

export function nodeReports({ providerReports }: ReadonlyState): ReportRow[] {
  return [...providerReports.entries()].flatMap(([, report]) => (report.node === undefined ? [] : report));
}

/** Whether the node is alive and can read its source, according to the replicated state. */
export function isCurrent({ members }: ReadonlyState, { node = '', condition }: ReportRow): boolean {
  return condition === 'running' && members.get(node)?.alive === true;
}

export function hasOrigin({ listing }: ReportRow, origin = ''): boolean {
  return origin !== '' && listing?.origin === origin;
}

export function endpointClaims({ submissions }: ReadonlyState, pool: string): readonly Claim[] {
  return submissions.get(resourceKey({ kind: 'endpoints', name: pool }))?.claims ?? [];
}

/** A claim is stored even if it is malformed. */
export function endpointsOf({ value }: Claim): Endpoint[] {
  if (!Array.isArray(value)) return [];
  return value.filter((item: unknown): item is Endpoint => isObject(item) && typeof item['address'] === 'string');
}
