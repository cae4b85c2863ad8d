/** The responses that describe certificates without their PEM text. */
import type { Static } from 'typebox';
import { oneOf } from '../schema/index.ts';
import { AcmeCertificateSchema } from './acme.ts';
import { owner } from './configuration.ts';
import { array, boolean, integer, nullable, object, optional, string, strings } from './fields.ts';

const ChainSummarySchema = object({
  issuer: string('The organization and common name of the issuer of the first certificate.'),
  validFrom: string('The latest start of validity in the chain, in ISO 8601.'),
  validTo: string('The earliest expiry in the chain, in ISO 8601.'),
  warnFrom: optional(string('The time from which the expiry of an uploaded chain causes a warning, in ISO 8601.')),
  length: integer('The number of certificates in the chain or bundle.'),
  expiresFirst: optional(string('The certificate that expires at `validTo`, unless that is the leaf or the only one.')),
  missingIssuer: optional(string('The issuer of the leaf, if the chain lacks its certificate.')),
});

const CertificateStatusSchema = object({
  name: string(),
  kind: oneOf(['certificate', 'authority'], '`authority` is a CA bundle, which has no private key.'),
  names: strings(
    'The subject alternative names, or else the subject. For a CA bundle, its subjects. For ACME, the configured domains until a certificate is served.',
  ),
  chain: nullable(ChainSummarySchema, 'What is served. Null if it is not issued yet or cannot be read.'),
  usedBy: array(
    object({ kind: oneOf(['listener', 'pool', 'certificate']), name: string() }),
    'What refers to it. A certificate refers to the CA bundle of its ACME directory.',
  ),
  acme: optional(AcmeCertificateSchema),
  isOrdering: optional(boolean('Only with `acme`: an order is running, or was requested.')),
  owner,
});

const ChainEntrySchema = object({
  subject: string('Empty if the certificate has only alternative names.'),
  issuer: string(),
  validFrom: string('ISO 8601.'),
  validTo: string('ISO 8601.'),
  key: string('For example `RSA 2048` or `EC prime256v1`.'),
  serialNumber: string('Hexadecimal.'),
  fingerprint: string('SHA-256, as OpenSSL prints it.'),
});

export type CertificateStatus = Static<typeof CertificateStatusSchema>;
export type ChainEntry = Static<typeof ChainEntrySchema>;

export const CERTIFICATE_RESPONSES = {
  'GET /v1/certificate-status': object({ items: array(CertificateStatusSchema) }),
  'GET /v1/certificate-status/:name/chain': object({ items: array(ChainEntrySchema) }),
} as const;
