/**
 * Who asks and what they may do: bearer tokens with roles, or another node that has checked them. Only hashes stay in memory;
 * every comparison takes the same time. Without tokens everybody is admin (the node then listens on loopback, or was told to be insecure); a web page of
 * another origin is refused all the same, since browsers reach loopback too.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { isIP } from 'node:net';
import { FlotillaError } from '@flotilla/shared';
import type { NodeIdentity, SignedRequest } from '../rpc/node-identity.ts';
import { loginAddressesMax, loginFailuresMax, loginWindowMs } from '../limits.ts';
import type { ApiRole, ApiToken } from '../ports.ts';

const RANK: Readonly<Record<ApiRole, number>> = { viewer: 1, operator: 2, admin: 3 };

export interface Caller {
  readonly role: ApiRole;
  /** Who, for the audit trail: the role and the token's label, or the first characters of its hash. */
  readonly actor: string;
  /** Aborted when the token is valid no more, or has another role: what it opened and still runs must end. */
  readonly gone: AbortSignal;
}

interface Known {
  readonly hash: Buffer;
  readonly caller: Caller;
  readonly end: () => void;
}

export interface Credentials {
  readonly authorization: string | undefined;
  readonly address: string;
  /** Of a request that another node has signed. */
  readonly signature?: string | undefined;
  readonly request?: SignedRequest;
}

interface AuthenticatorOptions {
  /** What this node is called beside its addresses. */
  readonly ownNames?: readonly string[];
  /** Knows the calls of other nodes. */
  readonly identity?: Pick<NodeIdentity, 'verify'>;
  readonly nowMs?: () => number;
}

export interface Asked {
  readonly origin?: string | undefined;
  readonly host?: string | undefined;
  /** How the page that asks stands to us, and what it asks for: browsers say so where they give no `Origin`. */
  readonly 'sec-fetch-site'?: string | undefined;
  readonly 'sec-fetch-dest'?: string | undefined;
}

/** Of pages that are not ours; another port of this machine is the same site to a browser. */
const FOREIGN_SITES: readonly (string | undefined)[] = ['cross-site', 'same-site'];

interface Failures {
  /** Hashes of the wrong tokens. The same one again is no guess, but a program that has not heard of the new one. */
  readonly tokens: Set<string>;
  readonly sinceMs: number;
}

/** Cause of the refusal of a wrong token that was refused before: to be told once, not each time. */
export const SAME_AGAIN = 'the same token was refused before';

export class Authenticator {
  #tokens: readonly Known[] = [];
  #anonymous = known(Buffer.alloc(0), { role: 'admin', actor: 'anonymous' });
  /** By which a node without tokens may be called, in lower case. */
  readonly #ownNames: ReadonlySet<string>;
  readonly #failures = new Map<string, Failures>();
  readonly #nowMs: () => number;
  readonly #identity: Pick<NodeIdentity, 'verify'> | null;
  /** Of calls that come through other nodes: those end with the token of their caller there. */
  readonly #lasting = new AbortController().signal;
  /** The `Host` last found to be a local name: clients keep to one. */
  #localHost: string | undefined;

  constructor(tokens: readonly ApiToken[], options: AuthenticatorOptions = {}) {
    const { ownNames = [], identity = null, nowMs = () => performance.now() } = options;
    setMaxListeners(0, this.#lasting);
    this.#identity = identity;
    this.#nowMs = nowMs;
    this.#ownNames = new Set(['localhost', ...ownNames].map((name) => name.toLowerCase()));
    this.replace(tokens);
  }

  /** From now on these are valid, and no others. */
  replace(tokens: readonly ApiToken[]): void {
    const before = this.#tokens;
    this.#tokens = tokens.map(({ role, hash: hex, label }) => {
      const hash = Buffer.from(hex, 'hex');
      const actor = label === '' ? `${role}:${hex.slice(0, 8)}` : `${role}@${label}`;
      const same = before.find((one) => one.hash.equals(hash) && one.caller.actor === actor);
      return same ?? known(hash, { role, actor });
    });
    for (const one of before) if (!this.#tokens.includes(one)) one.end();
    if (tokens.length === 0) return;
    this.#anonymous.end();
    this.#anonymous = known(this.#anonymous.hash, this.#anonymous.caller);
  }

  /**
   * Cross-site requests and DNS rebinding: without tokens a page may speak to this node only if the node served that page, and
   * the name in the browser's address bar must be the node's own. Programs that give no `Host` are no browsers.
   */
  refuseForeignPages(asked: Asked): void {
    const { host } = asked;
    if (this.#tokens.length > 0) return;
    const isForeign = isOfAnotherOrigin(asked);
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
    if (this.#tokens.length === 0) return this.#anonymous.caller;
    // Whatever else came from its address: a node is never shut out with those who guess.
    const fellow = this.#fellow(credentials);
    if (fellow !== null) return fellow;
    const { authorization, address } = credentials;
    const source = sourceOf(address);
    const failures = this.#recentFailures(source);
    if (failures !== null && failures.tokens.size >= loginFailuresMax)
      throw new FlotillaError('TOO_MANY', 'too many wrong tokens from this address', {
        retryAfterSeconds: Math.ceil((failures.sinceMs + loginWindowMs - this.#nowMs()) / 1000),
      });
    if (authorization === undefined) throw new FlotillaError('UNAUTHENTICATED', 'a token is required');
    const match = /^Bearer +(\S+)$/i.exec(authorization);
    const caller = match === null ? null : this.#lookUp(match[1] ?? '');
    if (caller !== null) return caller;
    const isNew = this.#countFailure(source, authorization);
    throw new FlotillaError('UNAUTHENTICATED', 'the token is invalid', isNew ? {} : { cause: SAME_AGAIN });
  }

  #fellow({ signature, request }: Credentials): Caller | null {
    if (signature === undefined || request === undefined) return null;
    const asker = this.#identity?.verify(signature, request) ?? null;
    return asker === null ? null : { ...asker, gone: this.#lasting };
  }

  #lookUp(token: string): Caller | null {
    const hash = sha256(token);
    let found: Caller | null = null;
    for (const each of this.#tokens) if (timingSafeEqual(each.hash, hash)) found = each.caller;
    return found;
  }

  #recentFailures(source: string): Failures | null {
    const failures = this.#failures.get(source);
    if (failures === undefined) return null;
    if (this.#nowMs() - failures.sinceMs < loginWindowMs) return failures;
    this.#failures.delete(source);
    return null;
  }

  /** False where this very token was counted. */
  #countFailure(source: string, authorization: string): boolean {
    const token = sha256(authorization).toString('base64');
    const failures = this.#failures.get(source);
    if (failures !== undefined) {
      const isNew = !failures.tokens.has(token);
      failures.tokens.add(token);
      return isNew;
    }
    if (this.#failures.size >= loginAddressesMax) {
      const oldest = this.#failures.keys().next();
      if (oldest.done !== true) this.#failures.delete(oldest.value);
    }
    this.#failures.set(source, { tokens: new Set([token]), sinceMs: this.#nowMs() });
    return true;
  }
}

/** A link may lead here from anywhere; a script, an image or a frame of another page may not. */
function isOfAnotherOrigin({ origin, host, ...fetched }: Asked): boolean {
  if (origin !== undefined) return origin !== `http://${host}` && origin !== `https://${host}`;
  return FOREIGN_SITES.includes(fetched['sec-fetch-site']) && fetched['sec-fetch-dest'] !== 'document';
}

/** Whoever has one IPv6 address has all of its /64. */
function sourceOf(address: string): string {
  const mapped = /^::ffff:([\d.]+)$/i.exec(address);
  if (mapped !== null) return mapped[1] ?? address;
  if (!address.includes(':')) return address;
  const [left = '', right = ''] = address.toLowerCase().split('::', 2);
  const head = left === '' ? [] : left.split(':');
  const tail = right === '' ? [] : right.split(':');
  const zeros = address.includes('::') ? Array<string>(Math.max(0, 8 - head.length - tail.length)).fill('0') : [];
  return `${[...head, ...zeros, ...tail].slice(0, 4).join(':')}::/64`;
}

/** Throws FORBIDDEN. */
export function requireRole(caller: Caller, needed: ApiRole): void {
  if (RANK[caller.role] < RANK[needed])
    throw new FlotillaError('FORBIDDEN', `this requires the role ${needed}; the token has the role ${caller.role}`);
}

function known(hash: Buffer, { role, actor }: Pick<Caller, 'role' | 'actor'>): Known {
  const controller = new AbortController();
  // One for each watcher: they are bounded elsewhere.
  setMaxListeners(0, controller.signal);
  return { hash, caller: { role, actor, gone: controller.signal }, end: () => controller.abort() };
}

function sha256(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
