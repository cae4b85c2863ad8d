/**
 * Sticky sessions: looks up the backend that a session is pinned to, or chooses one and pins the session to it.
 *
 * A session stays on its backend while that backend can serve it, even during a drain. The pin is dropped if the
 * backend is down, in maintenance or removed. If only this node cannot reach the backend, the request goes to another
 * backend and the pin is kept, unless the node has no quorum. The other backend comes from a hash of the session, so it
 * is the same for every request and on every node.
 */
import { type AffinitySpec, learnsSessions, splitSessionTag } from '@flotilla/shared';
import type { Field } from '../message/field.ts';
import { cookieKey, findCookieKey } from '../routing/parameters.ts';
import type { Backend, PickContext, Pool, PoolShare } from '../routing/table.ts';
import {
  cookieAttributes,
  type CookieContent,
  CookieReader,
  displacementKey,
  encodeCookie,
  firstExpiryMs,
  renewed,
} from './cookie.ts';
import { hintCookie, hintedBackend, mapValues, taggedBackend, taggedKey } from './pin-hint.ts';
import { MemoryPinTable, type PinTable } from './pin-table.ts';
import { sessionKey } from './session-key.ts';
import { positionOf, shareAt } from './split.ts';

const PINS_MAX_COUNT = 65_536;
/** A cookie is renewed when this fraction of its TTL remains. */
const RENEW_RATIO = 0.5;

export interface SessionChoice {
  /** Null if no backend is available, or if affinity is strict and the pinned backend is unavailable. */
  readonly backend: Backend | null;
  /** The Set-Cookie value to add if this backend responds. Empty if there is none. */
  readonly setCookie: string;
}

export interface SessionClock {
  /** Monotonic time, used to check whether a backend is still suspect. */
  nowMs(): number;
  /** Replicated log time, used for the expiry of pins and cookies. */
  logNowMs(): number;
}

export interface SessionRequest {
  readonly pick: PickContext;
  readonly isSecure: boolean;
  readonly affinityKey: string;
  /** True if the pool is one of several in a split. */
  readonly isSplit?: boolean;
}

/** What identifies a session. */
type Client = Pick<SessionRequest, 'pick' | 'affinityKey'>;

/** The request to which a backend has responded. `sent` is its Cookie field, or the header of `header-learn`. */
interface Login {
  readonly sent?: string | undefined;
  readonly affinityKey?: string;
}

interface Session {
  readonly key: string;
  /** Null if the session is not pinned. */
  readonly backendId: string | null;
}

export class Affinity {
  readonly #clock: SessionClock;
  readonly #cookies = new CookieReader();
  readonly #pins: PinTable;
  #issuedCount = 0;

  constructor(clock: SessionClock, pins: PinTable = new MemoryPinTable(PINS_MAX_COUNT)) {
    this.#clock = clock;
    this.#pins = pins;
  }

  choose(pool: Pool, affinity: AffinitySpec, request: SessionRequest): SessionChoice {
    if (affinity.type === 'cookie') return this.#byCookie(pool, affinity, request);
    const { pick } = request;
    const isLearning = learnsSessions(affinity);
    if (isLearning) {
      const learned = this.#learnedPin(pool, affinity, request);
      if (learned !== null) return { backend: this.#byPin(pool, affinity, learned, pick), setCookie: '' };
    }
    const key = sessionKey(affinity, pick);
    // There is no session until the application has issued a key.
    if (key === null) return { backend: pool.pick(pick), setCookie: '' };
    // In a split, another pool may have created the session, and a pin here would compete with one that is on its way.
    // A header without a valid tag is most likely made up, and must not fill the table.
    if (affinity.type === 'header-learn' || (isLearning && request.isSplit === true))
      return { backend: pool.pickByKey(key, pick), setCookie: '' };
    const backendId = isLearning ? null : this.#pins.get(pool.spec.name, key, this.#clock.logNowMs());
    return { backend: this.#byPin(pool, affinity, { key, backendId }, pick), setCookie: '' };
  }

  /**
   * Returns the shares of a split that a request may go to. There is only one if the request has a cookie or a key that
   * decides. Otherwise the caller draws by weight.
   */
  narrowSplit(shares: readonly PoolShare[], client: Client): readonly PoolShare[] {
    let isDisplaced = false;
    let displacedKey: string | null = null;
    for (const share of shares) {
      const { pool } = share;
      const { affinity } = pool.spec;
      if (affinity === null || (affinity.type !== 'cookie' && !learnsSessions(affinity))) continue;
      const backendId = this.sessionIn(pool, affinity, client).backendId;
      if (backendId === null) continue;
      const pinned = pool.backend(backendId);
      if (pool.hasEligibleBackend() || (pinned !== null && (affinity.strict || pool.servesPinned(pinned))))
        return [share];
      isDisplaced = true;
      const content = affinity.type === 'cookie' ? this.#liveCookie(pool, affinity, client) : null;
      if (content !== null) displacedKey ??= displacementKey(content, affinity.ttlMs);
    }
    const serving = isDisplaced ? shares.filter(({ pool }) => pool.hasEligibleBackend()) : shares;
    const candidates = serving.length > 0 ? serving : shares;
    for (const { pool } of candidates) {
      const { affinity } = pool.spec;
      const key = affinity === null || affinity.type === 'cookie' ? displacedKey : sessionKey(affinity, client.pick);
      const share = key === null ? undefined : shareAt(candidates, positionOf(key));
      if (share !== undefined) return [share];
    }
    return candidates;
  }

  /** Looks up a session without changing it. The key is '' if the request has none, and always for `cookie`. */
  sessionIn(pool: Pool, affinity: AffinitySpec, client: Client): Session {
    if (affinity.type === 'cookie')
      return { key: '', backendId: this.#liveCookie(pool, affinity, client)?.backendId ?? null };
    const key = sessionKey(affinity, client.pick);
    if (key === null) return { key: '', backendId: null };
    if (learnsSessions(affinity)) return this.#learnedPin(pool, affinity, client) ?? { key, backendId: null };
    return { key, backendId: this.#pins.get(pool.spec.name, key, this.#clock.logNowMs()) };
  }

  /** Returns the first key of the request that has a pin in this pool, or a hint for a pin that this node lacks. */
  #learnedPin(pool: Pool, { type, name }: AffinitySpec, { pick, affinityKey }: Client): Session | null {
    const logNowMs = this.#clock.logNowMs();
    let backendId: string | null = null;
    if (type === 'header-learn') {
      const { key, tag } = splitSessionTag(pick.header(name.toLowerCase()) ?? '');
      if (key === '') return null;
      backendId =
        this.#pins.get(pool.spec.name, key, logNowMs) ??
        taggedBackend({ affinityKey, pool: pool.spec.name, key, logNowMs }, tag);
      return backendId === null ? null : { key, backendId };
    }
    const sent = pick.header('cookie');
    const key = findCookieKey(sent, name, (value) => {
      backendId =
        this.#pins.get(pool.spec.name, value, logNowMs) ??
        hintedBackend({ affinityKey, pool: pool.spec.name, key: value, logNowMs }, sent);
      return backendId !== null;
    });
    return key === null ? null : { key, backendId };
  }

  /** Returns an unexpired cookie of this pool, preferably one whose backend can serve it. */
  #liveCookie(pool: Pool, { name, scopes }: AffinitySpec, { pick, affinityKey }: Client): CookieContent | null {
    if (affinityKey === '') return null;
    const scope = { key: affinityKey, pool: pool.spec.name };
    let found: CookieContent | null = null;
    findCookieKey(pick.header('cookie'), name, (value) => {
      const content = this.#cookies.read(scope, value, scopes);
      if (content === null || content.expiresMs <= this.#clock.logNowMs()) return false;
      const backend = pool.backend(content.backendId);
      const serves = backend !== null && pool.servesPinned(backend);
      if (serves || found === null) found = content;
      return serves;
    });
    return found;
  }

  /**
   * For cookie-learn: pins the session that the backend created. `setCookies` holds its Set-Cookie values. Returns a
   * further value to add to the response, or ''.
   */
  learn(pool: Pool, backend: Backend, setCookies: readonly string[], { sent, affinityKey = '' }: Login = {}): string {
    const { affinity } = pool.spec;
    if (affinity?.type !== 'cookie-learn') return '';
    const logNowMs = this.#clock.logNowMs();
    let hint = '';
    for (const line of setCookies) {
      const end = line.indexOf(';');
      const key = cookieKey(end < 0 ? line : line.slice(0, end), affinity.name);
      if (key === null || key === '') continue;
      const isNew = findCookieKey(sent, affinity.name, (value) => value === key) === null;
      this.#pinIssued(backend, affinity, key, isNew);
      if (isNew) hint = hintCookie({ affinityKey, pool: pool.spec.name, key, logNowMs }, backend.id, line);
    }
    return hint;
  }

  /** For header-learn: pins the session that the backend created, and adds its tag in the response's `fields`. */
  learnHeader(backend: Backend, affinity: AffinitySpec, fields: Field[], { sent = '', affinityKey = '' }: Login): void {
    mapValues(fields, affinity.name, (key) => {
      if (key === '') return key;
      const isNew = key !== splitSessionTag(sent).key;
      this.#pinIssued(backend, affinity, key, isNew);
      // Clients take the value from every response, and some treat a change as an error.
      if (!isNew) return sent;
      return taggedKey({ affinityKey, pool: backend.pool, key, logNowMs: this.#clock.logNowMs() }, backend.id);
    });
  }

  /** Some applications repeat any key that they receive, so only a new one shows where the session was created. */
  #pinIssued({ pool, id }: Backend, { ttlMs }: AffinitySpec, key: string, isNew: boolean): void {
    const logNowMs = this.#clock.logNowMs();
    if (isNew || this.#pins.get(pool, key, logNowMs) === null)
      this.#pins.set({ pool, key, backendId: id, ttlMs, replaces: isNew }, logNowMs);
  }

  #byCookie(pool: Pool, affinity: AffinitySpec, request: SessionRequest): SessionChoice {
    const { pick, isSecure, affinityKey } = request;
    // Without a signing key, clients could forge cookies and choose their backend, so disable stickiness.
    if (affinityKey === '') return { backend: pool.pick(pick), setCookie: '' };
    const scope = { key: affinityKey, pool: affinity.scopes?.[0] ?? pool.spec.name };
    const logNowMs = this.#clock.logNowMs();
    const content = this.#liveCookie(pool, affinity, request);
    const pinned = content === null ? null : pool.backend(content.backendId);
    const { strict, ttlMs } = affinity;
    const another = (): Backend | null =>
      content === null ? pool.pick(pick) : pool.pickByKey(displacementKey(content, ttlMs), pick);
    const { backend, keepsPin } = this.#resolvePin(pool, pinned, { strict, pick, another });
    // A node without a quorum may not know a backend that was added since, and must not move that backend's sessions.
    const mayBeNew = pinned === null && this.#pins.hasQuorum === false;
    const kept = keepsPin || mayBeNew ? content : null;
    if (backend === null || (kept !== null && kept.expiresMs - logNowMs > ttlMs * RENEW_RATIO))
      return { backend, setCookie: '' };
    const next =
      kept === null
        ? { backendId: backend.id, expiresMs: firstExpiryMs(this.#issuedCount++, ttlMs, logNowMs) }
        : renewed(kept, ttlMs, logNowMs);
    const fresh = encodeCookie(scope, next);
    return { backend, setCookie: `${affinity.name}=${fresh}; ${cookieAttributes(affinity, isSecure)}` };
  }

  /** The session must come from the latest lookup in the pin table, to which `unconfirmed` refers. */
  #byPin(pool: Pool, affinity: AffinitySpec, { key, backendId: id }: Session, pick: PickContext): Backend | null {
    const { unconfirmed } = this.#pins;
    const pinned = id === null ? null : pool.backend(id);
    const { strict, ttlMs } = affinity;
    const another = (): Backend | null => pool.pickByKey(key, pick);
    const { backend, keepsPin } = this.#resolvePin(pool, pinned, { strict, pick, another });
    if (backend === null) return null;
    const home = keepsPin && pinned !== null ? pinned : backend;
    const replaces = pinned !== null && home !== pinned;
    // A pin is optional if every node would choose the same backend without it. A pin that is or was committed is
    // always needed.
    const isFirst = (id === null && pick.tried.length === 0) || (unconfirmed && another() === home);
    const pin = {
      pool: pool.spec.name,
      key,
      backendId: home.id,
      ttlMs,
      isNeeded: replaces || !isFirst,
      replaces,
      isMoved: replaces,
    };
    this.#pins.set(pin, this.#clock.logNowMs());
    return backend;
  }

  /** Chooses the backend for one request. `keepsPin` is true if the pin stays, even if another backend is used. */
  #resolvePin(
    pool: Pool,
    pinned: Backend | null,
    session: { readonly strict: boolean; readonly pick: PickContext; readonly another: () => Backend | null },
  ): { backend: Backend | null; keepsPin: boolean } {
    const { strict, pick, another } = session;
    if (pinned === null) return { backend: another(), keepsPin: false };
    if (!pool.servesPinned(pinned)) {
      // With a quorum, only the cluster's verdict moves a session, so that one node's bad link does not affect the others.
      const isLocal = pinned.runtime.locallyDown && pinned.spec.state !== 'maintenance';
      return { backend: strict ? null : another(), keepsPin: strict || (isLocal && this.#pins.hasQuorum !== false) };
    }
    const tried = pick.tried.some(({ runtime }) => runtime.key === pinned.runtime.key);
    if (strict) return { backend: tried ? null : pinned, keepsPin: true };
    const isSuspect = pinned.runtime.locallyDown || pinned.runtime.suspectUntilMs > this.#clock.nowMs();
    if (!tried && !isSuspect) return { backend: pinned, keepsPin: true };
    return { backend: another() ?? (tried ? null : pinned), keepsPin: true };
  }
}
