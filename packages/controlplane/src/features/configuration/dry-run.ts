/**
 * A change of the configuration before it is proposed: what it would do (`?dryRun=true`), and the checks that need more
 * than the replicated state may use, such as a crypto library and the time of day.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  type CertificateConfig,
  type DryRunResponse,
  type ErrorDetail,
  FlotillaError,
  rewordMessage,
  type WriteResponse,
} from '@flotilla/shared';
import { ERRORS_MAX_COUNT } from '@flotilla/shared/schema';
import { type CertificateFindings, certificatesOf, checkCertificate } from '@flotilla/shared/runtime';
import type { Serialized } from '../../api/route.ts';
import { refuseControlCharacters } from './control-characters.ts';
import { refuseDnsErrors } from './dns-errors.ts';
import type { ClusterHost, Draft } from '../../host/cluster-host.ts';
import { certificateSliceMs, levelWaitMs } from '../../limits.ts';
import type { Keyring } from '../../secrets/keyring.ts';
import {
  clusterLevel,
  type ConfigCommand,
  type ConfigPlan,
  findAhead,
  planConfigCommand,
  type Preview,
  previewConfigCommand,
  type ReadonlyState,
} from '../../state-machine/index.ts';
import { revisionMismatch } from '../../api/revision.ts';

/** The response of an endpoint that changes the configuration. */
export type WriteResult = Serialized<WriteResponse> | DryRunResponse;

/** Answers the difference; nothing is proposed. */
export async function dryRun(
  host: ClusterHost,
  draft: Draft,
  { keyring, warned }: { readonly keyring: Keyring; readonly warned: readonly ErrorDetail[] },
): Promise<DryRunResponse> {
  const { ifMatch } = draft as { readonly ifMatch?: number };
  const { revision } = host;
  if (ifMatch !== undefined && ifMatch !== revision) throw revisionMismatch(revision);
  refuseControlCharacters(host, draft);
  refuseDnsErrors(host.state, draft);
  const preview = previewed(host, draft);
  const { certificates } = preview.after;
  // Warnings about unchanged certificates are useful too, as long as there are few.
  const isWanted = (name: string): boolean => !host.hasLargeConfig || Object.hasOwn(preview.plan.certificates, name);
  const checked = certificates.flatMap((one, at) => (isWanted(one.name) ? [[at, one] as const] : []));
  const findings = await certificateFindings(checked, { keyring, all: certificates });
  const { changed, created, summary, diff } = preview;
  const warnings = [...preview.warnings.map(rewordMessage), ...findings.warnings, ...warned];
  return { dryRun: true, revision, changed, created, summary, warnings, diff };
}

/**
 * Throws INVALID_CONFIG where certificates cannot be used, CONFLICT where an older member would not understand the change.
 * Costs little for changes that bring no certificate, but during an upgrade. Returns the plan of a change that brings some, or if
 * `needsPlan` is set.
 */
export async function checkBeforeProposal(
  host: ClusterHost,
  draft: Draft,
  keyring: Keyring,
  needsPlan = false,
): Promise<ConfigPlan | null> {
  refuseControlCharacters(host, draft);
  const ahead = findAhead(host.state, { v: 1, ...draft } as ConfigCommand);
  // A new cluster begins at the first level, and is raised as soon as its members have said what they speak.
  if (ahead?.isSoon === true && ahead.isAll) await whenLevel(host, ahead.level);
  refuseAhead(host, draft);
  refuseDnsErrors(host.state, draft);
  if (!needsPlan && !bringsCertificates(draft)) return null;
  const planned = planConfigCommand(host.state, { v: 1, ...withoutConditions(draft) } as ConfigCommand);
  if (!planned.ok) throw new FlotillaError(planned.code, planned.message, { details: planned.details });
  await certificateFindings(changedCertificates(host.state, planned.plan), { keyring, all: [] });
  return planned.plan;
}

/** With their positions in the document. */
function changedCertificates(state: ReadonlyState, plan: ConfigPlan): Placed[] {
  const order = plan.order['certificates'] ?? state.order.get('certificates') ?? [];
  const changed = new Map(Object.entries(plan.certificates));
  const placed: Placed[] = [];
  order.forEach((name, at) => {
    const row = changed.get(name);
    if (row) placed.push([at, row]);
  });
  return placed;
}

/** Resolves when the cluster has the level, or after `levelWaitMs`. */
async function whenLevel(host: ClusterHost, level: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const look = (): void => void (clusterLevel(host.state) >= level && resolve());
  const stop = host.machine.onApplied(look);
  const timer = setTimeout(resolve, levelWaitMs);
  look();
  await promise;
  clearTimeout(timer);
  stop();
}

type Accepted = Extract<Preview, { readonly ok: true }>;

/** In the words of this version; once proposed, all nodes can only say what the oldest would. */
function refuseAhead(host: ClusterHost, draft: Draft): void {
  const ahead = findAhead(host.state, { v: 1, ...draft } as ConfigCommand);
  if (ahead === null) return;
  const { message, details, isAll } = ahead;
  throw new FlotillaError(isAll ? 'CONFLICT' : 'INVALID_CONFIG', message, {
    details,
    hint: 'Upgrade these members, or remove those that no longer exist (flotilla members). Until then, omit what is listed in details.',
  });
}

function previewed(host: ClusterHost, draft: Draft): Accepted {
  refuseAhead(host, draft);
  const preview = previewConfigCommand(host.state, { v: 1, ...draft } as ConfigCommand);
  if (!preview.ok) throw new FlotillaError(preview.code, preview.message, { details: preview.details });
  return preview;
}

type Placed = readonly [position: number, certificate: CertificateConfig];

async function certificateFindings(
  certificates: readonly Placed[],
  { keyring, all }: { readonly keyring: Keyring; readonly all: readonly CertificateConfig[] },
): Promise<CertificateFindings> {
  const authorities = all.flatMap(({ certPem, keyPem }) => (keyPem === '' ? certificatesOf(certPem) : []));
  const found: CertificateFindings[] = [];
  let sliceEndMs = performance.now() + certificateSliceMs;
  for (const [at, certificate] of certificates) {
    const key = keyring.open(certificate.name, certificate.keyPem);
    // One that was there before and cannot be decrypted here is told by /ready, and is no fault of this change.
    const opened = { ...certificate, keyPem: key.ok ? key.text : '' };
    found.push(checkCertificate(opened, `certificates[${at}]`, { authorities, nowMs: Date.now() }));
    if (performance.now() < sliceEndMs) continue;
    await nextTurn();
    sliceEndMs = performance.now() + certificateSliceMs;
  }
  const details = found.flatMap(({ errors: faults }) => faults).slice(0, ERRORS_MAX_COUNT);
  if (details.length > 0) throw new FlotillaError('INVALID_CONFIG', 'a certificate or key is invalid', { details });
  return { errors: [], warnings: found.flatMap(({ warnings }) => warnings).slice(0, ERRORS_MAX_COUNT) };
}

/** They are for the log to judge: a repeated request may have met them the first time. */
function withoutConditions(draft: Draft): Draft {
  const { ifMatch: _revision, ifAbsent: _absent, ...rest } = draft as Draft & { ifMatch?: number; ifAbsent?: boolean };
  return rest as Draft;
}

function bringsCertificates(draft: Draft): boolean {
  if (draft.type === 'config.replace') {
    const { certificates } = (draft.document ?? {}) as { readonly certificates?: unknown };
    return Array.isArray(certificates) && certificates.length > 0;
  }
  return (draft.type === 'resource.put' || draft.type === 'resource.patch') && draft.kind === 'certificate';
}
