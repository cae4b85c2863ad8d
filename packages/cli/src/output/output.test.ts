/** Tests the rendering of tables, durations and configuration diffs. */
import { stripVTControlCharacters } from 'node:util';
import { describe, expect, it } from 'vitest';
import { validateConfig } from '@flotilla/shared/schema';
import type { Config } from '@flotilla/shared';
import { createAuthority, issueCertificate } from '../authority.ts';
import { type Change, renderDiff } from './diff.ts';
import { duration, renderList, renderRecord, renderValue } from './render.ts';

const plain = (text: string): string => stripVTControlCharacters(text).replaceAll(/ +$/gm, '');

function configOf(document: object): Config {
  const validated = validateConfig(document);
  if (!validated.ok) throw new Error(JSON.stringify(validated.errors));
  return validated.config;
}

describe('tables', () => {
  it('renders a list as a table, and the full value as JSON or YAML', () => {
    const value = { items: [{ id: 'b1', verdict: 'up' }], revision: 3 };
    const columns = [
      { title: 'id', get: (row: { id: string }) => row.id },
      { title: 'missing', get: () => null },
    ];
    expect(plain(renderList('table', { value, rows: value.items, columns }))).toBe('ID  MISSING\nb1  -');
    expect(JSON.parse(renderList('json', { value, rows: value.items, columns }))).toEqual(value);
    expect(renderList('yaml', { value, rows: value.items, columns })).toContain('revision: 3');
  });

  it('prints (none) for an empty list', () => {
    expect(plain(renderList('table', { value: {}, rows: [], columns: [] }))).toBe('(none)');
  });

  it('renders a record as name and value pairs', () => {
    expect(plain(renderRecord('table', {}, [['leader', 'n1']]))).toBe('leader  n1');
    expect(renderValue('json', { a: 1 })).toBe('{\n  "a": 1\n}');
  });
});

it('formats durations in a readable unit', () => {
  expect([3, 4_500, 300_000, 9_000_000, undefined].map(duration)).toEqual(['3 ms', '4.5 s', '5 min', '2.5 h', '-']);
});

describe('configuration diffs', () => {
  const shown = (...changes: Change[]) => plain(renderDiff({ changes, impact: {} })).split('\n');

  it('shows the edits of an app without defaults, and an upload without its text', () => {
    const redirect = { scheme: 'https', host: null, status: 308 };
    expect(
      shown(
        { path: 'hosts.http://wiki.test.routes[/a.b].redirect', before: redirect },
        { path: 'hosts.https://wiki.test', after: { routes: [{ pool: 'wiki', split: [], redirect: null }] } },
        { path: 'certificates.wiki', after: { isPresented: true } },
      ),
    ).toEqual([
      '- hosts.http://wiki.test.routes[/a.b].redirect',
      '-   scheme: https',
      '+ hosts.https://wiki.test',
      '+   routes[0].pool: wiki',
      '+ certificates.wiki: an uploaded certificate',
    ]);
  });

  it('lists the non-default fields of added and removed objects', () => {
    const [pool] = configOf({
      pools: [{ name: 'new', health: { path: '/' }, backends: [{ id: 'b1', address: 'a:1' }] }],
    }).pools;
    expect(shown({ path: 'pools.new', after: pool })).toEqual([
      '+ pools.new',
      '+   health.path: /',
      '+   backends.b1.address: a:1',
    ]);
    expect(shown({ path: 'pools.new.backends.b1', before: pool!.backends[0] })).toEqual([
      '- pools.new.backends.b1',
      '-   address: a:1',
    ]);
  });

  it('shows only the changed fields of changed routes', () => {
    const routesOf = (...routes: object[]) =>
      configOf({
        pools: ['a', 'b'].map((name) => ({ name, backends: [] })),
        listeners: [{ name: 'web', port: 80, protocol: 'http', routes }],
      }).listeners[0]!.routes;
    const [first, last] = [{ match: { pathPrefix: '/v1' }, pool: 'a' }, { pool: 'a' }];
    const path = 'listeners.web.routes';
    const before = routesOf(first, last);
    expect(shown({ path, before, after: routesOf(first, { ...last, pool: 'b' }) })).toEqual([
      `~ ${path}[1].pool: a → b`,
    ]);
    expect(shown({ path, before, after: routesOf(last) })).toEqual([
      `- ${path}[0]`,
      '-   match.pathPrefix: /v1',
      '-   pool: a',
    ]);
    const [one, two] = [first, last].map((route) => ({ ...route, name: 'shop' }));
    const named = routesOf(one!, two!);
    expect(shown({ path, before: named, after: routesOf({ ...one, pool: 'b' }, two!) })).toEqual([
      `~ ${path}[0].pool: a → b`,
    ]);
    expect(shown({ path, before: named, after: named.toReversed() }).join()).toMatch(/\[0\]\.match.*\[1\]\.match/);
    expect(shown({ path, before: named, after: routesOf(one!) })).toEqual([
      `- ${path}[1]`,
      '-   name: shop',
      '-   pool: a',
    ]);
    expect(shown({ path: 'listeners.web', after: { name: 'web', routes: named } })).toContain(
      '+   routes[1].name: shop',
    );
  });

  it('summarizes changed certificates by their names and dates', async () => {
    const authority = await createAuthority('corp', 3_650);
    const issue = async (days: number) =>
      (await issueCertificate(authority, { nodeId: 'shop', hosts: ['shop.example.com'], days })).certPem;
    const [before, after] = [await issue(10), await issue(100)];
    const day = (days: number) => new Date(Date.now() + days * 86_400_000).toISOString().slice(0, 10);
    const [changed, key, added] = shown(
      { path: 'certificates.shop.certPem', before, after },
      { path: 'certificates.shop.keyPem' },
      { path: 'certificates.other', after: { name: 'other', certPem: after } },
    );
    expect(changed).toMatch(
      new RegExp(`^~ certificates.shop: .*shop.example.com.* to ${day(10)} → .* to ${day(100)}$`),
    );
    expect(key).toBe('~ certificates.shop.keyPem: private key replaced');
    expect(added).toMatch(/^\+ certificates.other: .*shop.example.com.*, valid /);
  });

  it('marks added, removed and changed fields and lists the impact', () => {
    const diff = {
      changes: [
        { path: 'pools.api.backends.b1.weight', before: 50, after: 70 },
        { path: 'pools.new', after: { name: 'new' } },
        { path: 'pools.old', before: 'x' },
      ],
      impact: { poolsChanged: ['api'], listenersClosed: [], keysMoved: [{ pool: 'api', ratio: 0.3333 }] },
    };
    expect(plain(renderDiff(diff)).split('\n')).toEqual([
      '~ pools.api.backends.b1.weight: 50 → 70',
      '+ pools.new',
      '- pools.old: x',
      '  pools changed: api',
      '  keys moved: api 33.3 %',
    ]);
  });

  it('renders an empty diff as an empty string', () => {
    expect(renderDiff(undefined)).toBe('');
    expect(renderDiff({ changes: [], impact: { poolsChanged: [] } })).toBe('');
  });
});
