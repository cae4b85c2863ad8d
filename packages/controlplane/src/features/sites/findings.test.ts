/** Tests the problems that follow from the status of the sites. */
import type { SiteStatus, SiteTargetStatus } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { siteFindings } from './findings.ts';

const drain = { by: 'ams', since: 1, reason: '', requestsPerSecondBefore: null };
const GONE = { contact: 'none', problems: ['connection refused'] } as const;

it.each<[string, Partial<SiteStatus>, SiteTargetStatus['state'][], string[]]>([
  ['is a standby', {}, ['serving', 'standby'], []],
  ['sends no reports', GONE, ['serving', 'down'], ['dns-site-down:fra']],
  ['cannot serve a name', {}, ['serving', 'down'], ['dns-site-down:fra']],
  ['is drained and switched off', { ...GONE, drain }, ['serving', 'drained'], ['dns-site-drained:fra']],
  [
    'is drained while the other is down',
    { drain },
    ['down', 'drained'],
    ['dns-site-drained:fra', 'name-without-site:www'],
  ],
])('lists the right problems if a site %s', (_, changes, states, expected) => {
  const figures = { readyNodes: 1, requestsPerSecond: 0, connections: 0, unconfirmedBy: [] };
  const fra: SiteStatus = {
    name: 'fra',
    isObserver: false,
    contact: 'direct',
    problems: [],
    drain: null,
    ...figures,
    ...changes,
  };
  const rest = { reason: '', addresses: [], weight: 1, failbackInMs: null };
  const targets = states.map((state, at) => ({ site: at === 0 ? 'ams' : 'fra', state, ...rest }));
  const names = [{ name: 'www', policy: 'failover', ttlSeconds: 5, answers: ['ams'], targets }] as const;
  const found = siteFindings({ site: 'ams', node: 'n1', isCutOff: false, intervalMs: 1, sites: [fra], names });
  expect(found.map(({ code, subject }) => `${code}:${subject}`)).toEqual(expected);
});
