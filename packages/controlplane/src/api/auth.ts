/**
 * Authentication and authorization. A caller presents a bearer token from this node's files or from the log, or is a peer
 * node that has already checked the token. Only token hashes are kept in memory, and they are compared in constant time.
 *
 * If no tokens are configured, every caller is an admin (the node then listens on loopback or was explicitly made
 * insecure). Cross-origin requests are still rejected, because browsers can reach loopback.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { isIP } from 'node:net';
import { FlotillaError, networkText, parseNetwork, type TokenScope, widenNetwork } from '@flotilla/shared';
import type { NodeIdentity, SignedRequest } from '../rpc/node-identity.ts';
import { LOGIN_ADDRESSES_MAX, LOGIN_FAILURES_MAX, LOGIN_WINDOW_MS } from '../limits.ts';
import type { ApiRole, ApiToken } from '../ports.ts';

const RANK: Readonly<Record<ApiRole, number>> = { viewer: 1, operator: 2, admin: 3 };

export interface CallerScope extends TokenScope {
  /** The log time at which the token was created. */
  readonly createdAt: number;
}

export interface Caller {
  readonly role: ApiRole;
  /** The caller's name in the audit trail: the role, plus the token's label or a prefix of its hash. */
  readonly actor: string;
  /** Aborted when the token is removed or its role changes. Streams opened with the token must then end. */
  readonly revoked: AbortSignal;
  /** Set for a token for apps. Its role grants nothing by itself; `scope-gate.ts` decides instead. */
  readonly scope?: CallerScope;
}

/** The tokens in the log start with this text, so that a revoked one is never taken for a token that needs no check. */
export const STORED_TOKEN_PREFIX = 'flt_';

interface TokenEntry {
  readonly hash: Buffer;
  readonly caller: Caller;
  readonly end: () => void;
}

export interface Credentials {
  readonly authorization: string | undefined;
  readonly address: string;
  /** Present if a peer node has signed the request. */
  readonly signature?: string | undefined;
  readonly request?: SignedRequest;
}

interface AuthenticatorOptions {
  /** The host names of this node. */
  readonly ownNames?: readonly string[];
  /** Verifies the signatures of peer nodes. */
  readonly identity?: Pick<NodeIdentity, 'verify'>;
  readonly nowMs?: () => number;
  /** Finds a token in the log by its hash. Throws NO_LEADER until the node has loaded its state. */
  readonly findStored?: (hash: string) => Caller | null;
}

export interface OriginHeaders {
  readonly origin?: string | undefined;
  readonly host?: string | undefined;
  /** Fetch metadata headers, which browsers also send with requests that have no `Origin`. */
  readonly 'sec-fetch-site'?: string | undefined;
  readonly 'sec-fetch-dest'?: string | undefined;
}

/** `Sec-Fetch-Site` values of other origins. Browsers report another port of this machine as `same-site`. */
const FOREIGN_SITES: readonly (string | undefined)[] = ['cross-site', 'same-site'];

interface Failures {
  /**
   * Hashes of the wrong tokens. A repeated token is not counted again: it usually comes from a client with an outdated
   * token.
   */
  readonly tokens: Set<string>;
  readonly sinceMs: number;
}

/** The error cause for a wrong token that was already rejected, so that it is logged only once. */
export const REPEATED_TOKEN = 'the same token was refused before';

export class Authenticator {
  #tokens: readonly TokenEntry[] = [];
  #anonymous = tokenEntry(Buffer.alloc(0), { role: 'admin', actor: 'anonymous' });
  /** Host names that are accepted if no tokens are configured, in lower case. */
  readonly #ownNames: ReadonlySet<string>;
  readonly #failures = new Map<string, Failures>();
  readonly #nowMs: () => number;
  readonly #findStored: AuthenticatorOptions['findStored'];
  readonly #identity: Pick<NodeIdentity, 'verify'> | null;
  /** The signal for forwarded calls. It is never aborted, because the forwarding node tracks the caller's token. */
  readonly #neverAborted = new AbortController().signal;
  /** Caches the last accepted `Host` header, since clients rarely change it. */
  #localHost: string | undefined;

  constructor(tokens: readonly ApiToken[], options: AuthenticatorOptions = {}) {
    const { ownNames = [], identity = null, nowMs = () => performance.now() } = options;
    setMaxListeners(0, this.#neverAborted);
    this.#identity = identity;
    this.#nowMs = nowMs;
    this.#findStored = options.findStored;
    this.#ownNames = new Set(['localhost', ...ownNames].map((name) => name.toLowerCase()));
    this.replace(tokens);
  }

  /** Replaces the set of valid tokens. */
  replace(tokens: readonly ApiToken[]): void {
    const before = this.#tokens;
    this.#tokens = tokens.map(({ role, hash: hex, label }) => {
      const hash = Buffer.from(hex, 'hex');
      const actor = label === '' ? `${role}:${hex.slice(0, 8)}` : `${role}@${label}`;
      const same = before.find((entry) => entry.hash.equals(hash) && entry.caller.actor === actor);
      return same ?? tokenEntry(hash, { role, actor });
    });
    for (const entry of before) if (!this.#tokens.includes(entry)) entry.end();
    if (tokens.length === 0) return;
    this.#anonymous.end();
    this.#anonymous = tokenEntry(this.#anonymous.hash, this.#anonymous.caller);
  }

  /**
   * Protects a node without tokens against cross-site requests and DNS rebinding. The request must be same-origin, and
   * `Host` must be an IP address or a name of this node. Requests without `Host` are allowed, since browsers always
   * send it.
   */
  rejectCrossOrigin(headers: OriginHeaders): void {
    const { host } = headers;
    if (this.#tokens.length > 0) return;
    const isForeign = isCrossOrigin(headers);
    if (!isForeign && host === this.#localHost) return;
    if (isForeign || !this.#isOwn(host))
      throw new FlotillaError(
        'FORBIDDEN',
        'without API tokens, this node accepts only requests for its own addresses and names',
        {
          hint: 'Use its address, localhost or its name (FLOTILLA_API_ADVERTISE), or configure tokens (FLOTILLA_API_TOKENS).',
        },
      );
    this.#localHost = host;
  }

  #isOwn(host: string | undefined): boolean {
    if (host === undefined || host === '') return true;
    const name = host.replace(/:\d+$/, '').replace(/\.$/, '').toLowerCase();
    return isIP(name.replace(/^\[(.*)\]$/, '$1')) !== 0 || this.#ownNames.has(name);
  }

  /** Throws UNAUTHENTICATED or TOO_MANY. */
  authenticate(credentials: Credentials): Caller {
    const { authorization, address } = credentials;
    const isStored = authorization?.includes(` ${STORED_TOKEN_PREFIX}`) === true;
    if (this.#tokens.length === 0 && !isStored) return this.#anonymous.caller;
    // Check the signature first, so that wrong tokens from the same address never lock out a peer.
    const peer = this.#authenticatePeer(credentials);
    if (peer !== null) return peer;
    const source = sourceOf(address);
    const failures = this.#recentFailures(source);
    if (failures !== null && failures.tokens.size >= LOGIN_FAILURES_MAX)
      throw new FlotillaError('TOO_MANY', 'too many wrong tokens from this address', {
        retryAfterSeconds: Math.ceil((failures.sinceMs + LOGIN_WINDOW_MS - this.#nowMs()) / 1000),
      });
    if (authorization === undefined) throw new FlotillaError('UNAUTHENTICATED', 'a token is required');
    const match = /^Bearer +(\S+)$/i.exec(authorization);
    const caller = match === null ? null : this.#lookUp(match[1] ?? '');
    if (caller !== null) return caller;
    const isNew = this.#countFailure(source, authorization);
    throw new FlotillaError(
      'UNAUTHENTICATED',
      isStored ? 'the token is invalid, expired or revoked' : 'the token is invalid',
      isNew ? {} : { cause: REPEATED_TOKEN },
    );
  }

  #authenticatePeer({ signature, request }: Credentials): Caller | null {
    if (signature === undefined || request === undefined) return null;
    const signer = this.#identity?.verify(signature, request) ?? null;
    return signer === null ? null : { ...signer, revoked: this.#neverAborted };
  }

  #lookUp(token: string): Caller | null {
    const hash = sha256(token);
    let found: Caller | null = null;
    for (const entry of this.#tokens) if (timingSafeEqual(entry.hash, hash)) found = entry.caller;
    if (found !== null || !token.startsWith(STORED_TOKEN_PREFIX)) return found;
    return this.#findStored?.(hash.toString('hex')) ?? null;
  }

  #recentFailures(source: string): Failures | null {
    const failures = this.#failures.get(source);
    if (failures === undefined) return null;
    if (this.#nowMs() - failures.sinceMs < LOGIN_WINDOW_MS) return failures;
    this.#failures.delete(source);
    return null;
  }

  /** Records a wrong token. Returns false if this token was already recorded. */
  #countFailure(source: string, authorization: string): boolean {
    const token = sha256(authorization).toString('base64');
    const failures = this.#failures.get(source);
    if (failures !== undefined) {
      const isNew = !failures.tokens.has(token);
      failures.tokens.add(token);
      return isNew;
    }
    if (this.#failures.size >= LOGIN_ADDRESSES_MAX) {
      const oldest = this.#failures.keys().next();
      if (oldest.done !== true) this.#failures.delete(oldest.value);
    }
    this.#failures.set(source, { tokens: new Set([token]), sinceMs: this.#nowMs() });
    return true;
  }
}

/** Navigation from any site is allowed. Loading a response as a script, image or frame of another site is not. */
function isCrossOrigin(headers: OriginHeaders): boolean {
  const { origin, host } = headers;
  if (origin !== undefined) return origin !== `http://${host}` && origin !== `https://${host}`;
  return FOREIGN_SITES.includes(headers['sec-fetch-site']) && headers['sec-fetch-dest'] !== 'document';
}

/**
 * Returns the rate limit key of an address. IPv6 addresses are grouped by /64, because one client usually controls the
 * whole prefix.
 */
function sourceOf(address: string): string {
  const network = parseNetwork(address.split('%')[0] ?? '');
  if (network === null) return address;
  return networkText(widenNetwork(network, Math.min(network.prefixBits, 64)));
}

/** Throws FORBIDDEN. */
export function requireRole(caller: Caller, needed: ApiRole): void {
  if (RANK[caller.role] < RANK[needed])
    throw new FlotillaError('FORBIDDEN', `this requires the role ${needed}; the token has the role ${caller.role}`);
}

function tokenEntry(hash: Buffer, { role, actor }: Pick<Caller, 'role' | 'actor'>): TokenEntry {
  const controller = new AbortController();
  // Each watcher adds a listener, and the number of watchers is limited elsewhere.
  setMaxListeners(0, controller.signal);
  return { hash, caller: { role, actor, revoked: controller.signal }, end: () => controller.abort() };
}

function sha256(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
