/**
 * Sticky sessions: looks up the backend that a session is pinned to, or chooses one and pins the session to it.
 *
 * `placement.ts` decides what happens if the backend of a session is not available.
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
  lifetimeMs,
  renewed,
} from './cookie.ts';
import { hintCookie, hintedBackend, mapValues, taggedBackend, taggedKey } from './pin-hint.ts';
import { MemoryPinTable, type Pin, type PinTable } from './pin-table.ts';
import { type Placement, placeSession, type Wait } from './placement.ts';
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
  /** True if the request must wait for `backend`, and then choose again. */
  readonly mustWait?: boolean;
  /** True if `backend` is the one that an existing session belongs to. */
  readonly isHome?: boolean;
  /** True if the session moves to `backend`. The move counts only if that serves the request: see {@link Affinity.confirm}. */
  readonly isMove?: boolean;
  /** The pin that such a move stores. */
  readonly pin?: Pin;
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
  readonly wait?: Wait;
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
      if (learned !== null) return this.#byPin(pool, affinity, learned, request);
    }
    const key = sessionKey(affinity, pick);
    // There is no session until the application has issued a key.
    if (key === null) return { backend: pool.pick(pick), setCookie: '' };
    // In a split, another pool may have created the session, and a pin here would compete with one that is on its way.
    // A header without a valid tag is most likely made up, and must not fill the table.
    if (affinity.type === 'header-learn' || (isLearning && request.isSplit === true))
      return { backend: pool.pickByKey(key, pick), setCookie: '' };
    const backendId = isLearning ? null : this.#pins.get(pool.spec.name, key, this.#clock.logNowMs());
    return this.#byPin(pool, affinity, { key, backendId }, request);
  }

  /** Completes the move of a pinned session. Until its new backend has served it, that may have failed as well. */
  confirm({ pin }: SessionChoice): void {
    if (pin !== undefined) this.#pins.set(pin, this.#clock.logNowMs());
  }

  /**
   * Returns the shares of a split that a request may go to. There is only one if the request has a cookie or a key that
   * decides. Otherwise the caller draws by weight.
   */
  narrowSplit(shares: readonly PoolShare[], client: Client): readonly PoolShare[] {
    let isDisplaced = false;
    let displacedKey: string | null = null;
    // A client that has changed pools has a cookie of each, and the shared one names the latest.
    const latest = shares.find(({ pool }) => this.#hasSharedCookie(pool, client));
    for (const share of latest === undefined ? shares : [latest]) {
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
      if (content !== null) displacedKey ??= displacementKey(content, lifetimeMs(affinity));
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

  #hasSharedCookie(pool: Pool, client: Client): boolean {
    const { affinity } = pool.spec;
    return affinity?.ownName !== undefined && this.#cookieNamed(affinity.name, pool, affinity, client) !== null;
  }

  #liveCookie(pool: Pool, affinity: AffinitySpec, client: Client): CookieContent | null {
    const { name, ownName } = affinity;
    return this.#cookieNamed(name, pool, affinity, client) ?? this.#cookieNamed(ownName, pool, affinity, client);
  }

  /** Returns an unexpired cookie of this pool, preferably one whose backend can serve it. */
  #cookieNamed(name: string | undefined, pool: Pool, { scopes }: AffinitySpec, client: Client): CookieContent | null {
    const { pick, affinityKey } = client;
    if (affinityKey === '' || name === undefined) return null;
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
    const ttlMs = lifetimeMs(affinity);
    const named = this.#cookieNamed(affinity.name, pool, affinity, request);
    const content = named ?? this.#cookieNamed(affinity.ownName, pool, affinity, request);
    const home = content === null ? null : pool.backend(content.backendId);
    const { backend, action }: Placement =
      content === null
        ? { backend: pool.pick(pick), action: 'move' }
        : this.#place(pool, home, request, () => displacementKey(content, ttlMs));
    if (backend === null || action === 'wait') return { backend, setCookie: '', mustWait: action === 'wait' };
    // A node without a quorum may not know a backend that was added since, and must not move that backend's sessions.
    const mayBeNew = home === null && this.#pins.hasQuorum === false;
    const kept = action === 'stay' || mayBeNew ? content : null;
    if (kept !== null && kept === named && kept.expiresMs - logNowMs > ttlMs * RENEW_RATIO)
      return { backend, setCookie: '', isHome: backend === home };
    const next =
      kept === null
        ? { backendId: backend.id, expiresMs: firstExpiryMs(this.#issuedCount++, ttlMs, logNowMs) }
        : renewed(kept, ttlMs, logNowMs);
    const setCookie = `${affinity.name}=${encodeCookie(scope, next)}; ${cookieAttributes(affinity, isSecure)}`;
    return { backend, setCookie, isHome: backend === home, isMove: home !== null && kept === null };
  }

  /** The session must come from the latest lookup in the pin table, to which `unconfirmed` refers. */
  #byPin(pool: Pool, { ttlMs }: AffinitySpec, { key, backendId: id }: Session, request: SessionRequest): SessionChoice {
    const { pick } = request;
    const { unconfirmed } = this.#pins;
    const pinned = id === null ? null : pool.backend(id);
    const { backend, action } = this.#place(pool, pinned, request, () => key);
    if (backend === null || action === 'wait') return { backend, setCookie: '', mustWait: action === 'wait' };
    const home = action === 'stay' && pinned !== null ? pinned : backend;
    const replaces = pinned !== null && home !== pinned;
    // A pin is optional if every node would choose the same backend without it. A pin that is or was committed is
    // always needed.
    const isFirst = (id === null && pick.tried.length === 0) || (unconfirmed && pool.pickByKey(key, pick) === home);
    const pin = {
      pool: pool.spec.name,
      key,
      backendId: home.id,
      ttlMs,
      isNeeded: replaces || !isFirst,
      replaces,
      isMoved: replaces && action === 'move',
    };
    // Work that cannot wait also gets no response that could confirm the move.
    if (replaces && request.wait !== undefined) return { backend, setCookie: '', isMove: true, pin };
    this.#pins.set(pin, this.#clock.logNowMs());
    return { backend, setCookie: '', isHome: backend === pinned };
  }

  /** `home` is null for a new session, and for one whose backend was removed. */
  #place(pool: Pool, home: Backend | null, { pick, wait }: SessionRequest, key: () => string): Placement {
    if (home === null) return { backend: pool.pickByKey(key(), pick), action: 'move' };
    return placeSession(pool, home, {
      pick,
      wait,
      key,
      isStrict: pool.spec.affinity?.strict === true,
      hasQuorum: this.#pins.hasQuorum !== false,
      nowMs: this.#clock.nowMs(),
      logNowMs: this.#clock.logNowMs(),
    });
  }
}
