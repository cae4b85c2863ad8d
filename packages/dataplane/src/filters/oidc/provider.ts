/** The OpenID Connect protocol with one provider, through `openid-client`. */
import { hash } from 'node:crypto';
import type { FilterConfigOf, FilterServices } from '@flotilla/shared';
import type * as Client from 'openid-client';
import { type Claims, claimsOfToken, parseClaims } from '../jwt/claims.ts';
import { RemoteDocument, requestProvider, UnavailableError } from '../jwt/remote.ts';
import type { Session } from './cookies.ts';
import { describeError } from './errors.ts';

const LOOPBACK_HOST = /^(localhost|127(\.\d+){3}|\[::1\])$/;
const PENDING_MAX_COUNT = 256;
/** Claims that describe the ID token and not the user. */
const TOKEN_CLAIMS = ['aud', 'exp', 'iat', 'nbf', 'jti', 'nonce', 'at_hash', 'c_hash', 's_hash'];

/** The values that must be the same in the authorization request and in its callback. */
export interface Authorization {
  readonly redirectUri: string;
  readonly state: string;
  readonly nonce: string;
  readonly codeVerifier: string;
}

type Tokens = Client.TokenEndpointResponse;

interface Discovered {
  readonly library: typeof Client;
  readonly client: Client.Configuration;
  readonly metadata: Client.ServerMetadata;
}

export class Provider {
  readonly #config: FilterConfigOf<'oidc'>;
  readonly #services: FilterServices;
  readonly #discovery: RemoteDocument<Discovered>;
  #pendingCount = 0;

  constructor(config: FilterConfigOf<'oidc'>, services: FilterServices) {
    this.#config = config;
    this.#services = services;
    this.#discovery = new RemoteDocument(
      () => this.#discover(),
      () => services.nowMs(),
    );
  }

  /** The result of the latest `isAvailable`, which may be old. */
  get hasFailed(): boolean {
    return this.#discovery.hasFailed;
  }

  /** Repeats the discovery, so that browsers are not sent to a provider that is down. Never rejects. */
  async isAvailable(): Promise<boolean> {
    await this.#discovery.reload((error) => {
      this.#services.count('discovery-failed');
      this.#services.warn(`discovery at ${this.#config.issuer} failed: ${describeError(error)}`);
    });
    return !this.#discovery.hasFailed;
  }

  async authorizationUrl({ redirectUri, state, nonce, codeVerifier }: Authorization): Promise<string> {
    const { library, client } = await this.#discovered();
    return library.buildAuthorizationUrl(client, {
      ...this.#config.authorizationParameters,
      scope: [...new Set(['openid', ...this.#config.scopes])].join(' '),
      redirect_uri: redirectUri,
      state,
      nonce,
      code_challenge: hash('sha256', codeVerifier, 'base64url'),
      code_challenge_method: 'S256',
    }).href;
  }

  /** Exchanges the code in the query of a callback. The session contains all tokens. */
  async logIn({ redirectUri, state, nonce, codeVerifier }: Authorization, query: string): Promise<Session> {
    const { library, client } = await this.#discovered();
    const tokens = await library.authorizationCodeGrant(client, new URL(`${redirectUri}?${query}`), {
      expectedState: state,
      expectedNonce: nonce,
      pkceCodeVerifier: codeVerifier,
    });
    const claims: Claims = idClaimsOf(tokens) ?? {};
    const userInfo = await this.#userInfo(tokens, claims);
    return { ...claimsOf(claims, userInfo), ...tokensOf(tokens), loginMs: Date.now() };
  }

  async refresh(session: Session, refreshToken: string): Promise<Session> {
    const { library, client } = await this.#discovered();
    const tokens = await library.refreshTokenGrant(client, refreshToken);
    // The response need not contain an ID token or a new refresh token (OpenID Connect Core §12.2).
    const claims: Claims = idClaimsOf(tokens) ?? without(session.claims, session.userInfoNames);
    if (claims['sub'] !== session.claims['sub']) throw new Error('the new ID token is for another user');
    const userInfo = await this.#userInfo(tokens, claims).catch((error: unknown) => {
      // Failing now would lose a rotated refresh token.
      this.#services.warn(`a session keeps its previous UserInfo claims: ${describeError(error)}`);
      const names = session.userInfoNames.filter((name) => !Object.hasOwn(claims, name));
      return Object.fromEntries(names.map((name) => [name, session.claims[name]]));
    });
    return {
      ...claimsOf(claims, userInfo),
      ...tokensOf(tokens),
      loginMs: session.loginMs,
      afterLogoutMs: session.afterLogoutMs,
      idToken: tokens.id_token ?? session.idToken,
      refreshToken: tokens.refresh_token ?? refreshToken,
    };
  }

  /**
   * Never rejects. A revocation may end the user's whole grant (RFC 7009 §2.1), which at a provider without logouts of
   * single sessions, such as Google, covers all of the user's browsers.
   */
  async revoke({ refreshToken }: Session): Promise<void> {
    if (refreshToken === undefined) return;
    try {
      const { library, client, metadata } = await this.#discovered();
      const { revokeAtLogout = metadata.end_session_endpoint !== undefined } = this.#config;
      if (!revokeAtLogout || metadata.revocation_endpoint === undefined) return;
      await library.tokenRevocation(client, refreshToken, { token_type_hint: 'refresh_token' });
    } catch (error) {
      this.#services.warn(`a refresh token could not be revoked: ${describeError(error)}`);
    }
  }

  /** Returns null if the provider does not support RP-Initiated Logout. */
  async logoutUrl(idToken: string | undefined): Promise<string | null> {
    const { library, client, metadata } = await this.#discovered();
    if (metadata.end_session_endpoint === undefined) return null;
    const { afterLogoutUrl } = this.#config;
    return library.buildEndSessionUrl(client, {
      ...(idToken !== undefined && { id_token_hint: idToken }),
      ...(afterLogoutUrl !== null && { post_logout_redirect_uri: afterLogoutUrl }),
    }).href;
  }

  async #userInfo(tokens: Tokens, claims: Claims): Promise<Claims> {
    const { library, client, metadata } = await this.#discovered();
    if (!this.#config.userInfo || metadata.userinfo_endpoint === undefined) return {};
    return library.fetchUserInfo(client, tokens.access_token, claims['sub'] as string).catch((error: unknown) => {
      throw new Error('the UserInfo request failed (userInfo: false skips it)', { cause: error });
    });
  }

  async #discovered(): Promise<Discovered> {
    if (this.#discovery.value === null) await this.isAvailable();
    if (this.#discovery.value === null) throw new UnavailableError('discovery has not succeeded yet');
    return this.#discovery.value;
  }

  async #discover(): Promise<Discovered> {
    const library = await import('openid-client');
    const { issuer, clientId, clientSecret, clientAuth, allowHttp } = this.#config;
    const method = clientAuth === 'basic' ? basicAuthentication : library.ClientSecretPost;
    const authenticate: Client.ClientAuth =
      clientSecret === null ? library.None() : (...all) => method(this.#services.secret(clientSecret).trim())(...all);
    const client = await library.discovery(new URL(issuer), clientId, undefined, authenticate, {
      [library.customFetch]: (url, options) => this.#fetch(url, options),
      execute: allowHttp || issuer.startsWith('http:') ? [library.allowInsecureRequests] : [],
    });
    return { library, client, metadata: client.serverMetadata() };
  }

  /** Replaces `fetch`, to bound the size, duration and number of requests, and to trust the system's CAs. */
  async #fetch(url: string, { method, headers, body }: Client.CustomFetchOptions): Promise<Response> {
    const { protocol, hostname, origin } = new URL(url);
    if (protocol === 'http:' && !this.#config.allowHttp && !LOOPBACK_HOST.test(hostname))
      throw new UnavailableError(`the provider names the unencrypted endpoint ${origin}, and allowHttp is not set`);
    if (this.#pendingCount >= PENDING_MAX_COUNT) throw new UnavailableError('too many requests to the provider');
    this.#pendingCount++;
    try {
      const form = body instanceof URLSearchParams ? body.toString() : null;
      const { status, text, headers: received } = await requestProvider(url, { method, headers, body: form });
      const type = received['content-type'] ?? '';
      const response = new Response(text === '' ? null : text, { status, headers: { 'content-type': type } });
      // The library would round the large integers of a UserInfo response.
      return Object.assign(response, { json: async () => parseClaims(await response.text()) });
    } finally {
      this.#pendingCount--;
    }
  }
}

/**
 * RFC 6749 §2.3.1 requires both parts to be form-encoded, but some providers do not decode them. The library would also
 * escape `-`, `.`, `_` and `~`, which mean the same to both kinds of provider only if they are left alone.
 */
function basicAuthentication(secret: string): Client.ClientAuth {
  return (_server, { client_id: id }, _body, headers) =>
    headers.set('authorization', `Basic ${btoa(`${encodeURIComponent(id)}:${encodeURIComponent(secret)}`)}`);
}

const idClaimsOf = ({ id_token: token }: Tokens): Claims | null => (token === undefined ? null : claimsOfToken(token));

function claimsOf(idClaims: Claims, userInfo: Claims): Pick<Session, 'claims' | 'userInfoNames'> {
  const added = without(userInfo, ['sub', ...TOKEN_CLAIMS]);
  return { claims: { ...without(idClaims, TOKEN_CLAIMS), ...added }, userInfoNames: Object.keys(added) };
}

function tokensOf(tokens: Tokens): Omit<Session, 'claims' | 'userInfoNames' | 'loginMs'> {
  const refreshedMs = Date.now();
  return {
    refreshedMs,
    idToken: tokens.id_token,
    refreshToken: tokens.refresh_token,
    accessToken: tokens.access_token,
    accessExpiresMs: tokens.expires_in ? refreshedMs + tokens.expires_in * 1_000 : undefined,
  };
}

const without = (claims: Claims, names: readonly string[]): Claims =>
  Object.fromEntries(Object.entries(claims).filter(([name]) => !names.includes(name)));
