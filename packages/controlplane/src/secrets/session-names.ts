/**
 * Maps session keys to display names. A learned key may be a login credential, so its value is never shown. Its
 * display name is the pin key encrypted with a cluster secret. The name is the same on every node and reveals nothing,
 * but any node can map it back to look up or delete the pin.
 */
import { createCipheriv, createDecipheriv, createHash } from 'node:crypto';
import { isIP } from 'node:net';
import { encodeDisplayKey, keyText, learnsSessions, LITERAL_KEY_MAX_BYTES, newPinKey } from '@flotilla/shared';
import type { ReadonlyState } from '../state-machine/index.ts';
import { callHooks } from '../state/feature.ts';

/** ECB is adequate: a pin key is a single block, and equal keys must have equal names. */
const CIPHER = 'aes-128-ecb';
export const BLOCK_BYTES = 16;
const DISPLAY_NAME = /^#[0-9a-f]{32}$/;
/** Matches an audit log target that names a session. */
const TARGET = /^session ([^/]+)\/(.*)$/s;
const scratch = newPinKey();

export type SessionState = Pick<ReadonlyState, 'meta'>;

/**
 * Returns the display name of a session key. The key is hidden unless the pool exists and uses source IP or header
 * affinity. If the pool has learned keys before, any key other than a client's address may still be one of them.
 */
export function sessionName(state: ReadonlyState, pool: string, key: string): string {
  const type = state.pools.get(pool)?.affinity?.type;
  if (key === '' || (type === 'source-ip' && isIP(key) !== 0)) return key;
  if ((type === 'source-ip' || type === 'header') && !mayHaveLearnedKeys(state, pool)) return key;
  if (DISPLAY_NAME.test(key)) return key;
  encodeDisplayKey(pool, key, scratch);
  // Long keys are stored only as a hash, which is safe to show.
  if ((scratch.bytes[BLOCK_BYTES - 1] ?? 0) > LITERAL_KEY_MAX_BYTES) return keyText(scratch.words);
  return `#${encrypted(state, scratch.bytes).toString('hex')}`;
}

/** Caches the pools that learned their sessions in a stored revision, because a list can have 10,000 keys. */
const previousPools = new WeakMap<object, { readonly revision: number; readonly names: ReadonlySet<string> }>();

/** The history also shows the pools that have learned keys without the state having a record of it. */
function mayHaveLearnedKeys(state: ReadonlyState, pool: string): boolean {
  if (callHooks(state, 'hasSecretSessions', state, pool).includes(true)) return true;
  const { history, meta } = state;
  const cached = previousPools.get(history);
  if (cached?.revision === meta.revision) return cached.names.has(pool);
  const names = new Set<string>();
  for (const [, { undo }] of history.entries())
    for (const row of Object.values(undo.pools ?? {})) if (row && learnsSessions(row.affinity)) names.add(row.name);
  previousPools.set(history, { revision: meta.revision, names });
  return names.has(pool);
}

/** The inverse of `sessionName`. Any text that is not a display name is treated as a raw session key. */
export function sessionKeyOf(state: SessionState, name: string): string {
  if (!DISPLAY_NAME.test(name)) return name;
  const bytes = decrypted(state, Buffer.from(name.slice(1), 'hex'));
  const length = bytes[BLOCK_BYTES - 1] ?? 0;
  // A real key is padded with zeros, so anything else was not produced by `sessionName`.
  if (length > LITERAL_KEY_MAX_BYTES || bytes.subarray(length, BLOCK_BYTES - 1).some((byte) => byte !== 0)) return name;
  return bytes.toString('utf8', 0, length);
}

/** Replaces the session key in an audit log target with its display name. */
export function auditTarget(state: ReadonlyState, target: string): string {
  const [, pool, key] = TARGET.exec(target) ?? [];
  return pool === undefined || key === undefined ? target : `session ${pool}/${sessionName(state, pool, key)}`;
}

export function encrypted(state: SessionState, block: Uint8Array): Buffer {
  return createCipheriv(CIPHER, secretOf(state), null).setAutoPadding(false).update(block);
}

export function decrypted(state: SessionState, block: Uint8Array): Buffer {
  return createDecipheriv(CIPHER, secretOf(state), null).setAutoPadding(false).update(block);
}

let last = { of: '', secret: Buffer.alloc(0) };

function secretOf({ meta: { affinityKey } }: SessionState): Buffer {
  if (last.of !== affinityKey || last.secret.length === 0) {
    const secret = createHash('sha256').update(`flotilla names of sessions\n${affinityKey}`).digest();
    last = { of: affinityKey, secret: secret.subarray(0, BLOCK_BYTES) };
  }
  return last.secret;
}
