/** Tests the validation of health checks that send and expect data. */
import { expect, it } from 'vitest';
import { ErrorCollector } from '../language/check.ts';
import type { HealthConfig } from './pool.ts';
import { checkHealthContent, secretsOfPool } from './relations-health.ts';
import { validateConfig } from '../validate.ts';

const documentOf = (health: object) => ({ pools: [{ name: 'api', health }] });

function errorsOf(health: object, level?: number): string[] {
  const result = validateConfig(documentOf(health), undefined, level);
  return result.ok
    ? []
    : result.errors.map(({ path, message }) => `${path.replace('pools[0].health.', '')}: ${message}`);
}

const step = (fields: object) => ({ protocol: 'tcp', steps: [fields] });

it.each([
  [{ steps: [{ send: 'a' }] }, 'steps: needs protocol tcp, but it is http'],
  [{ protocol: 'mysql', role: 'master' }, 'role: needs protocol redis, but it is mysql'],
  [{ protocol: 'redis', role: 'primary' }, 'role: needs protocol postgresql, but it is redis'],
  [{ protocol: 'postgresql', role: 'master' }, 'set role to primary or standby'],
  [{ protocol: 'grpc', rejectBody: 'a' }, 'rejectBody: needs protocol http, but it is grpc'],
  [{ protocol: 'rediss', role: 'master' }, 'did you mean "redis"?'],
  [{ method: 'HEAD', expectBody: 'a' }, 'method: must not be HEAD'],
  [{ protocol: 'redis', user: 'probe' }, 'passwordSecret: is required if user is set'],
  [step({}), 'steps[0]: must have send,'],
  [step({ expect: 'a', expectRegex: 'b' }), 'steps[0]: must have only one of expect, expectRegex'],
  [step({ send: 'C:\\dir' }), 'steps[0].send: has an unknown escape sequence'],
  [step({ expect: 'a\\\\\\' }), 'steps[0].expect: has an unknown escape sequence'],
  [step({ sendHex: '0d 0' }), 'steps[0].sendHex: must be pairs of hexadecimal digits'],
  [step({ expectHex: ' ' }), 'steps[0].expectHex: must be pairs of hexadecimal digits'],
  [{ protocol: 'tcp', headers: { A: 'b' } }, 'headers: needs protocol http or grpc, but it is tcp'],
  [{ headers: { host: 'a.test' } }, 'use health.host'],
  [{ headers: { Content_Length: '5' } }, 'the check manages it'],
  [{ headers: { 'Transfer-Encoding': 'chunked' } }, 'the check manages it'],
  [{ protocol: 'grpc', headers: { 'Content-Type': 'text/plain' } }, 'the check manages it'],
  [{ headers: { A: 'b\r\nC: d' } }, 'must not have control characters'],
  [{ headers: { 'A: b': 'c' } }, 'headers'],
  [{ headers: { A: 'b', a: 'c' } }, 'is set twice'],
  [{ headers: { A: '%{scheme}' } }, 'cannot have variables'],
  [{ otherRoleStatus: [200] }, 'otherRoleStatus: must not have 200'],
])('rejects the health check %j', (health, error) => {
  expect(errorsOf(health)).toEqual([expect.stringContaining(error)]);
});

it('accepts the new health checks from feature level 5, and keeps their fields while checks are disabled', () => {
  const steps = step({ send: '\\\\\\xff\\r\\n', expectHex: '0D0a ff' });
  for (const health of [steps, { ...steps, protocol: 'none' }, { protocol: 'smtp' }, { expectBody: 'ok' }]) {
    expect(errorsOf(health, 5)).toEqual([]);
    expect(errorsOf(health, 4)).toHaveLength(1);
  }
});

it('accepts the roles of PostgreSQL from feature level 8, and keeps the messages of earlier levels', () => {
  expect(errorsOf({ protocol: 'postgresql', role: 'primary' }, 8)).toEqual([]);
  expect(errorsOf({ protocol: 'postgresql', role: 'primary' }, 7)).not.toEqual([]);
  expect(errorsOf({ protocol: 'postgresql', role: 'master' }, 7)).toEqual([
    'role: needs protocol redis, but it is postgresql',
  ]);
});

it('accepts headers and the statuses of other roles from feature level 9, and warns of credentials', () => {
  for (const health of [{ headers: { 'X-Forwarded-Proto': 'https' } }, { otherRoleStatus: [429] }]) {
    expect(errorsOf(health, 9)).toEqual([]);
    expect(errorsOf(health, 8)).toHaveLength(1);
  }
  const warnings = (headers: object): string => JSON.stringify(validateConfig(documentOf({ headers })));
  expect(warnings({ Authorization: 'Bearer a' })).toContain('every viewer can read it');
  expect(warnings({ Accept: 'text/html' })).not.toContain('every viewer can read it');
});

it('lists the secret of a health check, and rejects an unknown one', () => {
  const health = { protocol: 'redis', passwordSecret: 'cache' } as HealthConfig;
  expect([secretsOfPool({ health }), secretsOfPool({ health: {} })]).toEqual([['cache'], []]);
  const errors = new ErrorCollector();
  for (const name of ['cache', 'other']) {
    const context = { pools: null, certificates: null, secrets: new Set([name]), errors, warnings: errors, level: 5 };
    checkHealthContent(health, name, context);
  }
  expect(errors.all()).toEqual([{ path: 'other.passwordSecret', message: 'there is no secret "cache"' }]);
});
