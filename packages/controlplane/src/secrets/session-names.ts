/**
 * What sessions are called towards people. The key of a learned cookie may be a login, and whoever has it has the session:
 * it is never shown. In its place stands the pin's key under a secret of the cluster, which is the same on every node, tells
 * nothing and cannot be guessed at, but leads a node back to the pin, so that it can be asked for and taken away by it.
 */
import { createCipheriv, createDecipheriv, createHash } from 'node:crypto';
import { encodeDisplayKey, keyText, LITERAL_KEY_MAX_BYTES, newPinKey } from '@flotilla/shared';
import { isSessionCursor, type ReadonlyState } from '../state-machine/index.ts';

/** A pin's key is one block: equal keys are to have equal names, so there is nothing to chain. */
const CIPHER = 'aes-128-ecb';
const BLOCK_BYTES = 16;
const SHOWN = /^#[0-9a-f]{32}$/;
/** As the audit trail names a session. */
const TARGET = /^session ([^/]+)\/(.*)$/s;
/** Begins a cursor. */
const SEALED = 's';
const scratch = newPinKey();

type Known = Pick<ReadonlyState, 'pools' | 'meta'>;

/** `key` as it may be shown: of learned cookies, and where the pool is gone so that nobody can tell, a name instead. */
export function sessionName(state: Known, pool: string, key: string): string {
  const type = state.pools.get(pool)?.affinity?.type;
  if (key === '' || type === 'source-ip' || type === 'header') return key;
  if (SHOWN.test(key)) return key;
  encodeDisplayKey(pool, key, scratch);
  // Long ones are kept as their hash only.
  if ((scratch.bytes[BLOCK_BYTES - 1] ?? 0) > LITERAL_KEY_MAX_BYTES) return keyText(scratch.words);
  return `#${encrypted(state, scratch.bytes).toString('hex')}`;
}

/** The inverse: what the log knows the session by. Any other text is the key as the client gives it. */
export function sessionKeyOf(state: Known, name: string): string {
  if (!SHOWN.test(name)) return name;
  const bytes = decrypted(state, Buffer.from(name.slice(1), 'hex'));
  const length = bytes[BLOCK_BYTES - 1] ?? 0;
  // Nothing of ours: zeros fill what a key leaves free.
  if (length > LITERAL_KEY_MAX_BYTES || bytes.subarray(length, BLOCK_BYTES - 1).some((byte) => byte !== 0)) return name;
  return bytes.toString('utf8', 0, length);
}

/** An entry of the audit trail that names a session. */
export function auditTarget(state: Known, target: string): string {
  const [, pool, key] = TARGET.exec(target) ?? [];
  return pool === undefined || key === undefined ? target : `session ${pool}/${sessionName(state, pool, key)}`;
}

/** A place in the list of sessions is made of a key, too. Two blocks overlap, since it is one and a half of them long. */
export function sealCursor(state: Known, cursor: string): string {
  const bytes = Buffer.from(cursor, 'hex');
  encrypted(state, bytes.subarray(0, BLOCK_BYTES)).copy(bytes);
  encrypted(state, bytes.subarray(-BLOCK_BYTES)).copy(bytes, bytes.length - BLOCK_BYTES);
  return `${SEALED}${bytes.toString('hex')}`;
}

/** Also takes those of earlier versions, which are as the state knows them. Null: no cursor. */
export function openCursor(state: Known, text: string): string | null {
  const cursor = text.replace(SEALED, '');
  if (!isSessionCursor(cursor)) return null;
  if (cursor === text) return text;
  const bytes = Buffer.from(cursor, 'hex');
  decrypted(state, bytes.subarray(-BLOCK_BYTES)).copy(bytes, bytes.length - BLOCK_BYTES);
  decrypted(state, bytes.subarray(0, BLOCK_BYTES)).copy(bytes);
  return bytes.toString('hex');
}

function encrypted(state: Known, block: Uint8Array): Buffer {
  return createCipheriv(CIPHER, secretOf(state), null).setAutoPadding(false).update(block);
}

function decrypted(state: Known, block: Uint8Array): Buffer {
  return createDecipheriv(CIPHER, secretOf(state), null).setAutoPadding(false).update(block);
}

let last = { of: '', secret: Buffer.alloc(0) };

function secretOf({ meta: { affinityKey } }: Known): Buffer {
  if (last.of !== affinityKey || last.secret.length === 0) {
    const secret = createHash('sha256').update(`flotilla names of sessions\n${affinityKey}`).digest();
    last = { of: affinityKey, secret: secret.subarray(0, BLOCK_BYTES) };
  }
  return last.secret;
}
