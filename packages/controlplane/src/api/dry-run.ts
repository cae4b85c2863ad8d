/**
 * A change of the configuration before it is proposed: what it would do (`?dryRun=true`), and the checks that need more
 * than the replicated state may use, such as a crypto library and the time of day.
 */
import { type FaultDetail, FlotillaError } from '@flotilla/shared';
import { type CertificateFindings, checkCertificates } from '@flotilla/shared/runtime';
import { refuseControlCharacters } from '../cluster/control-characters.ts';
import { refuseDnsErrors } from '../cluster/dns-errors.ts';
import type { ClusterHost, Draft } from '../host/cluster-host.ts';
import { levelWaitMs } from '../limits.ts';
import type { Keyring } from '../secrets/keyring.ts';
import { clusterLevel, type ConfigCommand, findAhead, type Preview, previewConfigCommand } from '../state/index.ts';
import { revisionMismatch } from './revision.ts';

/** Answers the difference; nothing is proposed. */
export function dryRun(
  host: ClusterHost,
  draft: Draft,
  { keyring, warned }: { readonly keyring: Keyring; readonly warned: readonly FaultDetail[] },
): object {
  const { ifMatch } = draft as { readonly ifMatch?: number };
  const { revision } = host;
  if (ifMatch !== undefined && ifMatch !== revision) throw revisionMismatch(revision);
  refuseControlCharacters(host, draft);
  refuseDnsErrors(host.state, draft);
  const preview = previewed(host, draft);
  const findings = certificateFindings(preview, keyring);
  const { changed, created, summary, diff } = preview;
  const warnings = [...preview.warnings, ...findings.warnings, ...warned];
  return { dryRun: true, revision, changed, created, summary, warnings, diff };
}

/**
 * Throws INVALID_CONFIG where certificates cannot be used, CONFLICT where an older member would not understand the change.
 * Costs little for changes that bring no certificate, but during an upgrade.
 */
export async function checkBeforeProposal(host: ClusterHost, draft: Draft, keyring: Keyring): Promise<void> {
  refuseControlCharacters(host, draft);
  const ahead = findAhead(host.state, { v: 1, ...draft } as ConfigCommand);
  // A new cluster begins at the first level, and is raised as soon as its members have said what they speak.
  if (ahead?.isSoon === true && ahead.isAll) await whenLevel(host, ahead.level);
  refuseAhead(host, draft);
  refuseDnsErrors(host.state, draft);
  if (bringsCertificates(draft)) certificateFindings(previewed(host, withoutConditions(draft)), keyring);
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

function certificateFindings({ after }: Accepted, keyring: Keyring): CertificateFindings {
  const opened = after.certificates.map((certificate) => {
    const key = keyring.open(certificate.name, certificate.keyPem);
    // One that was there before and cannot be decrypted here is told by /ready, and is no fault of this change.
    return { ...certificate, keyPem: key.ok ? key.text : '' };
  });
  const findings = checkCertificates(opened, Date.now());
  if (findings.faults.length > 0)
    throw new FlotillaError('INVALID_CONFIG', 'a certificate or key is invalid', { details: findings.faults });
  return findings;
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
