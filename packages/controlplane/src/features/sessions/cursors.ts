/** Encrypts the cursors of session lists like the names of sessions. */
import { BLOCK_BYTES, decrypted, encrypted, type SessionState } from '../../secrets/session-names.ts';
import { isSessionCursor } from './state/pin-reads.ts';

/** Prefix of an encrypted cursor. */
const SEALED = 's';

/**
 * Encrypts a pagination cursor, which contains a session key. The cursor is one and a half blocks long, so two
 * overlapping blocks are encrypted.
 */
export function sealCursor(state: SessionState, cursor: string): string {
  const bytes = Buffer.from(cursor, 'hex');
  encrypted(state, bytes.subarray(0, BLOCK_BYTES)).copy(bytes);
  encrypted(state, bytes.subarray(-BLOCK_BYTES)).copy(bytes, bytes.length - BLOCK_BYTES);
  return `${SEALED}${bytes.toString('hex')}`;
}

/** Decrypts a cursor. Returns null if it is invalid. */
export function openCursor(state: SessionState, text: string): string | null {
  const cursor = text.slice(SEALED.length);
  if (!text.startsWith(SEALED) || !isSessionCursor(cursor)) return null;
  const bytes = Buffer.from(cursor, 'hex');
  decrypted(state, bytes.subarray(-BLOCK_BYTES)).copy(bytes, bytes.length - BLOCK_BYTES);
  decrypted(state, bytes.subarray(0, BLOCK_BYTES)).copy(bytes);
  return bytes.toString('hex');
}
