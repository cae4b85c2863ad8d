/** The records and claims of logins that one node keeps in memory. */
import { BoundedMap } from '../bounded-map.ts';
import { LOGIN_CLAIM_MS, type LoginRecord, type LoginReply, type LoginRequest } from './messages.ts';

const RECORDS_MAX_BYTES = 33_554_432;
const RECORD_OVERHEAD_BYTES = 256;
const CLAIMS_MAX_COUNT = 16_384;

interface Claim {
  readonly id: string;
  readonly version: number;
  readonly untilMs: number;
}

export class LoginTable {
  readonly #records = new BoundedMap<LoginRecord>(RECORDS_MAX_BYTES);
  /** In the order of their latest changes. */
  readonly #claims = new Map<string, Claim>();

  apply(request: LoginRequest, nowMs: number): LoginReply {
    const { key } = request;
    const record = this.#records.get(key) ?? null;
    const claim = this.#claims.get(key);
    if (request.type === 'claim') {
      const isOutdated = record !== null && record.version > request.version;
      return { record, status: isOutdated ? 'outdated' : this.#claim(key, request, nowMs) };
    }
    if (request.type === 'release' && claim?.id === request.id) this.#claims.delete(key);
    if (request.type === 'write' && request.record.version > (record?.version ?? -1)) {
      this.#records.set(key, request.record, request.record.sealed.length + RECORD_OVERHEAD_BYTES);
      if (request.record.version > (claim?.version ?? Infinity)) this.#claims.delete(key);
    }
    return { record, status: 'ok' };
  }

  #claim(key: string, { id, version }: Omit<Claim, 'untilMs'>, nowMs: number): 'ok' | 'busy' {
    for (const [oldest, { untilMs }] of this.#claims) {
      if (untilMs > nowMs) break;
      this.#claims.delete(oldest);
    }
    // A claim for an earlier version remains if this node has missed its result.
    if (version > (this.#claims.get(key)?.version ?? Infinity)) this.#claims.delete(key);
    if (this.#claims.has(key) || this.#claims.size >= CLAIMS_MAX_COUNT) return 'busy';
    this.#claims.set(key, { id, version, untilMs: nowMs + LOGIN_CLAIM_MS });
    return 'ok';
  }
}
