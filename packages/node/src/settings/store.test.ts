/** Tests parsing and validation of the external store's URL. */
import { expect, it } from 'vitest';
import { resolveSettings } from './resolve.ts';

const resolve = (store: string, more: Record<string, string> = {}) =>
  resolveSettings({
    file: '/dev/null',
    environment: { FLOTILLA_NODE_ID: 'n1', FLOTILLA_STORE: store, ...more },
    flags: {},
  });

function storeOf(store: string, more: Record<string, string> = {}): unknown {
  const resolved = resolve(store, more);
  if (!resolved.ok) throw new Error(JSON.stringify(resolved.errors));
  return resolved.settings.store;
}

function errorsOf(store: string, more: Record<string, string> = {}): string {
  const resolved = resolve(store, more);
  return resolved.ok ? '' : resolved.errors.map(({ path, message }) => `${path}: ${message}`).join('\n');
}

it('parses the endpoints, prefix and credentials of an etcd URL', () => {
  expect(storeOf('etcd://a:2379,b,[::1]:1234/some/place/')).toEqual({
    kind: 'etcd',
    endpoints: [
      { host: 'a', port: 2379 },
      { host: 'b', port: 2379 },
      { host: '::1', port: 1234 },
    ],
    prefix: '/some/place/',
    tls: null,
    user: null,
  });
  const login = { FLOTILLA_STORE_USER: 'web', FLOTILLA_STORE_PASSWORD: 'secret', FLOTILLA_CLUSTER_NAME: 'shop' };
  expect(storeOf('etcds://a?compact=off', login)).toMatchObject({
    prefix: '/flotilla/shop/',
    tls: { caPem: null, certPem: null, keyPem: null },
    user: { name: 'web', password: 'secret' },
    keepsHistory: true,
  });
});

it('parses the table and region of a DynamoDB URL', () => {
  expect(storeOf('dynamodb://balancers?region=eu-central-1')).toEqual({
    kind: 'dynamodb',
    table: 'balancers',
    region: 'eu-central-1',
    endpoint: null,
    prefix: 'flotilla',
  });
});

it.each([
  ['redis://a', {}, '"redis://a" is not the address of a database'],
  ['etcd://web:secret@a', {}, 'must not contain a user name or password'],
  ['etcd://a:b:c', {}, '"a:b:c" is not HOST or HOST:PORT'],
  ['etcd://a?compact=later', {}, 'must be compact=on or compact=off'],
  ['etcd://a?ca=x', {}, 'has no parameter ca'],
  ['etcd://a', { FLOTILLA_STORE_USER: 'web' }, 'needs storePasswordFile'],
  ['etcd://a', { FLOTILLA_STORE_USER: 'web', FLOTILLA_STORE_PASSWORD: 'secret' }, 'without encryption'],
  ['dynamodb://a b', {}, 'is not the name of a DynamoDB table'],
  ['dynamodb://table?zone=1', {}, 'has no parameter zone'],
  ['dynamodb://table?endpoint=here', {}, 'the endpoint "here" is not a URL'],
])('rejects the store URL %s with %o', (store, more, message) => {
  const errors = errorsOf(store, more);
  expect(errors).toContain(message);
  expect(errors).not.toContain('secret');
});
