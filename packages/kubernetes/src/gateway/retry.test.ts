/** Tests that the `retry` of a rule reaches the pools of its backends. */
import { expect, test } from 'vitest';
import { gatewayApi } from '../testing/gateway.ts';

const { gateway, route, to, translate } = gatewayApi;

test.each([
  [{ attempts: 0, codes: [500], backoff: '1s' }, { attempts: 0 }, []],
  [{}, { attempts: 1, on: ['connect-failure', 'reset'] }, []],
  [{ attempts: 3, codes: [504, 503] }, { attempts: 3, on: ['connect-failure', 'reset', 503, 504] }, []],
  [
    { attempts: 20, codes: [500, 502], backoff: '1s' },
    { attempts: 10, on: ['connect-failure', 'reset', 502] },
    ['at most 10', 'status 500', 'backoff'],
  ],
])('applies the retry %j to its own rule only, and reports what differs', (retry, expected, differences) => {
  const result = translate(gateway(), route('r', [{ ...to('a', { path: { value: '/a' } }), retry }, to('a')]));
  const { listeners, pools } = result.config();
  const [own, other] = listeners[0]!.routes.map((it) => pools.find(({ name }) => name === it.pool)?.retry);
  expect([own, other]).toMatchObject([expected, { attempts: 2 }]);
  const reported = JSON.stringify(result.statuses()['HTTPRoute r']).match(/In rules\[0\]\.retry[^.]*/g) ?? [];
  expect(reported).toEqual(differences.map((text) => expect.stringContaining(text)));
});
