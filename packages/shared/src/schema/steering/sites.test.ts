/** Tests the validation of sites, regions and shared zones. */
import { expect, it } from 'vitest';
import { validateConfig } from '../validate.ts';

const members = [
  { name: 'fra', addresses: ['10.1.0.1'] },
  { name: 'nyc', addresses: ['10.2.0.1'] },
  { name: 'obs', nameServers: ['10.3.0.1'] },
];

interface Parts {
  readonly site?: string;
  readonly sites?: object;
  readonly record?: object;
  readonly others?: readonly object[];
}

function errorsOf({ site = 'fra', sites = {}, record = {}, others = [] }: Parts): string[] {
  const zones = [{ name: 'gslb.test', records: [{ name: 'www', sites: record }, ...others] }];
  const result = validateConfig({
    secrets: [{ name: 'sites', value: 'a secret of sixteen characters' }],
    steering: { site, dns: { sites: { secret: 'sites', members, ...sites }, zones } },
  });
  return result.ok ? [] : result.errors.map(({ path, message }) => `${path.split('.').at(-1)}: ${message}`);
}

const regions = (...lists: readonly string[][]) => ({
  regions: lists.map((networks, at) => ({ name: `r${at}`, prefer: ['fra'], networks })),
});

it.each<[string, Parts]>([
  ['the defaults', {}],
  ['a pool that an observer lacks', { site: 'obs', record: { pool: 'app' } }],
  ['hosts instead of a pool', { record: { hosts: ['shop.test', 'WWW.shop.test.'], minHealthy: 2 } }],
  ['nested networks in different regions', { sites: regions(['10.0.0.0/8', '::/0'], ['10.0.0.0/9', '0.0.0.0/0']) }],
  ['fixed records beside it', { others: [{ name: 'mail', values: ['10.1.0.9'] }, { txt: ['text'] }] }],
])('accepts a name with sites and %s', (_title, parts) => {
  expect(errorsOf(parts)).toEqual([]);
});

it.each<[Parts, string]>([
  [{ site: 'ams' }, 'site: there is no site "ams"; the sites are fra, nyc, obs'],
  [{ sites: { secret: 'other' } }, 'secret: there is no secret "other"'],
  [{ sites: { port: 53 } }, 'port: 53 is already the port of steering.dns'],
  [{ sites: { members: [...members, { name: 'ams' }] } }, 'members[3]: needs addresses'],
  [{ sites: { members: [...members, { name: 'ams', addresses: ['10.1.0.1'] }] } }, 'already a name server'],
  [{ sites: { members: [{ name: 'fra', addresses: ['10.1.0.1:443'] }] } }, 'addresses[0]: must be an IP address'],
  [{ sites: regions(['10.0.0.0/8'], ['10.1.2.3/8']) }, 'networks[0]: 10.1.2.3/8 is already in'],
  [{ sites: regions(['10.0.0.0/33']) }, 'networks[0]: must be a network'],
  [{ record: { pool: 'app' } }, 'pool: there is no pool "app"'],
  [{ record: { minHealthy: 2 } }, 'minHealthy: needs a pool'],
  [{ record: { hosts: ['*.shop.test'] } }, 'hosts[0]: must be a host name'],
  [{ record: { hosts: ['shop.test'], checkPort: null } }, 'hosts: need a checkPort'],
  [{ record: { policy: 'nearest' } }, 'policy: needs steering.dns.sites.regions'],
  [{ record: { policy: 'failover', targets: [{ site: 'fra', weight: 2 }] } }, 'weight: is for the policy weighted'],
  [{ record: { targets: [{ site: 'obs' }] } }, 'targets[0]: needs addresses'],
  [{ record: { targets: [{ site: 'fra' }, { site: 'nyc', addresses: ['fd00::1'] }] } }, 'same address families'],
  [{ others: [{ name: 'nodes', nodes: true }] }, 'records[1]: would differ between the sites'],
  [{ others: [{ name: 'both', values: ['10.1.0.9'], sites: {} }] }, 'records[1]: has sites, so it cannot'],
])('rejects %j', (parts, message) => {
  expect(errorsOf(parts)).toEqual([expect.stringContaining(message)]);
});
