/** The client side of one SCRAM-SHA-256 login (RFC 5802 and 7677), without channel binding. */
import { createHash, createHmac, pbkdf2Sync, randomBytes } from 'node:crypto';

/** The server chooses the count, and hashing blocks the control thread. PostgreSQL's default is 4,096. */
const ITERATIONS_MAX_COUNT = 32_768;
const NO_CHANNEL_BINDING = 'n,,';

const hmac = (key: Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest();

export class ScramClient {
  readonly #nonce = randomBytes(18).toString('base64');
  /** The first message. It has no user name, because PostgreSQL uses that of the startup message. */
  readonly first = `${NO_CHANNEL_BINDING}n=,r=${this.#nonce}`;
  readonly #password: string;
  #serverSignature: string | null = null;

  constructor(password: string) {
    this.#password = password.normalize('NFKC');
  }

  /** Returns the final message, or null if the challenge is malformed, too expensive or not the first. */
  respond(challenge: string): string | null {
    const [, nonce = '', salt = '', count = ''] = /^r=([^,]+),s=([^,]+),i=([1-9]\d*)$/.exec(challenge) ?? [];
    if (this.#serverSignature !== null || !nonce.startsWith(this.#nonce) || Number(count) > ITERATIONS_MAX_COUNT)
      return null;
    const salted = pbkdf2Sync(this.#password, Buffer.from(salt, 'base64'), Number(count), 32, 'sha256');
    const final = `c=${btoa(NO_CHANNEL_BINDING)},r=${nonce}`;
    const transcript = `${this.first.slice(NO_CHANNEL_BINDING.length)},${challenge},${final}`;
    const clientKey = hmac(salted, 'Client Key');
    const signature = hmac(createHash('sha256').update(clientKey).digest(), transcript);
    const proof = Buffer.from(clientKey.map((byte, at) => byte ^ signature.readUInt8(at)));
    this.#serverSignature = `v=${hmac(hmac(salted, 'Server Key'), transcript).toString('base64')}`;
    return `${final},p=${proof.toString('base64')}`;
  }

  verifies(serverFinal: string): boolean {
    return serverFinal === this.#serverSignature;
  }
}
