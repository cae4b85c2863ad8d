/** Tests how `flotilla explain` names the matching route. */
import { expect, it } from 'vitest';
import type { Explanation } from '@flotilla/shared';
import { renderExplanation } from './explain.ts';

const match = { host: null, pathPrefix: null, path: null, method: null, headers: [], sni: null };
const explanation: Explanation = {
  revision: 1,
  resolvedBy: null,
  reachedBy: [],
  route: 0,
  filters: [],
  refusal: '',
  match,
  action: null,
  pools: [],
};

it('names the matching route by its path in the configuration, with its conditions', () => {
  expect(renderExplanation('web', explanation)).toBe('routes[0] of listener web (matches everything)');
  expect(renderExplanation('web', { ...explanation, route: 1, match: { ...match, pathPrefix: '/api' } })).toBe(
    'routes[1] of listener web (pathPrefix "/api")',
  );
});

it('names the pool to which a filter is limited', () => {
  const filters: Explanation['filters'] = [{ name: 'deny', scope: 'route', applies: true, forPool: 'b' }];
  expect(renderExplanation('web', { ...explanation, filters })).toContain('filter deny of the route, only for pool b');
});

it('reports that no route matches', () => {
  expect(renderExplanation('web', { ...explanation, route: -1, match: null })).toBe(
    'no route of listener web matches: the response is 503',
  );
});

it('says that a pool is adaptive, and marks its avoided backend', () => {
  const plain = {
    backend: 'b1',
    priority: 0,
    weight: 1,
    state: 'enabled',
    verdict: 'up',
    shareRatio: 1,
    reason: '',
  } as const;
  const pool = {
    pool: 'api',
    splitRatio: 1,
    algorithm: '',
    key: '',
    pin: null,
    choice: null,
    deterministic: false,
    why: '',
  };
  const avoided = { ...plain, condition: { state: 'avoided', reason: 'slower than its peers (n1)', nodes: [] } };
  expect(
    renderExplanation('web', {
      ...explanation,
      pools: [{ ...pool, adaptive: 'it avoids', candidates: [avoided, plain] }],
    }),
  ).toMatch(/adaptive: it avoids.*b1 .* ≤ 100 % .*avoided: slower than its peers \(n1\).* ≥ 100 %/s);
  expect(renderExplanation('web', { ...explanation, pools: [{ ...pool, candidates: [plain] }] })).not.toMatch(
    /adaptive|condition|≤|≥/i,
  );
});
