/** Tests how endpoints, path parameters and queries become request paths. */
import { expect, expectTypeOf, it } from 'vitest';
import { type EndpointArgs, resolveEndpoint, withQuery } from './endpoint.ts';

it('substitutes and escapes path parameters', () => {
  expect(resolveEndpoint('GET /v1/status')).toEqual({ method: 'GET', path: '/v1/status' });
  expect(resolveEndpoint('DELETE /v1/sessions/:pool/:key', { pool: 'api', key: 'a/b?:pool' })).toEqual({
    method: 'DELETE',
    path: '/v1/sessions/api/a%2Fb%3F%3Apool',
  });
});

it('omits undefined query parameters and appends an encoded query unchanged', () => {
  expect(withQuery('/v1/audit', { author: 'a&b', since: undefined, limit: 0 })).toBe('/v1/audit?author=a%26b&limit=0');
  expect(withQuery('/v1/audit', { since: undefined })).toBe('/v1/audit');
  expect(withQuery('/v1/config?dryRun=true', 'keep=a,b')).toBe('/v1/config?dryRun=true&keep=a,b');
});

it('derives the required path parameters from the endpoint', () => {
  type Params = EndpointArgs<'GET /v1/pools/:pool/backends/:name', object>[0]['params'];
  expectTypeOf<keyof Params>().toEqualTypeOf<'pool' | 'name'>();
  expectTypeOf<[]>().not.toExtend<EndpointArgs<'GET /v1/members/:id/drain', object>>();
  expectTypeOf<[]>().toExtend<EndpointArgs<'GET /v1/status', object>>();
});
