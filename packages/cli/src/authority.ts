/**
 * A private certificate authority for the nodes of a cluster. Creates the CA, issues node certificates and parses
 * certificates. Works on PEM strings only; `files.ts` does the file I/O.
 */
import 'reflect-metadata';
import {
  createECDH,
  createPrivateKey,
  createPublicKey,
  hash,
  randomBytes,
  scryptSync,
  X509Certificate as NodeCertificate,
} from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type JsonGeneralName,
  KeyUsageFlags,
  KeyUsagesExtension,
  PemConverter,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { parseClusterSecrets } from '@flotilla/shared';
import { issuerOf, subjectOf } from '@flotilla/shared/runtime';

/** The Web Crypto key pair type, as Node declares it. */
type KeyPair = Awaited<ReturnType<typeof generateKeys>>;

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const DAY_MS = 86_400_000;
/** Certificates are backdated by this much, to tolerate nodes whose clocks are behind. */
const BACKDATED_MS = 3_600_000;
/** A clock that shows an earlier time is certainly wrong, as on a machine without a hardware clock. */
const EARLIEST_NOW_MS = Date.UTC(2026, 0, 1);
/** A CA is trusted because it is configured, so a later start date would only make it depend on its creator's clock. */
const AUTHORITY_START = new Date(0);
const SERIAL_BYTES = 16;
/** RFC 5280 gives this date to certificates that do not expire. */
const NO_EXPIRY = new Date('9999-12-31T23:59:59Z');
/** All versions must derive the same CA, so these never change. Any client can test guesses against a certificate. */
const DERIVATION = { salt: 'flotilla cluster CA v1', cost: 16_384, keyBytes: 32, nameChars: 16 };

export interface PemPair {
  readonly certPem: string;
  readonly keyPem: string;
}

export interface IssueRequest {
  readonly nodeId: string;
  /** Host names and IP addresses of the node, in addition to its id. */
  readonly hosts: readonly string[];
  readonly days: number;
  /** Makes the certificate valid from the start date of the CA, instead of from now. */
  readonly startsWithAuthority?: boolean;
}

export async function createAuthority(name: string, days: number): Promise<PemPair> {
  const keys = await generateKeys();
  const certificate = await X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(),
    name: [{ CN: [name] }],
    notBefore: AUTHORITY_START,
    notAfter: new Date(plausibleNowMs() + days * DAY_MS),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      // A path length of 0 forbids intermediate CAs.
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certPem: pem(certificate), keyPem: await exportKey(keys) };
}

export interface DerivedAuthority extends PemPair {
  /** The CAs of all accepted secrets. */
  readonly trustedPem: string;
  /** This CA, certified by each of the others. With it, peers and clients that know only a previous secret trust a node. */
  readonly chainPem: string;
}

/** Returns the CA of the first secret. Each call signs it again, but its name and key depend only on the secret. */
export async function deriveAuthority(clusterSecret: string): Promise<DerivedAuthority> {
  const [first, ...accepted] = parseClusterSecrets(clusterSecret);
  const own = await deriveIdentity(first.trimEnd());
  const otherSecrets = new Set(accepted.map((secret) => secret.trimEnd())).difference(new Set([first.trimEnd()]));
  const others = await Promise.all([...otherSecrets].map(deriveIdentity));
  const certPem = await certify(own, own);
  const roots = await Promise.all(others.map((other) => certify(other, other)));
  const chain = await Promise.all(others.map((other) => certify(own, other)));
  return { certPem, keyPem: await exportKey(own.keys), trustedPem: certPem + roots.join(''), chainPem: chain.join('') };
}

interface AuthorityIdentity {
  readonly name: string;
  readonly keys: KeyPair;
}

async function deriveIdentity(secret: string): Promise<AuthorityIdentity> {
  const scalar = scryptSync(secret, DERIVATION.salt, DERIVATION.keyBytes, { cost: DERIVATION.cost });
  // A private key must be less than the order of the curve.
  scalar[0] = (scalar[0] ?? 0) & 0x7f;
  const curve = createECDH('prime256v1');
  curve.setPrivateKey(scalar);
  const point = curve.getPublicKey();
  const publicKey = await crypto.subtle.importKey('raw', point, ALGORITHM, true, ['verify']);
  const jwk = {
    ...(await crypto.subtle.exportKey('jwk', publicKey)),
    d: scalar.toString('base64url'),
    key_ops: ['sign'],
  };
  const privateKey = await crypto.subtle.importKey('jwk', jwk, ALGORITHM, true, ['sign']);
  const name = `Flotilla ${hash('sha256', point).slice(0, DERIVATION.nameChars)}`;
  return { name, keys: { publicKey, privateKey } };
}

async function certify(subject: AuthorityIdentity, issuer: AuthorityIdentity): Promise<string> {
  const certificate = await X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: [{ CN: [subject.name] }],
    issuer: [{ CN: [issuer.name] }],
    notBefore: AUTHORITY_START,
    notAfter: NO_EXPIRY,
    signingAlgorithm: ALGORITHM,
    publicKey: subject.keys.publicKey,
    signingKey: issuer.keys.privateKey,
    extensions: [
      // A path length of 1 allows for the CA of the next secret.
      new BasicConstraintsExtension(true, 1, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      await SubjectKeyIdentifierExtension.create(subject.keys.publicKey),
      await AuthorityKeyIdentifierExtension.create(issuer.keys.publicKey),
    ],
  });
  return pem(certificate);
}

/**
 * Returns the CA certificate with dates that include the next `days`, and never with an earlier end. Key, subject and
 * extensions stay, so the old and the new certificate verify the same node certificates.
 */
export async function redateAuthority({ certPem, keyPem }: PemPair, days: number): Promise<string> {
  const { subjectName, notAfter, publicKey, extensions } = new X509Certificate(certPem);
  const certificate = await X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: subjectName,
    issuer: subjectName,
    notBefore: AUTHORITY_START,
    notAfter: new Date(Math.max(notAfter.getTime(), plausibleNowMs() + days * DAY_MS)),
    signingAlgorithm: ALGORITHM,
    publicKey,
    signingKey: await importKey(keyPem),
    extensions,
  });
  return pem(certificate);
}

const plausibleNowMs = (): number => Math.max(Date.now(), EARLIEST_NOW_MS);

/** Throws if the CA key does not match the CA certificate. */
export async function issueCertificate(authority: PemPair, request: IssueRequest): Promise<PemPair> {
  const { nodeId, hosts, days, startsWithAuthority = false } = request;
  const issuer = new X509Certificate(authority.certPem);
  if (!new NodeCertificate(authority.certPem).checkPrivateKey(createPrivateKey(authority.keyPem)))
    throw new Error('the CA key does not match the CA certificate');
  const signingKey = await importKey(authority.keyPem);
  const keys = await generateKeys();
  // A machine without a hardware clock may start with a time before the CA existed.
  const nowMs = Math.max(Date.now(), issuer.notBefore.getTime());
  const endMs = Math.min(Math.max(nowMs, EARLIEST_NOW_MS) + days * DAY_MS, issuer.notAfter.getTime());
  const certificate = await X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: [{ CN: [nodeId] }],
    issuer: issuer.subjectName,
    notBefore: startsWithAuthority ? issuer.notBefore : new Date(nowMs - BACKDATED_MS),
    notAfter: new Date(endMs),
    signingAlgorithm: ALGORITHM,
    publicKey: keys.publicKey,
    signingKey,
    extensions: [
      new BasicConstraintsExtension(false, undefined, true),
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      // Nodes connect to each other, so each one is both a TLS client and a TLS server.
      new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
      new SubjectAlternativeNameExtension([...new Set([nodeId, ...hosts])].map(alternativeName)),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
      await AuthorityKeyIdentifierExtension.create(issuer),
    ],
  });
  return { certPem: pem(certificate), keyPem: await exportKey(keys) };
}

/** The certificate details that `certs show` prints. */
export interface CertificateView {
  readonly subject: string;
  readonly issuer: string;
  readonly names: string;
  readonly validFrom: string;
  readonly validTo: string;
  readonly daysLeft: number;
  readonly isAuthority: boolean;
  readonly serialNumber: string;
  readonly fingerprint: string;
  /** Whether the given CA signed the certificate. Null if no CA was given or the certificate is itself a CA. */
  readonly trusted: boolean | null;
}

/** Throws if `certPem` is not a certificate. */
export function viewCertificate(certPem: string, caPem: string | null): CertificateView {
  const certificate = new NodeCertificate(certPem);
  const endMs = Date.parse(certificate.validTo);
  return {
    subject: subjectOf(certificate),
    issuer: issuerOf(certificate),
    names: certificate.subjectAltName ?? '',
    validFrom: new Date(certificate.validFrom).toISOString(),
    validTo: new Date(endMs).toISOString(),
    daysLeft: Math.floor((endMs - Date.now()) / DAY_MS),
    isAuthority: certificate.ca,
    serialNumber: certificate.serialNumber,
    fingerprint: certificate.fingerprint256,
    trusted: caPem === null || certificate.ca ? null : isSignedBy(certificate, new NodeCertificate(caPem)),
  };
}

function isSignedBy(certificate: NodeCertificate, authority: NodeCertificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(createPublicKey(authority.toString()));
}

function alternativeName(name: string): JsonGeneralName {
  return { type: isIP(name) === 0 ? 'dns' : 'ip', value: name };
}

/** Returns a random serial number. RFC 5280 requires it to be positive. */
function serialNumber(): string {
  const bytes = randomBytes(SERIAL_BYTES);
  bytes[0] = (bytes[0] ?? 0) & 0x7f || 1;
  return bytes.toString('hex');
}

const generateKeys = () => crypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);

async function exportKey(keys: KeyPair): Promise<string> {
  return `${PemConverter.encode(await crypto.subtle.exportKey('pkcs8', keys.privateKey), 'PRIVATE KEY')}\n`;
}

function importKey(keyPem: string) {
  const [der] = PemConverter.decode(keyPem);
  if (der === undefined) throw new Error('the CA key is not in PEM format');
  return crypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
}

const pem = (certificate: X509Certificate): string => `${certificate.toString('pem')}\n`;
