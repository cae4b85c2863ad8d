/**
 * The redirects of a login and a logout.
 *
 * A login in progress is stored in its encrypted `state` parameter, so any node can finish it and any number of tabs can
 * log in at once. One cookie with a random ID ties all of them to the browser that started them (RFC 9700 §4.7).
 */
import { createHmac, randomBytes } from 'node:crypto';
import type { FilterConfigOf, FilterRequest, FilterServices, HeaderField, LocalResponse } from '@flotilla/shared';
import { queryValues } from '../../routing/parameters.ts';
import type { Cookies, Session } from './cookies.ts';
import { describeError, isOutage, oauthErrorCode } from './errors.ts';
import type { Authorization, Provider } from './provider.ts';
import type { Refresher } from './refresher.ts';
import { Sealer } from './sealer.ts';

const RANDOM_BYTES = 16;
/** The target is part of the provider's URL, whose length is limited. */
const TARGET_MAX_CHARS = 2_000;
const POSTPONE_MS = 60_000;
const NO_REFRESH_TOKEN =
  'the provider issued no refresh token, so sessions end early. For Google, set authorizationParameters to ' +
  '{ access_type: offline, prompt: consent }. Most other providers need the scope offline_access';
export const NO_STORE: HeaderField = ['Cache-Control', 'no-store'];
/** The session at the provider would log the next user of the browser in without a password. */
const LOGOUT_INCOMPLETE: LocalResponse = {
  status: 503,
  reason: 'provider-unavailable',
  body: 'Your session here has ended, but you may still be logged in at the identity provider. Reload this page later.\n',
};

interface LoginState {
  readonly target: string;
  readonly startedMs: number;
  /** With the browser's ID, it determines the nonce and the PKCE verifier. */
  readonly seed: string;
  /** Identifies the browser without revealing its ID. */
  readonly browser: string;
  /** Whether the browser has a session that it can continue to use. */
  readonly isRefresh: boolean;
  /** Decided by the filter that starts the login, because the filter of another route may finish it. */
  readonly needsTokens: boolean;
}

interface Parts {
  readonly provider: Provider;
  readonly cookies: Cookies;
  readonly refresher: Refresher;
}

export class LoginFlow {
  readonly #config: FilterConfigOf<'oidc'>;
  readonly #services: FilterServices;
  readonly #provider: Provider;
  readonly #cookies: Cookies;
  readonly #refresher: Refresher;
  readonly #states: Sealer<LoginState>;

  constructor(config: FilterConfigOf<'oidc'>, services: FilterServices, { provider, cookies, refresher }: Parts) {
    this.#config = config;
    this.#services = services;
    this.#provider = provider;
    this.#cookies = cookies;
    this.#refresher = refresher;
    this.#states = new Sealer('state 1', config, services);
  }

  /** Returns null if the provider is unavailable. */
  async start(request: FilterRequest, isRefresh: boolean): Promise<LocalResponse | null> {
    const origin = originOf(request);
    if (origin === null) return this.#fail(400, 'The Host header is invalid.');
    if (!(await this.#provider.isAvailable())) return null;
    const knownId = this.#cookies.readBrowserId(request);
    const browserId = knownId ?? random();
    const seed = random();
    const login: LoginState = {
      target: returnTarget(request),
      startedMs: Date.now(),
      seed,
      browser: derive(browserId, seed, 'browser'),
      isRefresh,
      needsTokens: this.#config.refresh === 'token',
    };
    const state = this.#states.seal(login, request.host);
    const url = await this.#provider.authorizationUrl(this.#authorization(origin, state, browserId, seed));
    this.#services.count('redirected');
    return redirect(url, knownId === undefined ? [this.#cookies.writeBrowserId(request, browserId)] : []);
  }

  /** Handles the callback. It redirects after a failure only if that cannot cause a loop. */
  async finish(request: FilterRequest): Promise<LocalResponse> {
    const state = queryValues(request.query, 'state')[0] ?? '';
    const login = this.#states.open(state, request.host);
    const origin = originOf(request);
    if (login === null || origin === null)
      return this.#fail(400, 'This login was not started here. Open the application again.');
    // An absolute URL keeps a target such as //example.com on this site.
    const returnUrl = origin + login.target;
    const previous = this.#cookies.readSession(request);
    // After the back button, the code is used up, and sending it again would make the provider revoke the tokens.
    if (previous !== null && previous.loginMs > login.startedMs) return redirect(returnUrl);
    const browserId = this.#cookies.readBrowserId(request);
    const afterLogoutMs = this.#cookies.readLogoutMs(request);
    if (browserId === undefined && afterLogoutMs === 0)
      return this.#fail(400, 'The login cookie is missing. Allow cookies, and open the application again.');
    // A logout removes the ID, and tabs that start at the same time overwrite it. The next attempt uses the current one.
    if (browserId === undefined || derive(browserId, login.seed, 'browser') !== login.browser)
      return redirect(returnUrl);
    let session: Session;
    try {
      session = await this.#provider.logIn(this.#authorization(origin, state, browserId, login.seed), request.query);
    } catch (error) {
      this.#services.warn(`a login failed: ${describeError(error)}`);
      // If the response to a callback is lost, the browser repeats it with a code that is used up.
      const retry = oauthErrorCode(error) === 'invalid_grant' ? this.#cookies.writeRetry(request) : null;
      if (retry !== null) return redirect(returnUrl, [retry]);
      if (!isOutage(error) || !login.isRefresh || previous === null) return this.#failureFor(request, error);
      this.#services.count('refresh-failed');
      return this.#store(request, { ...previous, postponedUntilMs: Date.now() + POSTPONE_MS }, returnUrl);
    }
    if (login.needsTokens && session.refreshToken === undefined) this.#services.warn(NO_REFRESH_TOKEN);
    if (!login.needsTokens) session = { ...session, refreshToken: undefined, accessToken: undefined };
    this.#services.count('logged-in');
    return this.#store(request, { ...session, afterLogoutMs }, returnUrl);
  }

  /** Returns the session of the browser's latest login, if a slow response has overwritten it with `presented`. */
  restore(request: FilterRequest, presented: Session | null): Promise<Session | null> | null {
    const key = this.#cookies.readRecordKey(request);
    if (key === null) return null;
    return this.#refresher.find(key).then((session) => {
      const isLater = session !== null && session.loginMs > (presented?.loginMs ?? 0);
      return isLater && !this.#cookies.isLoggedOut(request, session) ? session : null;
    });
  }

  /** Removes the cookies even if the provider is unavailable. */
  async logOut(request: FilterRequest): Promise<LocalResponse> {
    if (request.headers.get('sec-fetch-site') === 'cross-site') return { status: 403, reason: 'cross-site-logout' };
    const presented = this.#cookies.readSession(request);
    const found = [await this.restore(request, presented), presented].filter((session) => session !== null);
    const sessions = await Promise.all(found.map((session) => this.#refresher.end(session, request.host)));
    this.#services.count('logged-out');
    const cleared = this.#cookies.logOut(request);
    const incomplete = { ...LOGOUT_INCOMPLETE, headers: [NO_STORE, ...cleared] };
    if (!(await this.#provider.isAvailable())) return incomplete;
    await Promise.all(sessions.map((session) => this.#provider.revoke(session)));
    let url: string | null;
    try {
      url = (await this.#provider.logoutUrl(sessions[0]?.idToken)) ?? this.#config.afterLogoutUrl;
    } catch (error) {
      this.#services.warn(`the logout at the provider failed: ${describeError(error)}`);
      return incomplete;
    }
    if (url !== null) return redirect(url, cleared);
    return { status: 200, headers: [NO_STORE, ...cleared], body: 'You are logged out.\n' };
  }

  #authorization(origin: string, state: string, browserId: string, seed: string): Authorization {
    return {
      redirectUri: origin + this.#config.callbackPath,
      state,
      nonce: derive(browserId, seed, 'nonce'),
      codeVerifier: derive(browserId, seed, 'verifier'),
    };
  }

  #store(request: FilterRequest, session: Session, returnUrl: string): LocalResponse {
    const fields = this.#cookies.writeSession(request, session, this.#config.sessionLifetimeMs);
    if (fields !== null && session.refreshToken !== undefined)
      fields.push(this.#cookies.writeRecordKey(request, this.#refresher.begin(session, request.host)));
    if (fields !== null) return redirect(returnUrl, fields);
    this.#services.warn(
      'a session is too large for cookies; request fewer scopes, or let the provider send fewer groups',
    );
    return this.#fail(502, 'The identity provider sent more data than a session can hold.');
  }

  #failureFor({ query }: FilterRequest, error: unknown): LocalResponse {
    if (isOutage(error)) {
      this.#services.count('unavailable');
      return { status: 503, reason: 'provider-unavailable' };
    }
    const code = oauthErrorCode(error);
    const isRefused = queryValues(query, 'error').length > 0;
    const status = isRefused ? 403 : code === 'invalid_grant' ? 400 : 502;
    return this.#fail(status, `The login failed${code === null ? '' : ` (${code})`}. Open the application again.`);
  }

  #fail(status: number, message: string): LocalResponse {
    this.#services.count('login-failed');
    return { status, reason: 'login-failed', headers: [NO_STORE], body: `${message}\n` };
  }
}

const redirect = (url: string, cookies: readonly HeaderField[] = []): LocalResponse => ({
  status: 303,
  headers: [['Location', url], NO_STORE, ...cookies],
});

/** Returns null if the Host header is not valid in a URL. The provider rejects hosts that are not registered. */
const originOf = ({ scheme, authority }: FilterRequest): string | null =>
  URL.parse(`${scheme}://${authority}`)?.origin ?? null;

function returnTarget({ target }: FilterRequest): string {
  const choices = [target, target.split('?', 1)[0] ?? ''];
  return choices.find((choice) => choice.startsWith('/') && choice.length <= TARGET_MAX_CHARS) ?? '/';
}

const random = (): string => randomBytes(RANDOM_BYTES).toString('base64url');

const derive = (browserId: string, seed: string, purpose: string): string =>
  createHmac('sha256', seed).update(`${purpose} ${browserId}`).digest('base64url');
