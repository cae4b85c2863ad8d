/**
 * Checks and encrypts a change of the configuration before it enters the log. `ClusterHost.propose` refuses a change
 * that has not been admitted, so no entrance can skip this. A dry run makes the same checks.
 */
import { type DryRunResponse, FlotillaError, rewordMessage } from '@flotilla/shared';
import { sizeOf } from '@flotilla/shared/schema';
import { revisionMismatch } from '../../api/revision.ts';
import { markAdmitted } from '../../host/admitted.ts';
import type { ClusterHost, Draft } from '../../host/cluster-host.ts';
import { largestIn, limitOf, refuseEstimate, refuseSize, sizeOfState } from '../../host/size-limit.ts';
import { contentOf, mayHaveSecrets, sealDraft, type Sealing } from '../../secrets/seal-draft.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { heldHint } from '../../state/held-version.ts';
import { checkPlannedCertificates, refuseUndecryptable } from './certificate-checks.ts';
import { refuseContentErrors } from './content-checks.ts';
import { refuseDnsErrors } from './dns-errors.ts';
import { plannedMistakes } from './planned-mistakes.ts';
import { plannedRouteWarnings } from './route-warnings.ts';
import { planConfigCommand } from './state/config-commands.ts';
import type { ConfigCommand, ConfigPlan } from './state/plan-result.ts';
import { stateAfter } from './state/planned-state.ts';
import { previewConfigCommand } from './state/preview.ts';
import { readConfig } from './state/reads.ts';
import { versionMismatch } from './state/resource-version.ts';
import { readRollback } from './state/rollback.ts';
import { findUnsupportedFields } from './state/unsupported-fields.ts';

/** Defaults and encryption make an item at most this many times as large. */
const STORED_SIZE_MAX_RATIO = 4;

export interface Admission {
  /** The change to propose. Its author and preconditions may still be set. */
  readonly draft: Draft;
  /** Null if the change needed no plan. The state machine then validates it. */
  readonly plan: ConfigPlan | null;
}

interface Options {
  readonly needsPlan?: boolean;
  /** Set for a rollback that is sent as a document. No rollback is refused for its size. */
  readonly restores?: boolean;
}

/**
 * Throws INVALID_CONFIG, or CONFLICT if an older member would not understand the change. Planning is slow for a large
 * configuration, so without `needsPlan` it is skipped unless the change may have certificates or secrets, or may
 * exceed the size limit.
 */
export async function admit(
  host: ClusterHost,
  sealing: Sealing,
  given: Draft,
  { needsPlan = false, restores = false }: Options = {},
): Promise<Admission> {
  // The change may refer to a revision or a secret that was just stored through another node.
  const isRollback = given.type === 'config.rollback';
  if (isRollback) await host.read('linearizable');
  if (!restores) refuseLargeInput(host.state, contentOf(given));
  const draft = markAdmitted(sealAndCheck(host.state, sealing, given));
  if (!needsPlan && (mayHaveSecrets(draft) || mayExceedSize(host.state, draft))) await host.read('linearizable');
  else if (!needsPlan && !isRollback && !hasCertificates(draft)) return { draft, plan: null };
  const planned = planConfigCommand(host.state, commandOf(withoutConditions(draft)));
  // A retried rollback may have succeeded, and its revision may have left the history since.
  if (!planned.ok && isRollback && planned.code === 'NOT_FOUND') return { draft, plan: null };
  if (!planned.ok) {
    // The change may be invalid only because its resource has changed or is gone, so the client should read it again.
    const command = commandOf(draft);
    const mismatch = 'ifVersion' in command ? versionMismatch(host.state, command) : null;
    const { code, message, details } = mismatch?.ok === false ? mismatch : planned;
    throw new FlotillaError(code, message, { details });
  }
  if (!restores) refuseGrowth(host.state, given, planned.plan);
  await checkPlan(host.state, sealing, planned.plan, false);
  return { draft, plan: planned.plan };
}

/** Validates a change and returns its diff without proposing it. */
export async function preview(
  host: ClusterHost,
  sealing: Sealing,
  given: Draft,
  { restores = false }: Pick<Options, 'restores'> = {},
): Promise<DryRunResponse> {
  const { ifMatch } = given as { readonly ifMatch?: number };
  const { revision } = host;
  if (ifMatch !== undefined && ifMatch !== revision) throw revisionMismatch(revision);
  if (!restores) refuseLargeInput(host.state, contentOf(given));
  const planned = previewConfigCommand(host.state, commandOf(sealAndCheck(host.state, sealing, given)));
  if (!planned.ok) throw new FlotillaError(planned.code, planned.message, { details: planned.details });
  if (!restores) refuseGrowth(host.state, given, planned.plan);
  // Warnings about unchanged certificates are useful too, as long as there are few.
  const found = await checkPlan(host.state, sealing, planned.plan, !host.hasLargeConfig);
  const { changed, created, summary, diff } = planned;
  const warnings = [
    ...planned.warnings.map(rewordMessage),
    ...plannedRouteWarnings(host.state, given, planned.plan),
    ...found,
    ...plannedMistakes(host.state, given, planned, sealing.keyring),
  ];
  return { dryRun: true, revision, changed, created, summary, warnings, diff };
}

function sealAndCheck(state: ReadonlyState, sealing: Sealing, given: Draft): Draft {
  const draft = sealDraft(sealing, given);
  const value = draft.type === 'config.rollback' ? readRollback(state, draft) : contentOf(draft);
  refuseContentErrors({ kind: 'kind' in draft ? draft.kind : 'document', value }, () => readConfig(state));
  refuseUnsupportedFields(state, draft);
  refuseDnsErrors(state, withoutConditions(draft));
  return draft;
}

/** Refuses a document or resource that alone exceeds the size limit, before validation adds its defaults. */
export function refuseLargeInput(state: ReadonlyState, value: unknown): void {
  refuseEstimate(state, sizeOf(value), largestIn(value));
}

function mayExceedSize(state: ReadonlyState, draft: Draft): boolean {
  const content = contentOf(draft);
  if (content === null) return false;
  return sizeOfState(state) + STORED_SIZE_MAX_RATIO * sizeOf([content], 'pools') > limitOf(state);
}

function refuseGrowth(state: ReadonlyState, draft: Draft, plan: ConfigPlan): void {
  // Backends must be drained and weighted, and mistakes undone, whatever the size is.
  if (draft.type === 'backend.set' || draft.type === 'config.rollback') return;
  refuseSize(state, stateAfter(state, plan), largestIn(contentOf(draft)));
}

function checkPlan(state: ReadonlyState, { keyring }: Sealing, plan: ConfigPlan, warnsOfAll: boolean) {
  refuseUndecryptable(state, plan, keyring);
  return checkPlannedCertificates(state, plan, { keyring, warnsOfAll });
}

/** The state machine could only give the oldest version's less helpful error. */
function refuseUnsupportedFields(state: ReadonlyState, draft: Draft): void {
  const ahead = findUnsupportedFields(state, commandOf(draft));
  if (ahead === null) return;
  const { message, details, isAll, isSoon, level } = ahead;
  // The level is about to be raised, so only the errors that remain afterwards need to be corrected.
  const later = isSoon && !isAll ? planConfigCommand(state, commandOf(draft), level) : null;
  if (later?.ok === false) throw new FlotillaError(later.code, later.message, { details: later.details });
  throw new FlotillaError(isAll ? 'CONFLICT' : 'INVALID_CONFIG', message, {
    details,
    hint:
      heldHint(state) ??
      'Upgrade these members, or remove those that no longer exist (flotilla members). Until then, omit what is listed in details.',
  });
}

const commandOf = (draft: Draft) => ({ v: 1, ...draft }) as ConfigCommand;

/**
 * Removes the preconditions, which the state machine evaluates. A retried request may have met them the first time, and
 * this node may be behind the state that they name.
 */
function withoutConditions(draft: Draft): Draft {
  const {
    ifMatch: _revision,
    ifAbsent: _absent,
    ifVersion: _version,
    ...rest
  } = draft as Draft & Partial<Record<'ifMatch' | 'ifAbsent' | 'ifVersion', unknown>>;
  return rest as Draft;
}

function hasCertificates(draft: Draft): boolean {
  if (draft.type === 'config.replace') {
    const { certificates } = (draft.document ?? {}) as { readonly certificates?: unknown };
    return Array.isArray(certificates) && certificates.length > 0;
  }
  return (draft.type === 'resource.put' || draft.type === 'resource.patch') && draft.kind === 'certificate';
}
