/**
 * The certificate of a node that has the key of the CA, or derives it from the cluster secret. The node issues it at
 * each start and once a day, and keeps it only in memory. It therefore needs no peer and no writable file, and it does
 * not matter how long the node was off.
 */
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TlsFiles } from '@flotilla/controlplane';
import { DATA_FILES, errorText, isWildcard } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { OWN_CERTIFICATE_CHECK_MS, OWN_CERTIFICATE_DAYS, OWN_CERTIFICATE_RENEW_MS } from './limits.ts';
import type { NodeSettings } from './settings/index.ts';

interface CertificateRequest {
  readonly nodeId: string;
  readonly hosts: readonly string[];
  readonly days: number;
  readonly startsWithAuthority: boolean;
}

/** Provided by the caller, so that only the CLI depends on the X.509 library. */
export interface Issuer {
  issue(authority: TlsFiles, request: CertificateRequest): Promise<TlsFiles>;
  /** `chainPem` has the certificates that a node must send after its own. */
  derive(clusterSecret: string): Promise<TlsFiles & { readonly trustedPem: string; readonly chainPem: string }>;
}

export const issuesOwnCertificate = ({ authority, tlsFromSecret }: NodeSettings): boolean =>
  authority !== null || tlsFromSecret;

/** Adds a new certificate for the name and addresses in `running`, if the node issues its own. */
export async function withOwnCertificate(
  settings: NodeSettings,
  issuer: Issuer | undefined,
  running = settings,
): Promise<NodeSettings> {
  if (!issuesOwnCertificate(settings)) return settings;
  if (issuer === undefined) throw new Error('tlsCaKey and tlsFromSecret are supported only by "flotilla node"');
  const { authority } = settings;
  if (authority === null) {
    const derived = await issuer.derive(settings.clusterSecret ?? '');
    const { certPem, keyPem: key } = await issuer.issue(derived, requestOf(running));
    const cert = certPem + derived.chainPem;
    return { ...settings, tls: { ca: derived.trustedPem, cert, key }, apiTls: { cert, key } };
  }
  const { certPem: cert, keyPem: key } = await issuer.issue(authority, requestOf(running));
  // The API also sends the CA certificate, which `flotilla join` compares with the fingerprint in its token.
  return { ...settings, tls: { ca: authority.trustedPem, cert, key }, apiTls: { cert: cert + authority.certPem, key } };
}

function requestOf({ nodeId, apiListen, apiAdvertise, raftListen, raftAdvertise }: NodeSettings): CertificateRequest {
  const advertised = [apiAdvertise, raftAdvertise ?? raftListen].flatMap((address) => address?.host ?? []);
  const listening = isWildcard(apiListen.host) ? ['localhost', '127.0.0.1', '::1'] : [apiListen.host];
  // With the start date of the CA, peers accept the certificate even if this machine's clock is ahead.
  return { nodeId, hosts: [...advertised, ...listening], days: OWN_CERTIFICATE_DAYS, startsWithAuthority: true };
}

/** Writes a derived CA to the data directory, for clients of the API. The node itself does not need the file. */
export async function publishAuthority({ tlsFromSecret, tls, dataDir }: NodeSettings, log: Logger): Promise<void> {
  if (!tlsFromSecret || tls === null) return;
  const file = join(dataDir, DATA_FILES.apiCa);
  try {
    await mkdir(dataDir, { recursive: true });
    await writeFile(`${file}.new`, tls.ca);
    await rename(`${file}.new`, file);
  } catch (error) {
    log.warn(`cannot write ${file}: ${errorText(error)}`);
  }
}

/**
 * Calls `renew` once a day until it succeeds, and returns a function that stops this. It polls the wall clock, because
 * a long timer would miss a suspended machine or a corrected clock.
 */
export function renewDaily(
  renew: () => Promise<boolean>,
  { nowMs = Date.now, checkMs = OWN_CERTIFICATE_CHECK_MS } = {},
): () => void {
  let renewedMs = nowMs();
  const check = async (): Promise<void> => {
    const atMs = nowMs();
    if (Math.abs(atMs - renewedMs) >= OWN_CERTIFICATE_RENEW_MS && (await renew())) renewedMs = atMs;
  };
  const timer = setInterval(() => void check(), checkMs).unref();
  return () => clearInterval(timer);
}
