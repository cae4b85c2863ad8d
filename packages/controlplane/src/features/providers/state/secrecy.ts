/** Removes private keys and the values of secrets from what providers have submitted. */
import { REDACTED } from '../../../state/secrecy.ts';
import type { ProviderUpdate } from './commands.ts';
import type { ResourceKey } from './resources.ts';
import type { SubmissionRow } from './tables.ts';

const HAS_SECRETS: Readonly<Record<ResourceKey['kind'], boolean>> = {
  address: false,
  secret: true,
  certificate: true,
  pool: false,
  endpoints: false,
  listener: false,
  route: false,
  host: false,
};

export function redactSubmission(row: SubmissionRow): SubmissionRow {
  if (!HAS_SECRETS[row.kind]) return row;
  // Without its fingerprint, the provider submits the resource again.
  return { ...row, claims: row.claims.map((claim) => ({ ...claim, value: null, fingerprint: '' })) };
}

export function redactUpdate(command: ProviderUpdate): ProviderUpdate {
  const hidden = { value: REDACTED, fingerprint: REDACTED };
  return { ...command, put: command.put.map((item) => (HAS_SECRETS[item.kind] ? { ...item, ...hidden } : item)) };
}
