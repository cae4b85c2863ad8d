/**
 * Encrypts private keys and secrets with AES-256-GCM before they enter the log. The encryption keys are never
 * written to a store. The newest key that all members have encrypts, and all keys decrypt.
 *
 * Encryption is deterministic (the nonce is an HMAC of the plaintext), so a repeated request is recognized and
 * uploading the same certificate again is a no-op. The owner's kind and name are authenticated, so a ciphertext cannot
 * be moved to another certificate or secret.
 */
import { createCipheriv, createDecipheriv, createHmac, hkdfSync } from 'node:crypto';
import { parseClusterSecrets } from '@flotilla/shared';
import type { ControlSettings } from '../ports.ts';

const KEY_BYTES = 32;
const ID_BYTES = 4;
const FINGERPRINT_BYTES = 16;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const CIPHER = 'aes-256-gcm';
const LINE_CHARS = 64;

/** The kinds of resources that have an encrypted field. */
export type SealedKind = 'certificate' | 'secret';

function format(label: string, context: string) {
  const [begin, end] = [`-----BEGIN SEALED ${label}-----`, `-----END SEALED ${label}-----`];
  const pattern = new RegExp(`^${begin}\\nKey-Id: ([0-9a-f]{8})\\n\\n([A-Za-z0-9+/=\\n]+)${end}\\n?$`);
  return { begin, end, pattern, context };
}

const FORMATS = {
  certificate: format('PRIVATE KEY', 'flotilla certificate key v1'),
  secret: format('SECRET', 'flotilla secret v1'),
};

/** A key is also derived from each cluster secret. Those encrypt only if `keys` is empty, but can always decrypt. */
export type KeySources = Pick<ControlSettings, 'keys' | 'clusterSecret' | 'clusterName' | 'removed'>;

export type Opened = { readonly ok: true; readonly text: string } | { readonly ok: false; readonly reason: string };

interface Key {
  readonly id: string;
  readonly encryption: Buffer;
  readonly nonces: Buffer;
}

export class Keyring {
  /** Returns the key IDs of each other member. */
  peerIds: () => readonly (readonly string[])[] = () => [];
  #keys: readonly Key[] = [];
  /** The keys that may encrypt, in order of preference. */
  #candidates: readonly Key[] = [];
  #configuredIds: readonly string[] = [];

  constructor(sources: KeySources) {
    this.replace(sources);
  }

  replace({ keys = [], clusterSecret, clusterName, removed = { keys: [], secrets: [] } }: KeySources): void {
    const fromHex = (list: readonly string[]): Key[] => list.map((hex) => expand(Buffer.from(hex, 'hex')));
    const fromSecrets = (list: readonly string[]): Key[] =>
      list
        .filter((secret) => secret !== '')
        .map((secret) => expand(derive(Buffer.from(secret), `key from the secret of ${clusterName}`, KEY_BYTES)));
    const [given, derived] = [fromHex(keys), fromSecrets(parseClusterSecrets(clusterSecret))];
    const allGiven = [...given, ...fromHex(removed.keys)];
    this.#configuredIds = [...given, ...derived].map(({ id }) => id);
    this.#keys = [...allGiven, ...derived, ...fromSecrets(removed.secrets)];
    this.#candidates = allGiven.length > 0 ? allGiven : this.#keys;
  }

  /** The IDs of the keys that are still in the settings, newest first. */
  get configuredIds(): readonly string[] {
    return this.#configuredIds;
  }

  /** The ID of the key used for encryption, or null if there is none. */
  get currentId(): string | null {
    return this.#current()?.id ?? null;
  }

  #current(): Key | undefined {
    const candidates = this.#candidates;
    if (candidates.length <= 1) return candidates[0];
    // No choice helps a peer that has none of the keys.
    const peers = this.peerIds().filter((ids) => candidates.some(({ id }) => ids.includes(id)));
    return candidates.find(({ id }) => peers.every((ids) => ids.includes(id))) ?? candidates[0];
  }

  has(id: string): boolean {
    return this.#keys.some((key) => key.id === id);
  }

  /** Encrypts `text` for the named resource. Returns it unchanged if there is no key. */
  seal(name: string, text: string, kind: SealedKind = 'certificate'): string {
    const key = this.#current();
    if (key === undefined) return text;
    const bound = boundTo(key.id, name, kind);
    const nonce = createHmac('sha256', key.nonces)
      .update(bound)
      .update('\0')
      .update(text)
      .digest()
      .subarray(0, NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, key.encryption, nonce, { authTagLength: TAG_BYTES }).setAAD(bound);
    const encrypted = Buffer.concat([nonce, cipher.update(text, 'utf8'), cipher.final(), cipher.getAuthTag()]);
    const lines = encrypted.toString('base64').match(new RegExp(`.{1,${LINE_CHARS}}`, 'g')) ?? [];
    const { begin, end } = FORMATS[kind];
    return `${begin}\nKey-Id: ${key.id}\n\n${lines.join('\n')}\n${end}\n`;
  }

  /** Decrypts `text` for the named resource. Unencrypted text is returned unchanged. */
  open(name: string, text: string, kind: SealedKind = 'certificate'): Opened {
    if (!isSealed(text, kind)) return { ok: true, text };
    const [, id = '', body = ''] = FORMATS[kind].pattern.exec(text) ?? [];
    if (id === '') return { ok: false, reason: 'is damaged: unknown format' };
    const key = this.#keys.find((candidate) => candidate.id === id);
    if (key === undefined) return { ok: false, reason: `is encrypted with key ${id}; ${this.#describeKeys()}` };
    const text64 = body.replaceAll('\n', '');
    const bytes = Buffer.from(text64, 'base64');
    if (bytes.length < NONCE_BYTES + TAG_BYTES || bytes.toString('base64') !== text64)
      return { ok: false, reason: 'is damaged: it was truncated or modified' };
    const nonce = bytes.subarray(0, NONCE_BYTES);
    const cipher = createDecipheriv(CIPHER, key.encryption, nonce, { authTagLength: TAG_BYTES });
    cipher.setAAD(boundTo(id, name, kind)).setAuthTag(bytes.subarray(bytes.length - TAG_BYTES));
    try {
      const plain = cipher.update(bytes.subarray(NONCE_BYTES, bytes.length - TAG_BYTES));
      return { ok: true, text: Buffer.concat([plain, cipher.final()]).toString('utf8') };
    } catch {
      // GCM cannot distinguish a damaged ciphertext from a wrong name.
      return { ok: false, reason: `is damaged, or was not encrypted for ${kind} ${name}` };
    }
  }

  #describeKeys(): string {
    if (this.#keys.length === 0) return 'this node has no key; set FLOTILLA_KEY_FILE';
    return `this node has ${this.#keys.map(({ id }) => id).join(', ')}; use the same FLOTILLA_KEY_FILE on all nodes`;
  }
}

/** Returns the ID of the key that sealed `text`, or null if it is not sealed. */
export function sealedWith(text: string, kind: SealedKind = 'certificate'): string | null {
  return FORMATS[kind].pattern.exec(text)?.[1] ?? null;
}

export function isSealed(text: string, kind: SealedKind = 'certificate'): boolean {
  return text.startsWith(FORMATS[kind].begin);
}

/** Identifies a credential without revealing it. The ID of an encryption key is the start of its fingerprint. */
export const fingerprintOf = (bytes: Buffer): string => derive(bytes, 'key id', FINGERPRINT_BYTES).toString('hex');

export const shortId = (fingerprint: string): string => fingerprint.slice(0, 2 * ID_BYTES);

const expand = (key: Buffer): Key => ({
  id: shortId(fingerprintOf(key)),
  encryption: derive(key, 'encryption of private keys', KEY_BYTES),
  nonces: derive(key, 'nonces', KEY_BYTES),
});

const boundTo = (id: string, name: string, kind: SealedKind): Buffer =>
  Buffer.from(`${FORMATS[kind].context}\0${id}\0${name}`);

const derive = (key: Buffer, purpose: string, bytes: number): Buffer =>
  Buffer.from(hkdfSync('sha256', key, '', `flotilla ${purpose} v1`, bytes));
