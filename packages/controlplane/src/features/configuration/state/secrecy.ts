/** Removes private keys and the values of secrets from the rows and commands of the configuration. */
import type { HistoryRow, ListRows } from '../../../state/rows.ts';
import { REDACTED, type SecrecyOf } from '../../../state/secrecy.ts';
import type { ConfigurationTables } from './tables.ts';

type Fields = Readonly<Record<string, unknown>>;

const KEY_BLOCK = /-----BEGIN (?:[A-Z]+ )?PRIVATE KEY-----.*?(?:-----END (?:[A-Z]+ )?PRIVATE KEY-----\n?|$)/gs;

/** Older versions without an encryption key accepted a file with both the chain and the private key in `certPem`. */
export function withoutStrayKey<T extends { readonly certPem: string }>(certificate: T): T {
  const certPem = certificate.certPem.replace(KEY_BLOCK, '');
  return certPem === certificate.certPem ? certificate : { ...certificate, certPem };
}

const withoutKey = (row: ListRows['certificates']) => ({ ...withoutStrayKey(row), keyPem: '' });
const withoutValue = (row: ListRows['secrets']) => ({ ...row, value: '' });

export const CONFIGURATION_SECRECY: SecrecyOf<ConfigurationTables> = {
  listeners: 'public',
  pools: 'public',
  certificates: { redact: withoutKey },
  secrets: { redact: withoutValue },
  backends: 'public',
  settings: 'public',
  order: 'public',
  steering: 'public',
  owners: 'public',
  providedRoutes: 'public',
  endpoints: 'public',
  allocations: 'public',
  inputs: { redact: (row) => ({ ...row, secrets: [] }) },
};

/** The history has previous rows of the lists, so each list's own declaration applies to them. */
export function redactHistory(row: HistoryRow): HistoryRow {
  const undo: Record<string, unknown> = { ...row.undo };
  for (const [name, secrecy] of Object.entries(CONFIGURATION_SECRECY)) {
    if (secrecy === 'public' || undo[name] === undefined) continue;
    const redact = secrecy === 'secret' ? undefined : secrecy.redact;
    const rows = Object.entries(undo[name] as Fields);
    undo[name] = Object.fromEntries(rows.map(([key, item]) => [key, item && (redact?.(item as never) ?? null)]));
  }
  return { ...row, undo };
}

/** Keeps only the names of a document's secrets. In a partial document, an item may be just a name. */
export function redactDocument(document: unknown): unknown {
  const secrets = (document as Fields | null)?.['secrets'];
  if (secrets === undefined) return document;
  const named = (item: unknown) =>
    typeof item === 'string' ? item : { name: (item as Fields | null)?.['name'], value: REDACTED };
  return { ...(document as Fields), secrets: Array.isArray(secrets) ? secrets.map(named) : REDACTED };
}
