/** Schema of the `oidc` filter. */
import Type from 'typebox';
import { id, oneOf, orNull, sparse, stringMap, withDefault } from '../language/build.ts';
import { text } from '../language/fields.ts';
import { CONDITION_ITEMS_MAX_COUNT, TEXT_MAX_CHARS } from '../limits.ts';
import type { RelationContext } from '../language/relation-context.ts';
import { defineFilter, filterSchema } from './define.ts';
import { checkClaimHeaders, checkUrl, CLAIM_FIELDS } from './jwt-claims.ts';

/** A session that is due as soon as it begins would redirect the browser in a loop. */
const SESSION_MIN_MS = 60_000;
const SESSION_MAX_MS = 30 * 86_400_000;
/** A path that normalization does not change. */
const PLAIN_PATH = /^(\/(?!\.\.?(\/|$))[-.\w~]+)+\/?$/;
const MANAGED_PARAMETERS = new Set([
  'client_id',
  'code_challenge',
  'code_challenge_method',
  'nonce',
  'redirect_uri',
  'request',
  'request_uri',
  'response_mode',
  'response_type',
  'scope',
  'state',
]);

const sessionMs = (description: string) =>
  Type.Integer({ minimum: SESSION_MIN_MS, maximum: SESSION_MAX_MS, description });

export const oidc = defineFilter({
  schema: filterSchema('oidc', 'Requires a login at an OpenID Connect provider.', {
    issuer: text('The URL of the provider, without `/.well-known/openid-configuration`.'),
    clientId: text('The client ID that is registered at the provider.'),
    clientSecret: orNull(id('The secret that holds the client secret. Null for a public client.')),
    clientAuth: withDefault(
      oneOf(['basic', 'post'], 'How the client secret is sent: `client_secret_basic` or `client_secret_post`.'),
      'basic',
    ),
    sessionSecret: id('The secret that encrypts the cookies: at least 32 random characters.'),
    tenant: sparse(
      7,
      id('Filters with different tenants share no cookies or login records, even with the same client.'),
    ),
    scopes: withDefault(
      Type.Array(Type.String({ pattern: '^[!#-\\[\\]-~]{1,256}$', description: 'A scope.' }), {
        maxItems: CONDITION_ITEMS_MAX_COUNT,
        description: 'The scopes to request. `openid` is always added.',
      }),
      ['profile', 'email'],
    ),
    authorizationParameters: withDefault(
      stringMap(
        '^[-.\\w]{1,64}$',
        TEXT_MAX_CHARS,
        CONDITION_ITEMS_MAX_COUNT,
        'Further parameters of the authorization request, such as `audience` or `prompt`.',
      ),
      {},
    ),
    userInfo: withDefault(Type.Boolean({ description: "Adds the claims of the provider's UserInfo endpoint." }), true),
    callbackPath: withDefault(text('The path of the redirect URI. It must reach this filter.'), '/oauth2/callback'),
    logoutPath: withDefault(text('The path that ends the session. It must reach this filter.'), '/oauth2/logout'),
    afterLogoutUrl: orNull(text('The URL to show after a logout. It must be registered at the provider.')),
    sessionLifetimeMs: withDefault(
      sessionMs('The time after which the browser must visit the provider again.'),
      28_800_000,
    ),
    refresh: withDefault(
      oneOf(
        ['redirect', 'token'],
        'How sessions are refreshed: by redirecting a page load to the provider, or with a refresh token.',
      ),
      'redirect',
    ),
    refreshAfterMs: withDefault(sessionMs('The age at which a session is refreshed.'), 3_600_000),
    forwardAccessToken: withDefault(
      Type.Boolean({ description: 'Sends the access token as `Authorization: Bearer`. It needs `refresh: token`.' }),
      false,
    ),
    revokeAtLogout: sparse(
      12,
      Type.Boolean({
        description:
          'Whether a logout revokes the refresh token. If unset, it does if the provider has an `end_session_endpoint`.',
      }),
    ),
    ...CLAIM_FIELDS,
    anyUser: sparse(
      12,
      Type.Boolean({ description: 'Admits every user of the provider. Set either this or `requiredClaims`.' }),
    ),
  }),
  secrets: ['clientSecret', 'sessionSecret'],
  check(config, path, context) {
    const { errors } = context;
    const { issuer, afterLogoutUrl } = config;
    checkUrl(issuer, `${path}.issuer`, config.allowHttp, errors);
    if (issuer.includes('/.well-known/') || issuer.includes('?'))
      errors.add(`${path}.issuer`, 'must be the issuer itself, without /.well-known/ or a query');
    if (afterLogoutUrl !== null) checkUrl(afterLogoutUrl, `${path}.afterLogoutUrl`, true, errors);
    if (config.anyUser === true && config.requiredClaims.length > 0)
      errors.add(`${path}.anyUser`, 'contradicts requiredClaims; remove one of them');
    checkClaimHeaders(config.claimHeaders, path, errors);
    for (const field of ['callbackPath', 'logoutPath'] as const) {
      if (!PLAIN_PATH.test(config[field]))
        errors.add(`${path}.${field}`, 'must be a path such as /oauth2/callback, without a query or escapes');
      else warnIfUnreachable(config[field], `${path}.${field}`, config.when ?? {}, context);
    }
    if (config.callbackPath === config.logoutPath) errors.add(`${path}.logoutPath`, 'must differ from callbackPath');
    if (config.sessionSecret === config.clientSecret)
      errors.add(`${path}.sessionSecret`, 'must differ from clientSecret, which the provider knows too');
    if (config.forwardAccessToken && config.refresh !== 'token')
      errors.add(`${path}.forwardAccessToken`, 'needs refresh: token, because access tokens expire');
    for (const name of Object.keys(config.authorizationParameters))
      if (MANAGED_PARAMETERS.has(name))
        errors.add(`${path}.authorizationParameters[${JSON.stringify(name)}]`, 'is set by the filter; remove it');
  },
});

type PathConditions = NonNullable<RelationContext['match']>;

/** This is not an error, because a filter with the same client on another route can handle the path. */
function warnIfUnreachable(target: string, path: string, when: PathConditions, context: RelationContext): void {
  if (admits(when, target) && admits(context.match ?? {}, target)) return;
  context.warnings.add(
    path,
    `${target} is outside the paths of this filter; choose one of its paths, unless an oidc filter with the same client handles it`,
  );
}

function admits({ path = null, pathPrefix = null }: PathConditions, target: string): boolean {
  if (path !== null) return path === target;
  return pathPrefix === null || `${target}/`.startsWith(pathPrefix.endsWith('/') ? pathPrefix : `${pathPrefix}/`);
}
