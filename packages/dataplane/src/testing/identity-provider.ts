/** Runs `oidc-provider` on loopback. It has no login form: the test decides who is at the keyboard. */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type ClientMetadata, type Configuration, Provider } from 'oidc-provider';

export const CLIENT_SECRET = 'client secret with +, %41 and :';
const LIFETIME_SECONDS = 30 * 86_400;
const SITES = ['http://app.test', 'https://app.test', 'http://other.test'];

export class IdentityProvider {
  /** The claims of each user. */
  accounts = new Map<string, Record<string, unknown>>();
  /** The user who logs in next, or null to refuse the login. */
  user: string | null = null;
  /** Requests fail for all paths that begin with this text. */
  failingPath: string | null = null;
  /** The status of failing requests, or null to reset the connection. */
  failureStatus: number | null = null;
  /** Removes these properties from token responses. */
  omitted: string[] = [];
  /** Token responses wait for this function, after the provider has issued the tokens. */
  beforeTokens: () => Promise<unknown> = () => Promise.resolve();
  accessTokenSeconds = 3_600;
  /** The error codes of failed token requests. */
  grantErrors: string[] = [];
  /** The refresh tokens that were issued and revoked. */
  issued: string[] = [];
  revoked: string[] = [];
  /** The decoded Basic credentials of the latest token request. */
  credentials = '';
  loginCount = 0;
  paths: string[] = [];
  readonly #server = createServer();
  readonly #isLikeGoogle: boolean;
  /** Whether the latest authorization request had the parameters for which Google issues a refresh token. */
  #wantsOffline = false;

  /**
   * Like Google, a provider can lack a logout endpoint, issue refresh tokens only for `access_type=offline` with
   * `prompt=consent`, and end all refresh tokens of the user if one is revoked.
   */
  constructor({ isLikeGoogle = false } = {}) {
    this.#isLikeGoogle = isLikeGoogle;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get issuer(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  reset(): void {
    this.accounts = new Map([['ada', { email: 'ada@example.com', name: 'Ada Łęcka', groups: ['staff'] }]]);
    this.user = 'ada';
    this.failingPath = null;
    this.failureStatus = null;
    this.omitted = [];
    this.beforeTokens = () => Promise.resolve();
    this.grantErrors = [];
    this.issued = [];
    this.revoked = [];
    this.loginCount = 0;
    this.paths = [];
  }

  /** `sites` are the origins of the applications. */
  async listen(sites: readonly string[] = SITES, port = 0): Promise<void> {
    await once(this.#server.listen(port, '127.0.0.1'), 'listening');
    const provider = new Provider(this.issuer, this.#configuration(sites));
    provider.use(async (context, next) => {
      await next();
      if (context.path === '/token/revocation') {
        this.revoked.push(context['oidc'].params.token);
        for (const token of this.#isLikeGoogle ? this.issued : [])
          await (await provider.RefreshToken.find(token))?.destroy();
      }
      if (context.path !== '/token') return;
      const body = context.body as Record<string, string | undefined>;
      this.credentials = atob(context.get('authorization').slice('Basic '.length));
      if (body['error'] !== undefined) this.grantErrors.push(body['error']);
      if (body['refresh_token'] !== undefined) this.issued.push(body['refresh_token']);
      for (const name of this.omitted) delete body[name];
      await this.beforeTokens();
    });
    const handle = provider.callback();
    this.#server.on('request', (request, response) => {
      const path = request.url?.split('?')[0] ?? '';
      this.paths.push(path);
      if (this.failingPath !== null && path.startsWith(this.failingPath)) this.#fail(response);
      else if (path.startsWith('/interaction/')) void this.#interact(provider, request, response);
      else void handle(request, response);
    });
  }

  close(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  #fail(response: ServerResponse): void {
    if (this.failureStatus === null) response.destroy();
    else response.writeHead(this.failureStatus).end('failure');
  }

  async #interact(provider: Provider, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { params, prompt, session } = await provider.interactionDetails(request, response);
    this.#wantsOffline = params['access_type'] === 'offline' && params['prompt'] === 'consent';
    const accountId = prompt.name === 'login' ? this.user : (session?.accountId ?? null);
    if (accountId === null) return provider.interactionFinished(request, response, { error: 'access_denied' });
    const grant = new provider.Grant({ accountId, clientId: params['client_id'] as string });
    grant.addOIDCScope(params['scope'] as string);
    const consent = { grantId: await grant.save() };
    if (prompt.name !== 'login') return provider.interactionFinished(request, response, { consent });
    this.loginCount++;
    return provider.interactionFinished(request, response, { login: { accountId }, consent });
  }

  #configuration(sites: readonly string[]): Configuration {
    const client = (id: string, metadata: Partial<ClientMetadata> = {}): ClientMetadata => ({
      client_id: id,
      client_secret: CLIENT_SECRET,
      grant_types: ['authorization_code', 'refresh_token'],
      id_token_signed_response_alg: 'ES256',
      redirect_uris: sites.map((site) => `${site}/oauth2/callback`),
      post_logout_redirect_uris: ['http://app.test/bye'],
      ...metadata,
    });
    const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' });
    const lifetimes = ['Grant', 'IdToken', 'Interaction', 'RefreshToken', 'Session'];
    return {
      clients: [
        client('app'),
        client('wiki', { client_secret: 'sample-secret' }),
        client('rotating'),
        client('1234-abcd.apps.example.test', { client_secret: 'PREFIX-a_b.c~d' }),
        client('posting', { token_endpoint_auth_method: 'client_secret_post' }),
        client('public', { token_endpoint_auth_method: 'none' }),
      ],
      jwks: { keys: [key] },
      cookies: { keys: ['cookie key of the provider'] },
      claims: { openid: ['sub'], email: ['email'], profile: ['name', 'groups'] },
      features: {
        devInteractions: { enabled: false },
        revocation: { enabled: true, allowedPolicy: () => true },
        rpInitiatedLogout: {
          enabled: !this.#isLikeGoogle,
          logoutSource: (context, form) => void (context.body = form),
        },
      },
      pkce: { required: () => true },
      ttl: {
        ...Object.fromEntries(lifetimes.map((name) => [name, LIFETIME_SECONDS])),
        AccessToken: () => this.accessTokenSeconds,
      },
      extraParams: ['access_type'],
      issueRefreshToken: () => !this.#isLikeGoogle || this.#wantsOffline,
      // A token that is used twice revokes the whole grant.
      rotateRefreshToken: (context) => context.oidc.client?.clientId === 'rotating',
      findAccount: (_, sub) => {
        const claims = this.accounts.get(sub);
        return claims && { accountId: sub, claims: () => ({ ...claims, sub }) };
      },
    };
  }
}
