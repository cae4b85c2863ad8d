/** Splits the files of credentials into entries, and computes their content in each phase of a rotation. */
import { createPublicKey } from 'node:crypto';
import { type CredentialKind, formatClusterSecrets, parseClusterSecrets, type RotationPhase } from '@flotilla/shared';
import { fingerprintOf } from '../../secrets/keyring.ts';
import { authorityId, secretId, tokenId } from './fingerprints.ts';
import type { RotationItem } from './state/tables.ts';

interface Format {
  readonly split: (text: string) => string[];
  readonly join: (entries: readonly string[]) => string;
  /** Returns null for an entry that is no credential of this kind, such as a comment. */
  readonly idOf: (entry: string) => string | null;
}

const lines = (entries: readonly string[]): string => `${entries.join('\n')}\n`;
const splitAt = (separator: RegExp) => (text: string) => text.split(separator).flatMap((entry) => entry.trim() || []);

export const FORMATS: Readonly<Record<CredentialKind, Format>> = {
  key: {
    split: splitAt(/[\n,]/),
    join: lines,
    idOf: (entry) =>
      entry.startsWith('#')
        ? null
        : fingerprintOf(Buffer.from(entry, /^[0-9a-f]{64}$/i.test(entry) ? 'hex' : 'base64')),
  },
  secret: {
    split: (text) => parseClusterSecrets(text.replace(/\r?\n$/, '')),
    join: (entries) => `${formatClusterSecrets(entries)}\n`,
    idOf: secretId,
  },
  ca: {
    split: splitAt(/(?<=-----END [A-Z ]+-----)/),
    join: lines,
    idOf: (entry) => (/(CERTIFICATE|PRIVATE KEY)-----$/.test(entry) ? authorityId(createPublicKey(entry)) : null),
  },
  token: {
    split: splitAt(/\n/),
    join: lines,
    idOf(entry) {
      const [, hash, token] = /^admin[^:=]*[:=](?:sha256:([0-9a-fA-F]{64})|(\S+))$/.exec(entry) ?? [];
      return hash?.toLowerCase() ?? (token === undefined ? null : tokenId(token));
    },
  },
};

/** Returns the entry of a file that holds the new credential, if there is one. */
export function newEntryIn(text: string, { kind, next }: RotationItem): string | undefined {
  const { split, idOf } = FORMATS[kind];
  return split(text).find((entry) => idOf(entry) === next);
}

/** A node uses the first entry of a file and accepts all. The new entry is therefore added last, and later moved up. */
export function contentIn(
  phase: RotationPhase,
  { kind, next, old }: RotationItem,
  text: string,
  entry: string,
): string {
  const { split, join, idOf } = FORMATS[kind];
  const removed = [next, ...(phase === 'retire' ? old : [])];
  const others = split(text).filter((other) => !removed.includes(idOf(other) ?? ''));
  return join(phase === 'distribute' ? [...others, entry] : [entry, ...others]);
}
