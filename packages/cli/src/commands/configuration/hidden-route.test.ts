/** Tests that `flotilla route` reports no success if an older node has appended the route behind one that hides it. */
import { expect, it } from 'vitest';
import { LEVEL_OF } from '@flotilla/shared';
import { runInThread } from '../../testing/index.ts';
import { serve } from '../../testing/stub-api.ts';

const SITE = { match: { host: 'shop.test' }, pool: 'api' };
const BLOCK = { name: 'admin', match: { host: 'shop.test', pathPrefix: '/admin' }, respond: { status: 403 } };
const RULE = { ...BLOCK, match: { pathPrefix: '/admin' } };

it.each<[string, object[], boolean, number, RegExp]>([
  ['a new route behind its site', [SITE, BLOCK], true, 1, /--before shop\.test/],
  ['a repeated command', [SITE, BLOCK], false, 1, /--before shop\.test/],
  ['a new rule for all hosts behind a site', [SITE, RULE], true, 1, /--before shop\.test/],
  ['an existing rule for all hosts behind a site', [SITE, RULE], false, 0, /^$/],
  [
    'a route behind a default route',
    [{ match: { host: null, sni: null }, pool: 'api' }, BLOCK],
    true,
    1,
    /whole configuration/,
  ],
  ['a route ahead of its site', [BLOCK, SITE], true, 0, /^$/],
])('sets the exit code for %s', { timeout: 60_000 }, async (_what, ...[routes, created, code, text]) => {
  const server = await serve(({ url = '' }, response) => {
    const items = url.startsWith('/v1/members') ? [{ featureLevel: LEVEL_OF.routePlacement - 1 }] : [];
    response.end(JSON.stringify({ live: true, revision: 2, changed: created, created, routes, items }));
  });
  const args = ['route', 'web/admin', '{}', '--server', server];
  expect(await runInThread({ args, env: {} })).toMatchObject({ code, stderr: expect.stringMatching(text) });
});
