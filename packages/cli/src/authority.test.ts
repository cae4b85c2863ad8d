/** Tests the CA that nodes derive from the cluster secret. */
import { X509Certificate } from 'node:crypto';
import { expect, it } from 'vitest';
import { deriveAuthority } from './authority.ts';

/** The name contains a hash of the key. If it changes, nodes of two versions no longer trust each other. */
it.for(['a secret', 'a secret\n', 'a secret\naccept: another'])('derives the released CA from %j', async (secret) => {
  expect(new X509Certificate((await deriveAuthority(secret)).certPem).subject).toBe('CN=Flotilla 1135ddc20c517b90');
});
