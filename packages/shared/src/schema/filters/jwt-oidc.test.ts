/** Tests the validation of the `jwt` and `oidc` filters. Nothing here connects to the URLs. */
import { expect, test } from 'vitest';
import { checkShape, ErrorCollector } from '../language/check.ts';
import type { RelationContext } from '../language/relation-context.ts';
import { checkFilters } from './relations.ts';
import { type FilterConfig, FilterSchema } from './index.ts';
import { addedLogins, findUndecidedLogins } from './undecided-logins.ts';

const JWT = { type: 'jwt', jwksUrl: 'https://id.example.com/keys', issuer: 'id', audiences: ['api'] };
const OIDC = { type: 'oidc', issuer: 'https://id.example.com', clientId: 'app', sessionSecret: 'session' };
const STAFF = [{ claim: 'groups', values: ['staff'] }];

function check(filter: object, match: RelationContext['match'] = {}) {
  const [errors, warnings] = [new ErrorCollector(), new ErrorCollector()];
  const config = checkShape(FilterSchema, filter, errors) as FilterConfig;
  const secrets = new Set(['session', 'keys']);
  checkFilters([config], '', { pools: null, certificates: null, secrets, errors, warnings, level: 5, match });
  const texts = (collector: ErrorCollector) => collector.list.map(({ path, message }) => `${path}: ${message}`);
  return { errors: texts(errors), warnings: texts(warnings) };
}

test.each([
  JWT,
  { ...JWT, jwksUrl: 'http://127.0.0.1:8080/keys?tenant=1' },
  { ...JWT, jwksUrl: 'http://[::1]/keys' },
  { ...JWT, jwksUrl: 'http://keycloak/keys', allowHttp: true },
  { type: 'jwt', keySecret: 'keys', algorithms: ['HS256'] },
  OIDC,
  { ...OIDC, when: { pathPrefix: '/oauth2' }, scopes: ['api://app/.default'] },
])('accepts the filter %j', (filter) => {
  expect(check(filter)).toEqual({ errors: [], warnings: [] });
});

test.each([
  [JWT, { jwksUrl: null }, 'exactly one of'],
  [JWT, { keySecret: 'keys' }, 'exactly one of'],
  [JWT, { jwksUrl: null, keySecret: 'other' }, 'no secret "other"'],
  [JWT, { jwksUrl: 'http://id.example.com/' }, 'not encrypted'],
  [JWT, { jwksUrl: 'http://127.0.0.1.example.com/' }, 'not encrypted'],
  [JWT, { jwksUrl: 'http://localhost:1@example.com/' }, 'without credentials'],
  [JWT, { algorithms: ['HS256'] }, 'HMAC needs keySecret'],
  [JWT, { jwksUrl: null, keySecret: 'keys', algorithms: ['HS256', 'RS256'] }, 'cannot combine'],
  [JWT, { algorithms: ['none'] }, 'must be one of'],
  [JWT, { claimHeaders: { Content_Length: 'sub' } }, 'cannot be changed'],
  [JWT, { claimHeaders: { Host: 'sub' } }, 'cannot be set from a claim'],
  [JWT, { claimHeaders: { 'X-User': 'sub', x_user: 'email' } }, 'another spelling'],
  [JWT, { anyIssuer: true }, 'contradicts issuer'],
  [JWT, { anyAudience: true }, 'contradicts audiences'],
  [OIDC, { anyUser: true, requiredClaims: STAFF }, 'contradicts requiredClaims'],
  [OIDC, { issuer: 'http://id.example.com' }, 'not encrypted'],
  [OIDC, { issuer: 'https://id.example.com/.well-known/openid-configuration' }, 'the issuer itself'],
  [OIDC, { callbackPath: 'https://app.example.com/callback' }, 'must be a path'],
  [OIDC, { callbackPath: '/a/../callback' }, 'must be a path'],
  [OIDC, { callbackPath: '/oauth2/logout' }, 'must differ'],
  [OIDC, { clientSecret: 'session' }, 'must differ'],
  [OIDC, { forwardAccessToken: true }, 'needs refresh: token'],
  [OIDC, { authorizationParameters: { state: 'x' } }, 'set by the filter'],
  [OIDC, { scopes: ['email profile'] }, 'must match'],
])('rejects $type with invalid fields (%#)', (filter, fields, message) => {
  expect(check({ ...filter, ...fields }).errors).toEqual([expect.stringContaining(message)]);
});

test.each([
  [JWT, []],
  [{ ...JWT, issuer: null }, ['add "issuer: URL", or "anyIssuer: true"']],
  [{ ...JWT, issuer: null, anyIssuer: true }, []],
  [{ ...JWT, audiences: [], anyIssuer: true }, ['add "audiences: [NAME]", or "anyAudience: true"']],
  [{ ...JWT, audiences: [], anyAudience: true }, []],
  [{ type: 'jwt', jwksUrl: JWT.jwksUrl }, ['add "issuer: URL" and "audiences: [NAME]"']],
  [{ type: 'jwt', keySecret: 'keys' }, []],
  [OIDC, ['"anyUser: true"']],
  [{ ...OIDC, requiredClaims: [], anyUser: false }, ['"anyUser: true"']],
  [{ ...OIDC, sessionSecret: 'a.name.of.kubernetes' }, ['"anyUser: true"']],
  [{ ...OIDC, anyUser: true }, []],
  [{ ...OIDC, requiredClaims: STAFF }, []],
])('names the decision that %j lacks', (filter, texts) => {
  const messages = findUndecidedLogins({ filters: [filter] }).map(({ message }) => message);
  expect(messages).toEqual(texts.map((text) => expect.stringContaining(text)));
});

test('accepts a write exactly if it leaves no more copies of any undecided filter, for all pairs of small documents', () => {
  const [open, edited] = [OIDC, { ...OIDC, clientId: 'other' }];
  const choices = [{ ...OIDC, anyUser: true }, open, edited];
  const lists = choices.flatMap((a) => choices.flatMap((b) => choices.map((c) => [a, b, c])));
  const documentOf = ([a, b, c]: object[]) => ({
    listeners: [{ filters: [a], routes: [{ filters: [b] }] }, { routes: [{}, { filters: [c] }] }],
  });
  const count = (list: object[], filter: object) => list.filter((item) => item === filter).length;
  for (const before of lists) {
    const stored = findUndecidedLogins(documentOf(before.map((filter) => ({ userInfo: true, ...filter }))));
    for (const after of lists) {
      const grows = [open, edited].some((filter) => count(after, filter) > count(before, filter));
      expect(addedLogins(documentOf(after), () => stored).length > 0, JSON.stringify([before, after])).toBe(grows);
    }
  }
});

test('warns if the callback or logout path cannot reach the filter', () => {
  const filter = { ...OIDC, callbackPath: '/app/callback', logoutPath: '/application/logout' };
  const expected = [expect.stringContaining('logoutPath: /application/logout is outside')];
  expect(check({ ...filter, when: { pathPrefix: '/app' } }).warnings).toEqual(expected);
  expect(check(filter, { pathPrefix: '/app/' }).warnings).toEqual(expected);
  expect(check(filter, { path: '/app' }).warnings).toHaveLength(2);
});
