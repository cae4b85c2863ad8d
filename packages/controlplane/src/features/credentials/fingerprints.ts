/** Describes credentials by their fingerprints, so that nodes can compare them without sending them. */
import { createHash, type KeyObject } from 'node:crypto';
import { type ApiResponse, parseClusterSecrets } from '@flotilla/shared';
import { certificatesOf } from '@flotilla/shared/runtime';
import type { ApiToken, Credentials } from '../../ports.ts';
import { fingerprintOf, Keyring } from '../../secrets/keyring.ts';

export type NodeCredentials = ApiResponse<'GET /v1/credentials'>;
export type Fingerprints = NodeCredentials['loaded'];

export const secretId = (secret: string): string => fingerprintOf(Buffer.from(secret.trimEnd()));
export const tokenId = (token: string): string => createHash('sha256').update(token).digest('hex');
/** A CA is identified by its key, because its certificate may be signed again with other dates. */
export const authorityId = (publicKey: KeyObject): string =>
  fingerprintOf(publicKey.export({ type: 'spki', format: 'der' }));

export function fingerprintsOf(credentials: Credentials, clusterName: string): Fingerprints {
  const { keys = [], clusterSecret, tokens } = credentials;
  const firstUsed = (accepted: string[]) => ({ accepted, used: accepted.slice(0, 1) });
  return {
    key: firstUsed(keys.map((key) => fingerprintOf(Buffer.from(key, 'hex')))),
    secret: firstUsed(clusterSecret === '' ? [] : parseClusterSecrets(clusterSecret).map(secretId)),
    ca: authoritiesOf(credentials),
    token: {
      accepted: tokens.filter(({ role }) => role === 'admin').map(({ hash }) => hash),
      used: [ownToken(tokens)?.hash ?? []].flat(),
    },
    keyIds: new Keyring({ keys, clusterSecret, clusterName }).configuredIds,
  };
}

/** The admin token that local commands use, or the first one if the node has only hashes. */
export function ownToken(tokens: readonly ApiToken[]): ApiToken | undefined {
  const admins = tokens.filter(({ role }) => role === 'admin');
  return admins.find(({ isPlain }) => isPlain) ?? admins[0];
}

function authoritiesOf({ authority, raftTls, apiTls, tlsFromSecret }: Credentials): Fingerprints['ca'] {
  // Such a CA is replaced with the secret, and has no rotation of its own.
  if (tlsFromSecret === true) return { accepted: [], used: [] };
  const trusted = certificatesOf(authority?.trustedPem ?? raftTls?.caPem ?? '');
  const own = certificatesOf(authority?.certPem ?? `${raftTls?.certPem ?? ''}\n${apiTls?.certPem ?? ''}`);
  const issuers = trusted.filter(({ publicKey }) =>
    own.some((each) => each.verify(publicKey) || each.publicKey.equals(publicKey)),
  );
  const ids = (list: typeof trusted): string[] => list.map(({ publicKey }) => authorityId(publicKey));
  return { accepted: ids(trusted), used: ids(issuers) };
}
