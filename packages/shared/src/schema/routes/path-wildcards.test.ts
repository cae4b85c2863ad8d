/** Tests the warning about paths that look like wildcard patterns. */
import { expect, test } from 'vitest';
import { validateConfig } from '../index.ts';

test.each([
  [{ match: { pathPrefix: '/admin/*' } }, ['match.pathPrefix']],
  [{ match: { path: '/*.php' } }, ['match.path']],
  [{ match: { not: [{ pathPrefix: '/admin*' }] } }, ['match.not[0].pathPrefix']],
  [{ filters: [{ type: 'deny', when: { pathPrefix: '/admin/*' } }] }, ['filters[0].when.pathPrefix']],
  [{ match: { pathPrefix: '/admin', pathRegex: '^/admin/.*' } }, []],
])('warns about each literal asterisk in the paths of %j', (route, fields) => {
  const validated = validateConfig({
    listeners: [{ name: 'web', port: 8080, protocol: 'http', routes: [{ respond: {}, ...route }] }],
  });
  if (!validated.ok) throw new Error(JSON.stringify(validated.errors));
  const paths = validated.warnings.filter(({ message }) => message.includes('wildcard')).map(({ path }) => path);
  expect(paths).toEqual(fields.map((field) => `listeners[0].routes[0].${field}`));
});
