/** Checks that changing single routes has the same outcome as replacing the whole document, at a constant cost. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { seeds } from '@flotilla/shared/testing';
import { FEATURE_LEVEL } from '../../../limits.ts';
import { checkState } from '../../../state-machine/check-state.ts';
import { compileRouting } from '../../../state-machine/index.ts';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { rowText } from '../../../state/table.ts';
import { planConfigCommand } from './config-commands.ts';
import { readConfig } from './reads.ts';

const pools = [{ name: 'api' }, { name: 'socket', backends: [{ id: 'b1', address: 'unix:/run/a.sock' }] }];
const listener = (routes: readonly object[], protocol = 'http') => ({ name: 'web', port: 80, protocol, routes });
const replace = (item: object) => ({ v: 1, type: 'config.replace', document: { listeners: [item], pools } }) as const;
const ref = (name: string) => ({ v: 1, kind: 'route', listener: 'web', name }) as const;
const hosts = (count: number) => Array.from({ length: count }, (_, at) => ({ match: { host: `h${at}` }, pool: 'api' }));

function start(item: object, level?: number): TestLog {
  const log = new TestLog(level);
  log.isChecked = false;
  log.join('n1');
  expect(log.run(replace(item))).toMatchObject({ ok: true });
  return log;
}

const change = fc.record({
  type: fc.constantFrom('route', 'listener', 'delete'),
  value: fc.record({
    name: fc.constantFrom('a', 'b', 'c'),
    match: fc.constantFrom<object>({}, {}, {}, { host: 'a.test' }, { sni: 'a.test' }, { path: 'x' }, { host: 7 }),
    pool: fc.constantFrom('api', 'api', 'socket', 'missing'),
  }),
});

it('gives a change of routes the same verdict, rows and warnings as the whole document', () => {
  const seen = new Set<string>();
  const property = fc.property(
    fc.constantFrom('http', 'tls', 'udp'),
    fc.array(change, { minLength: 8 }),
    (protocol, changes) => {
      const log = start(listener([{ name: 'last', pool: 'api' }], protocol));
      for (const { type, value } of changes) {
        const { routes } = log.state.listeners.get('web')!;
        const others: object[] = routes.filter(({ name }) => name !== value.name);
        if (type === 'delete' && others.length === routes.length) continue;
        const next = listener(type === 'delete' ? others : others.toSpliced(-1, 0, value), protocol);
        const commands = {
          route: { type: 'resource.put', ...ref(value.name), before: 'last', value },
          listener: { v: 1, type: 'resource.put', kind: 'listener', name: 'web', value: next },
          delete: { type: 'resource.delete', ...ref(value.name) },
        } as const;
        const [single, whole] = [commands[type], replace(next)].map((command) => {
          const planned = planConfigCommand(log.state, command);
          if (!planned.ok) return planned.code;
          const warnings = planned.warnings.filter(({ path }) => !path.startsWith('pools'));
          return [JSON.stringify(planned.plan), warnings.map(({ message }) => message)];
        });
        expect(single).toEqual(whole);
        seen.add(`${type} ${log.run(commands[type]).ok}`);
      }
    },
  );
  // The kept seed reaches every case that is required below.
  for (const seed of seeds({ few: 1, many: 10, kept: [1] })) fc.assert(property, { seed, numRuns: 20 });
  expect(seen.size).toBe(5);
});

it.each([{}, { guard: { watchMs: 10_000 } }])('does not validate, hash or compile other routes with %j', (guard) => {
  const log = start(listener(hosts(300)));
  const finish = () => [log.machine.digest(), compileRouting(log.state), readConfig(log.state, FEATURE_LEVEL)];
  finish();
  let readsCount = 0;
  for (const route of log.state.listeners.get('web')!.routes) {
    const { headers } = route;
    Object.defineProperty(route, 'headers', { get: () => (readsCount++, headers) });
  }
  for (const command of [
    { type: 'resource.patch', ...ref('h100'), patch: { pool: 'socket' } },
    { type: 'resource.put', ...ref('new'), before: 'h7', value: { match: { path: '/' }, pool: 'api' } },
    { type: 'resource.delete', ...ref('h200') },
  ] as const) {
    expect(log.run({ ...command, ...guard })).toMatchObject({ changed: true });
    finish();
  }
  expect(readsCount).toBeLessThan(50);
  expect(checkState(log.state)).toEqual([]);
});

it('hashes long lists by item from level 7 on, with the same sizes and with regard to their order', () => {
  const log = start(listener(hosts(200)), 6);
  log.run(replace(listener(hosts(201))));
  log.machine.digest();
  const { listeners, history } = log.state;
  const before = { lo: listeners.lo, bytes: history.bytes };
  log.announce('n1', 7);
  log.run({ type: 'features.raise', level: 7 });
  expect(checkState(log.state)).toEqual([]);
  expect([history.bytes, listeners.bytes]).toEqual([before.bytes, rowText('web', listeners.get('web')).length]);
  const reversed = start(listener(hosts(201).toReversed())).state.listeners;
  expect(new Set([before.lo, listeners.lo, reversed.lo]).size).toBe(3);
});

it('refuses to guess which of two routes for a host is meant', () => {
  const log = start(listener([...hosts(1), ...hosts(1)]));
  expect(log.run({ type: 'resource.delete', ...ref('h0') })).toMatchObject({ code: 'CONFLICT' });
});

it('names a new route and puts it before one that matches everything', () => {
  const log = start(listener([...hosts(1), { pool: 'api' }]));
  log.run({ type: 'resource.put', ...ref('cart'), value: { match: { path: '/cart' }, pool: 'api' } });
  expect(log.state.listeners.get('web')?.routes.map(({ name }) => name)).toEqual([undefined, 'cart', undefined]);
});

it('does not turn the route of one host into a route for all hosts because its host was left out', () => {
  const log = start(listener(hosts(2)));
  const put = (value: object) => log.run({ type: 'resource.put', ...ref('h0'), value });
  expect(put({ pool: 'socket' })).toMatchObject({ code: 'INVALID_CONFIG' });
  expect(put({ name: 'h0', pool: 'socket' })).toMatchObject({ changed: true });
  const added = log.run({ type: 'resource.put', ...ref('new.test'), value: { pool: 'socket' } });
  expect(added).toMatchObject({ code: 'INVALID_CONFIG' });
});

it.each([
  [7, 2],
  [8, 1],
])('at level %i, puts a new path of the second host at position %i', (level, position) => {
  const log = start(listener(hosts(2)), level);
  log.run({ type: 'resource.put', ...ref('cart'), value: { match: { host: 'h1', path: '/cart' }, pool: 'api' } });
  expect(log.state.listeners.get('web')?.routes[position]?.name).toBe('cart');
});
