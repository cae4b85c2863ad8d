/**
 * Passes a new credential from one member to another, never through the log. The response is encrypted for a one-time
 * key in the signed request. The old credentials therefore do not help in reading it, even without TLS.
 */
import { createECDH, type ECDH } from 'node:crypto';
import type { ApiResponse } from '@flotilla/shared';
import { Keyring } from '../../secrets/keyring.ts';

type Transfer = ApiResponse<'POST /v1/rotation/transfers'>;

const CURVE = 'prime256v1';
const PURPOSE = 'transfer of a credential';

const keyringOf = (own: ECDH, publicKey: string): Keyring =>
  new Keyring({ keys: [own.computeSecret(publicKey, 'hex', 'hex')], clusterSecret: '', clusterName: '' });

export function sealTransfer(entries: readonly string[], recipientKey: string): Transfer {
  const own = createECDH(CURVE);
  const publicKey = own.generateKeys('hex');
  return { publicKey, sealed: keyringOf(own, recipientKey).seal(PURPOSE, JSON.stringify(entries), 'secret') };
}

/** The sender is not authenticated, so the caller must compare the result with the fingerprint in the log. */
export async function receiveTransfer(request: (publicKey: string) => Promise<unknown>): Promise<readonly string[]> {
  const own = createECDH(CURVE);
  const { publicKey, sealed } = (await request(own.generateKeys('hex'))) as Transfer;
  const opened = keyringOf(own, publicKey).open(PURPOSE, sealed, 'secret');
  if (!opened.ok) throw new Error(`the response ${opened.reason}`);
  return JSON.parse(opened.text) as string[];
}
