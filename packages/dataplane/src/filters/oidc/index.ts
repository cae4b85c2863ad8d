/** The `oidc` filter: requires a login at an OpenID Connect provider, and keeps the session in encrypted cookies. */
import type { FilterConfigOf, FilterRequest, FilterResponse, FilterResult, FilterServices } from '@flotilla/shared';
import type { HeaderField, HttpFilter, LocalResponse } from '@flotilla/shared';
import type { DataplaneContext } from '../../base/context.ts';
import type { BuiltInFilter } from '../../filter/built-in.ts';
import { checkClaims, claimFields } from '../jwt/claims.ts';
import { Cookies, type Session } from './cookies.ts';
import { LoginFlow, NO_STORE } from './login.ts';
import { isFrame, isNavigation, isPrefetch } from './navigation.ts';
import { Provider } from './provider.ts';
import { Records } from './records.ts';
import { Refresher, type RefreshRules } from './refresher.ts';

/** An access token is replaced this long before it expires, so that it is still valid at the backend. */
const EXPIRY_MARGIN_MS = 30_000;

/** A 401 response needs a challenge (RFC 9110 §15.5.2), although no registered scheme describes a cookie. */
const LOGIN_REQUIRED: LocalResponse = {
  status: 401,
  reason: 'login-required',
  headers: [['WWW-Authenticate', 'Cookie realm="oidc"'], NO_STORE],
};
/** A redirect to the provider would discard what the user has entered. */
const FORM_NOT_SENT: LocalResponse = {
  ...LOGIN_REQUIRED,
  body: 'The form was not sent, because you are not logged in. Log in to the site in another tab, then reload this page.\n',
};
const PREFETCH_REFUSED: LocalResponse = { status: 403, headers: [NO_STORE], body: 'This page cannot be prefetched.\n' };

interface State {
  /** A session that is newer than the one in the request. */
  update: { readonly session: Session; readonly cookies: readonly HeaderField[] };
}

export const oidc: BuiltInFilter<'oidc', State> = (config, services, context) =>
  new OidcFilter(config, services, context);

class OidcFilter implements HttpFilter<State> {
  readonly #config: FilterConfigOf<'oidc'>;
  readonly #services: FilterServices;
  readonly #cookies: Cookies;
  readonly #provider: Provider;
  readonly #login: LoginFlow;
  readonly #refresher: Refresher;
  readonly #rules: RefreshRules = {
    isDue: (session) => Date.now() >= this.#dueMs(session),
    isUrgent: ({ accessExpiresMs = Infinity }) => this.#config.forwardAccessToken && Date.now() >= accessExpiresMs,
  };

  constructor(config: FilterConfigOf<'oidc'>, services: FilterServices, context: DataplaneContext) {
    this.#config = config;
    this.#services = services;
    this.#cookies = new Cookies(config, services);
    this.#provider = new Provider(config, services);
    this.#refresher = new Refresher(this.#provider, services, new Records(config, services, context));
    const parts = { provider: this.#provider, cookies: this.#cookies, refresher: this.#refresher };
    this.#login = new LoginFlow(config, services, parts);
  }

  onRequest(request: FilterRequest, state: Partial<State>): FilterResult | Promise<FilterResult> {
    const { callbackPath, logoutPath, refresh } = this.#config;
    if (request.path === callbackPath || request.path === logoutPath) {
      if (isPrefetch(request.headers)) return PREFETCH_REFUSED;
      return request.path === callbackPath ? this.#login.finish(request) : this.#login.logOut(request);
    }
    const session = this.#cookies.readSession(request);
    if (session === null || !this.#isUsable(session)) return this.#restore(request, session, state);
    if (Date.now() < this.#dueMs(session)) return this.#admit(request, session);
    if (refresh === 'redirect') return this.#refreshByRedirect(request, session);
    return this.#refresher.refresh(session, request.host, this.#rules).then((newest) => {
      // The cookies of an ended session are not removed, because they may just have been replaced with a valid one.
      if (newest === null) return this.#restore(request, session, state);
      return newest.refreshedMs > session.refreshedMs
        ? this.#update(request, newest, state)
        : this.#admit(request, session);
    });
  }

  onResponse(_request: FilterRequest, { headers }: FilterResponse, { update }: Partial<State>): void {
    // Once the session is due, the browser may have a newer one.
    if (update === undefined || this.#rules.isDue(update.session) || !this.#isUsable(update.session)) return;
    for (const [name, value] of update.cookies) headers.append(name, value);
    // A shared cache would hand the session to other users.
    headers.set('Cache-Control', 'no-store');
  }

  #isUsable({ loginMs, accessToken }: Session): boolean {
    const { sessionLifetimeMs, forwardAccessToken } = this.#config;
    return Date.now() < loginMs + sessionLifetimeMs && (!forwardAccessToken || accessToken !== undefined);
  }

  #dueMs({ refreshedMs, accessExpiresMs = Infinity, postponedUntilMs = 0 }: Session): number {
    const dueMs = refreshedMs + this.#config.refreshAfterMs;
    if (this.#config.refresh === 'redirect') return Math.max(dueMs, postponedUntilMs);
    return Math.min(dueMs, accessExpiresMs - Math.min(EXPIRY_MARGIN_MS, (accessExpiresMs - refreshedMs) / 2));
  }

  #admit({ headers }: FilterRequest, { claims, accessToken, accessExpiresMs = Infinity }: Session): FilterResult {
    const access = checkClaims(this.#config, claims, this.#services);
    if (access !== 'allowed') {
      this.#services.count('denied');
      return { status: 403, reason: access === 'denied' ? 'claims-denied' : 'claims-omitted' };
    }
    for (const [name, value] of claimFields(this.#config, claims)) headers.append(name, value);
    if (!this.#config.forwardAccessToken) return undefined;
    if (Date.now() >= accessExpiresMs) return this.#unavailable();
    headers.set('Authorization', `Bearer ${accessToken}`);
    return undefined;
  }

  /** Continues with the browser's latest login if the presented session is not the right one, or requires a login. */
  #restore(
    request: FilterRequest,
    presented: Session | null,
    state: Partial<State>,
  ): FilterResult | Promise<FilterResult> {
    const pending = this.#config.refresh === 'token' ? this.#login.restore(request, presented) : null;
    if (pending === null) return this.#requireLogin(request);
    return pending.then(async (restored) => {
      if (restored === null || !this.#isUsable(restored)) return this.#requireLogin(request);
      const newest = await this.#refresher.refresh(restored, request.host, this.#rules);
      return newest === null ? this.#requireLogin(request) : this.#update(request, newest, state);
    });
  }

  #requireLogin(request: FilterRequest): FilterResult | Promise<FilterResult> {
    if (request.method === 'GET' && isNavigation(request))
      return this.#login.start(request, false).then((response) => response ?? this.#unavailable());
    this.#services.count('unauthenticated');
    return request.method === 'POST' && isNavigation(request) ? FORM_NOT_SENT : LOGIN_REQUIRED;
  }

  /** Only a top-level page load can visit the provider unnoticed. Other requests continue with the session. */
  #refreshByRedirect(request: FilterRequest, session: Session): FilterResult | Promise<FilterResult> {
    if (request.method !== 'GET' || !isNavigation(request) || isFrame(request)) return this.#admit(request, session);
    if (!this.#provider.hasFailed)
      return this.#login.start(request, true).then((response) => response ?? this.#admit(request, session));
    // During an outage, page loads do not wait for the next check of the provider.
    void this.#provider.isAvailable();
    return this.#admit(request, session);
  }

  #update(request: FilterRequest, session: Session, state: Partial<State>): FilterResult | Promise<FilterResult> {
    const cookies = this.#cookies.writeSession(request, session, this.#config.sessionLifetimeMs);
    if (cookies === null) return this.#requireLogin(request);
    state.update = { session, cookies };
    return this.#admit(request, session);
  }

  #unavailable(): LocalResponse {
    this.#services.count('unavailable');
    return { status: 503, reason: 'provider-unavailable' };
  }
}
