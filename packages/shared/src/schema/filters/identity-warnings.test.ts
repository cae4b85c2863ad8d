/** Tests the warnings about route conditions that test an identity header. */
import { expect, test } from 'vitest';
import { validateConfig } from '../index.ts';

const JWT = { type: 'jwt', keySecret: 'keys', claimHeaders: { 'X-User': 'sub' } };

function warningsOf(routes: object[], filters: object[]): string[] {
  const validated = validateConfig({
    listeners: [{ name: 'web', port: 8080, protocol: 'http', routes, filters }],
    pools: ['app'].map((name) => ({ name, backends: [{ id: 'b1', address: '127.0.0.1:9001' }] })),
    secrets: [{ name: 'keys', value: 'keys' }],
  });
  if (!validated.ok) throw new Error(JSON.stringify(validated.errors));
  return validated.warnings.map(({ path, message }) => `${path}: ${message}`);
}

test.each([{ header: { 'x-user': 'root' } }, { not: [{ headerRegex: { X_User: '' } }] }])(
  'warns that the route condition %j cannot see an identity header of the listener',
  (match) => {
    expect(warningsOf([{ match, pool: 'app' }], [JWT])).toEqual([expect.stringMatching(/\[0\].match: never sees/)]);
  },
);
