/**
 * Rejects changes that add a CNAME loop or a DNS name that is too long. The state machine accepts them, because older
 * versions do. Errors that are already stored may stay, so that they do not block unrelated changes.
 */
import { type Config, FlotillaError } from '@flotilla/shared';
import { absolute, findDnsErrors, NAME_MAX_CHARS, recordName } from '@flotilla/shared/schema';
import type { Draft } from '../../host/cluster-host.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { readDocument } from './state/history.ts';
import type { ConfigCommand, ConfigPlan } from './state/plan-result.ts';
import { previewConfigCommand } from './state/preview.ts';
import { readConfig, steeringOf } from './state/reads.ts';
import { readRollback } from './state/rollback.ts';

const ERRORS_MAX_COUNT = 100;
/** An ID of the maximum length, and a dot. */
const GENERATED_LABEL_MAX_CHARS = 64;

/** `draft` must have no preconditions, because one that fails here would skip the check. */
export function refuseDnsErrors(state: ReadonlyState, draft: Draft): void {
  if (!mayAddErrors(state, draft)) return;
  const preview = previewConfigCommand(state, { v: 1, ...draft } as ConfigCommand);
  if (preview.ok) refuseAddedErrors(state, preview.after);
}

/** For a plan that leaves `steering` alone. */
export function refusePlannedDnsErrors(state: ReadonlyState, plan: ConfigPlan): void {
  const hasPools = Object.keys({ ...plan.pools, ...plan.backends }).length > 0;
  if (hasPools && mayConcernZones(state, [plan.pools, plan.backends]))
    refuseAddedErrors(state, readDocument(state, [plan]));
}

function refuseAddedErrors(state: ReadonlyState, after: Config): void {
  const nodeIds = state.members.sortedKeys();
  const found = findDnsErrors(after, nodeIds);
  if (found.length === 0) return;
  const stored = new Set(findDnsErrors(readConfig(state), nodeIds).map(({ message }) => message));
  const details = found.filter(({ message }) => !stored.has(message)).slice(0, ERRORS_MAX_COUNT);
  if (details.length > 0) throw new FlotillaError('INVALID_CONFIG', 'some DNS names cannot be resolved', { details });
}

/** Avoids the preview, which takes long for a large configuration. Deletions are never rejected. */
function mayAddErrors(state: ReadonlyState, draft: Draft): boolean {
  if (draft.type === 'config.rollback') return Boolean(readRollback(state, draft)?.steering.dns);
  if (draft.type === 'config.replace')
    return Boolean((draft.document as { readonly steering?: { readonly dns?: unknown } } | null)?.steering?.dns);
  if (draft.type !== 'resource.put' && draft.type !== 'resource.patch') return false;
  return (draft.kind === 'pool' || draft.kind === 'backend') && mayConcernZones(state, draft);
}

/** `content` is any value that contains the changed pools and backends. */
function mayConcernZones(state: ReadonlyState, content: unknown): boolean {
  const { dns } = steeringOf(state);
  if (dns === null) return false;
  const text = JSON.stringify(content).toLowerCase();
  return dns.zones.some(({ name: zone, records }) => {
    const isLong = (name: string): boolean =>
      recordName(name, zone).length + GENERATED_LABEL_MAX_CHARS > NAME_MAX_CHARS;
    return text.includes(absolute(zone)) || records.some(({ name, service }) => service !== null && isLong(name));
  });
}
