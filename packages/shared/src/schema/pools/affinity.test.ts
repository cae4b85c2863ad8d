/**
 * Tests the sticky session cookie: its defaults, and attributes that browsers reject or that would inject other
 * attributes.
 */
import { expect, it } from 'vitest';
import { validateConfig, validatePool } from '../validate.ts';

function errorsOf(affinity: object): string[] {
  const result = validateConfig({ pools: [{ name: 'api', affinity: { type: 'cookie', ...affinity } }] });
  return result.ok ? [] : result.errors.map(({ path, message }) => `${path.replace(/^.*\./, '')} ${message}`);
}

it('fills in the default cookie attributes', () => {
  expect(validatePool({ name: 'api', affinity: { type: 'cookie' } })).toMatchObject({
    value: { affinity: { cookie: { sameSite: 'lax', secure: 'auto', domain: null, path: '/', httpOnly: true } } },
  });
});

it('accepts compatible cookie attributes', () => {
  for (const cookie of [{ sameSite: 'none' }, { secure: 'never', domain: '.a.test', path: '/a/b,c', httpOnly: false }])
    expect(errorsOf({ cookie })).toEqual([]);
  expect(errorsOf({ name: '__Host-LB' })).toEqual([]);
});

it('rejects cookie attributes that browsers would reject', () => {
  expect(errorsOf({ cookie: { sameSite: 'none', secure: 'never' } })).toEqual([
    'secure must not be never if sameSite is none: browsers would refuse the cookie',
  ]);
  expect(errorsOf({ name: '__Secure-LB', cookie: { secure: 'never' } })).toEqual([
    'secure must not be never if the name begins with __Secure-',
  ]);
  expect(errorsOf({ name: '__Host-LB', cookie: { domain: 'a.test', path: '/a' } })).toEqual([
    'domain must be null if the name begins with __Host-',
    'path must be / if the name begins with __Host-',
  ]);
});

it.each(['a.test; Path=/x', 'a.test\r\nX: y', 'a test', '-', ''])('rejects the cookie domain %j', (domain) => {
  expect(errorsOf({ cookie: { domain } })).toHaveLength(1);
});

it.each(['', 'a', '/a;b', '/a b', '/a\r\nX: y', '/ä'])('rejects the cookie path %j', (path) => {
  expect(errorsOf({ cookie: { path } })).toHaveLength(1);
});

it('requires a header for header-learn, and rejects those whose value must not change', () => {
  const errors = (name: string): string => errorsOf({ type: 'header-learn', name }).join();
  expect(errors('Mcp-Session-Id')).toBe('');
  expect(errors('')).toContain('is required for header-learn');
  for (const name of ['Content-Length', 'Set-Cookie', 'host']) expect(errors(name)).toContain(`must not be ${name}`);
});
