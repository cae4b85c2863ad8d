/** The responses of the routes that create join tokens and admit new machines. */
import { array, integer, object, optional, string, strings } from './fields.ts';

const memberApi = string('The API address of the member that responded, as HOST:PORT.');

export const ENROLLMENT_RESPONSES = {
  'POST /v1/join-tokens': object({
    secret: string('The secret part of the token. The cluster stores only its hash.'),
    caFingerprint: string("The other part of the token: the SHA-256 of the cluster's CA certificate, in hex."),
    expiresAt: string('ISO 8601.'),
    api: memberApi,
  }),
  'DELETE /v1/join-tokens': object({ revoked: integer('The number of tokens that were still valid.') }),
  'POST /v1/enrollments': object({
    clusterName: string(),
    api: memberApi,
    caPem: string('All CA certificates that the nodes trust.'),
    caKeyPem: string('The key with which each node signs its own certificate.'),
    clusterSecret: string('Empty if the cluster has none.'),
    keys: strings('The encryption keys in hex, newest first.'),
    archives: optional(
      object({ key: string(), secret: string() }, 'The archive files of rotations. Empty if there is none.'),
    ),
    adminToken: string(),
    tokens: array(object({ role: string(), label: string(), hash: string() }), 'All API tokens, as hashes.'),
  }),
} as const;
