/**
 * Are these certificates, and is each key its own? The check that needs a crypto library and the time of day, so it is made
 * by whoever proposes a configuration, before it is proposed, and never by the replicated state.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { errorText, type FaultDetail } from '../errors.ts';
import { chainAdvice, missingIssuer } from './certificate-chain.ts';
import type { CertificateConfig } from './config.ts';

const DAY_MS = 86_400_000;
/** Sooner than that, the end of a certificate is worth a warning. */
export const CERTIFICATE_WARN_MS = 14 * DAY_MS;
const PEM_BLOCK = /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[^-]+-----END (?:X509 |TRUSTED )?CERTIFICATE-----/g;

export interface CertificateFindings {
  readonly faults: readonly FaultDetail[];
  /** Allowed, but worth a look: expired, soon to expire, or without an intermediate certificate. */
  readonly warnings: readonly FaultDetail[];
}

/** Paths are those of the whole document: `certificates[2].keyPem`. */
export function checkCertificates(certificates: readonly CertificateConfig[], nowMs: number): CertificateFindings {
  const authorities = certificates
    .filter(({ keyPem }) => keyPem === '')
    .flatMap(({ certPem }) => certificatesOf(certPem));
  const all = certificates.map((one, at) => checkCertificate(one, `certificates[${at}]`, { authorities, nowMs }));
  return { faults: all.flatMap(({ faults }) => faults), warnings: all.flatMap(({ warnings }) => warnings) };
}

/** `authorities`: private CAs that clients are assumed to know. Takes about a millisecond. */
export function checkCertificate(
  certificate: CertificateConfig,
  path: string,
  { authorities, nowMs }: { readonly authorities: readonly X509Certificate[]; readonly nowMs: number },
): CertificateFindings {
  const faults: FaultDetail[] = [];
  const warnings: FaultDetail[] = [];
  const chain = parseChain(certificate.certPem, `${path}.certPem`, faults);
  // OpenSSL stops reading there without an error.
  if (/CERTIFICATE-----[ \t]*-----BEGIN/.test(certificate.certPem))
    faults.push({ path: `${path}.certPem`, message: 'needs a line break between two certificates' });
  for (const one of chain) warnOfAge(one, `${path}.certPem`, nowMs, warnings);
  if (certificate.keyPem === '') return { faults, warnings };
  checkKey(certificate.keyPem, chain[0], `${path}.keyPem`, faults);
  if (faults.length === 0 && mayBeRefused(chain)) checkUsable(certificate, path, faults);
  const missing = missingIssuer(chain, authorities);
  if (missing !== null)
    warnings.push({ path: `${path}.certPem`, message: `"${nameOf(chain[0])}" ${chainAdvice(missing)}` });
  return { faults, warnings };
}

/** Creating a TLS context takes as long as all other checks, so it is left out for the usual kinds of certificates. */
function mayBeRefused(chain: readonly X509Certificate[]): boolean {
  return chain.some(({ publicKey, signatureAlgorithm = '' }) => {
    const { modulusLength = 0, namedCurve = '' } = publicKey.asymmetricKeyDetails ?? {};
    const isUsualKey = modulusLength >= 2_048 || ['prime256v1', 'secp384r1'].includes(namedCurve);
    return !isUsualKey || !/sha(256|384|512)/i.test(signatureAlgorithm);
  });
}

function checkUsable({ certPem, keyPem }: CertificateConfig, path: string, faults: FaultDetail[]): void {
  try {
    createSecureContext({ cert: certPem, key: keyPem });
  } catch (error) {
    faults.push({ path: `${path}.certPem`, message: `cannot be used for TLS: ${errorText(error)}` });
  }
}

/** Every certificate of a PEM text, in its order; what cannot be read is left out. */
export function certificatesOf(pem: string): X509Certificate[] {
  return parseChain(pem, '', []);
}

function parseChain(pem: string, path: string, faults: FaultDetail[]): X509Certificate[] {
  const blocks = pem.match(PEM_BLOCK) ?? [];
  if (blocks.length === 0) faults.push({ path, message: 'has no complete PEM certificate' });
  return blocks.flatMap((block, at) => {
    try {
      return [new X509Certificate(block)];
    } catch (error) {
      faults.push({ path, message: `certificate ${at + 1} of ${blocks.length} cannot be read: ${errorText(error)}` });
      return [];
    }
  });
}

function warnOfAge(certificate: X509Certificate, path: string, nowMs: number, warnings: FaultDetail[]): void {
  const name = nameOf(certificate);
  const endMs = Date.parse(certificate.validTo);
  if (endMs < nowMs) warnings.push({ path, message: `"${name}" expired on ${certificate.validTo}` });
  else if (endMs - nowMs < CERTIFICATE_WARN_MS)
    warnings.push({ path, message: `"${name}" expires on ${certificate.validTo}` });
  if (Date.parse(certificate.validFrom) > nowMs) {
    warnings.push({ path, message: `"${name}" is not valid before ${certificate.validFrom}` });
  }
}

const nameOf = (certificate: X509Certificate | undefined): string => certificate?.subject.replaceAll('\n', ', ') ?? '';

function checkKey(pem: string, leaf: X509Certificate | undefined, path: string, faults: FaultDetail[]): void {
  let key: KeyObject;
  try {
    key = createPrivateKey(pem);
  } catch {
    // The library's own message may quote from the key.
    faults.push({
      path,
      message: 'is not a private key that can be read; one with a passphrase has to be decrypted first',
    });
    return;
  }
  if (leaf !== undefined && !leaf.checkPrivateKey(key)) {
    faults.push({ path, message: 'is not the key of the first certificate in certPem' });
  }
}
