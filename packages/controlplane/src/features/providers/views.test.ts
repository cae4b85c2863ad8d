/** Tests the warnings about provided routes that claim the same requests. */
import { expect, it } from 'vitest';
import { hashHex } from '../../state/hash.ts';
import { TestLog } from '../../state-machine/testing/log.ts';
import type { Submission } from './state/commands.ts';
import { routeConflicts } from './views.ts';

it('searches for conflicts again only after routes or endpoints have changed', () => {
  const log = new TestLog();
  log.join('n1');
  log.run({
    type: 'config.replace',
    document: { listeners: [{ name: 'web', port: 80, protocol: 'http', routes: [] }] },
  });
  const source = { provider: 'test', node: 'n1' };
  log.run({ type: 'provider.report', ...source, condition: 'running', error: '', problems: [] });
  const provide = (kind: Submission['kind'], name: string, value: unknown): string[] => {
    const put = [{ kind, name, object: name, value, fingerprint: hashHex(JSON.stringify(value)) }];
    expect(log.run({ type: 'provider.update', ...source, put, remove: [] })).toMatchObject({ ok: true });
    return routeConflicts(log.state);
  };
  const route = (pool: string, host: string) =>
    provide('route', pool, { listener: 'web', order: '', route: { match: { host }, pool } });
  for (const pool of ['blog', 'wiki']) {
    provide('pool', pool, { health: { protocol: 'none' } });
    expect(route(pool, 'a.test')).toEqual([]);
  }
  const warnings = provide('endpoints', 'wiki', [{ address: '10.1.0.1:80', state: 'ready' }]);
  expect(warnings).toEqual([expect.stringContaining('blog and wiki both claim a.test')]);
  expect(routeConflicts(log.state)).toBe(warnings);
  expect(route('wiki', 'b.test')).toEqual([]);
});
