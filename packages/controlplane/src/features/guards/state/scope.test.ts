/** Tests that a guard watches the routes which get other requests although they have not changed themselves. */
import { CERTIFICATE_ONE } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { TestLog } from '../../../state-machine/testing/log.ts';
import { scopeOf } from './scope.ts';

const MATCHES = { a: { host: 'a' }, b: { host: 'b' }, c: { host: 'c' }, d: { host: 'a.' }, p: { pathPrefix: '/p' } };

it.each([
  [7, 'apb', 'bpa', 'bpa'],
  [6, 'apb', 'bpa', 'ba'],
  [6, 'acpa', 'cpa', 'cpa'],
  [7, 'dab', 'ab', 'a'],
  [6, 'dab', 'ab', ''],
  [7, 'abcp', 'acp', 'p'],
])('at level %i, a change of the routes %s to %s affects %s', (level, before, after, affected) => {
  const log = new TestLog(level);
  log.join('n1');
  const write = (names: string) => {
    const routes = Array.from(names, (name) => ({ name, match: MATCHES[name as keyof typeof MATCHES], pool: 'api' }));
    const listeners = [{ name: 'web', port: 80, protocol: 'http', routes }];
    expect(log.run({ type: 'config.replace', document: { listeners, pools: [{ name: 'api' }] } }).ok).toBe(true);
    return { listeners: { web: log.state.listeners.get('web')! } };
  };
  const { routes } = scopeOf(log.state, { before: write(before), after: write(after), certificates: [], secrets: [] });
  expect(Array.from(routes.values(), ({ label }) => label.split(' ')[1]).join('')).toBe(affected);
});

it.each([
  [9, 'b'],
  [8, 'ab'],
])('at level %i, a new site with a certificate affects the handshakes, and the routes %s', (level, affected) => {
  const log = new TestLog(level);
  log.join('n1');
  const write = (...names: string[]) => {
    const routes = names.map((name) => ({ name, match: { host: name }, pool: 'api' }));
    const listeners = [{ name: 'web', port: 443, protocol: 'https', tls: { certificates: names }, routes }];
    const certificates = names.map((name) => ({ name, ...CERTIFICATE_ONE }));
    log.run({ type: 'config.replace', document: { listeners, certificates, pools: [{ name: 'api' }] } });
    return { listeners: { web: log.state.listeners.get('web')! } };
  };
  const scope = scopeOf(log.state, { before: write('a'), after: write('a', 'b'), certificates: ['b'], secrets: [] });
  expect(Array.from(scope.routes.values(), ({ label }) => label.split(' ')[1]).join('')).toBe(affected);
  expect(scope.listeners.get('web')?.isChanged).toBe(true);
});
