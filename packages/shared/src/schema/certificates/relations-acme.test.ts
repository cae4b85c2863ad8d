/** Tests the validation of ACME certificates. */
import { expect, it } from 'vitest';
import { ONE } from '../testing/certificates.ts';
import { validateConfig } from '../validate.ts';

const HTTP = { name: 'plain', port: 80, protocol: 'http', routes: [{ redirect: { scheme: 'https' } }] };

function findings(certificate: object, rest: object = {}, level?: number): string[] {
  const validated = validateConfig({ certificates: [{ name: 'shop', ...certificate }], ...rest }, undefined, level);
  const found = validated.ok ? validated.warnings : validated.errors;
  const prefix = validated.ok ? 'warning: ' : '';
  return found.map(({ path, message }) => `${prefix}${path.replace('certificates[0].', '')} ${message}`);
}

it('accepts a listener whose certificate has only ACME settings', () => {
  const secure = { ...HTTP, name: 'secure', port: 443, protocol: 'https', tls: { certificates: ['shop'] } };
  const listeners = [HTTP, { ...secure, routes: [{ redirect: { host: 'example.com' } }] }];
  expect(
    findings({ acme: { domains: ['Shop.example.com.', '2001:DB8::1'], profile: 'shortlived' } }, { listeners }),
  ).toEqual([]);
});

it.each([
  [{ domains: ['https://shop.test'] }, 'acme.domains[0] must be a host name'],
  [{ domains: ['a.*.test'] }, 'acme.domains[0] must be a host name'],
  [{ domains: ['bücher.test'] }, 'xn--'],
  [{ domains: [] }, 'acme.domains must have at least 1 item'],
  [{ directory: 'http://ca.test/dir' }, 'acme.directory must be an https URL'],
  [{ directory: 'https://user:password@ca.test/dir' }, 'without credentials'],
  [{ email: 'a@a.test,b@b.test' }, 'acme.email must be one email address'],
  [{ ca: 'corp' }, 'acme.ca there is no certificate "corp"'],
  [{ ca: 'shop' }, 'not a CA bundle'],
  [{ eab: { keyId: 'k', secret: 'hmac' } }, 'acme.eab.secret there is no secret "hmac"'],
  [{}, 'warning: acme needs an http listener on port 80'],
  [{ challenge: 'tls-alpn-01' }, 'warning: acme needs an https listener on port 443'],
  [{ domains: ['shop.test', '*.shop.test'] }, 'warning: acme needs settings.dnsProviders'],
  [{ domains: ['*.shop.test'], challenge: 'http-01' }, 'warning: acme has a wildcard'],
  [{ domains: ['10.0.0.1'], profile: 'shortlived', challenge: 'dns-01' }, 'warning: acme has an IP address'],
])('reports the settings %j', (settings, text) => {
  expect(findings({ acme: { domains: ['shop.test'], ...settings } })).toEqual([expect.stringContaining(text)]);
});

it.each([
  ['www.shop.test', 8, false],
  ['www.shop.test', 7, true],
  ['www.other.test', 8, true],
])('beside a shared zone, warns about http-01 for %s at level %i: %s', (domain, level, warns) => {
  const members = [1, 2].map((at) => ({ name: `s${at}`, addresses: [`10.0.0.${at}`], nameServers: [`10.9.0.${at}`] }));
  const zones = [{ name: 'shop.test', records: [{ name: 'www', sites: { policy: 'weighted' } }] }];
  const steering = { site: 's1', dns: { sites: { secret: 's', members }, zones } };
  const found = findings({ acme: { domains: [domain] } }, { steering, secrets: [{ name: 's', value: 'x' }] }, level);
  expect(found.join().includes('http-01')).toBe(warns);
});

it('requires either certPem or acme, and keeps the messages of level 4', () => {
  const acme = { domains: ['shop.test'] };
  expect(findings({})).toEqual(['certPem is required, unless acme is set']);
  expect(findings({ ...ONE, acme })).toEqual([expect.stringContaining('certPem must be left out with acme')]);
  expect(findings({ acme: null })).toEqual(['acme must be an object, is null']);
  expect(findings({ acme }, {}, 4)).toEqual(['certPem is required', expect.stringMatching(/^acme is not a/)]);
  expect(findings({ certPem: '' }, {}, 4)).toEqual([expect.stringContaining('certPem must be PEM text')]);
});

it.each([
  ['allows 25', { domains: Array.from({ length: 26 }, (_, at) => `s${at}.test`), profile: 'tlsserver' }, {}],
  ['needs the profile shortlived', { domains: ['10.0.0.1'] }, {}],
  ['without allow', { domains: ['shop.test'] }, { allow: ['10.0.0.0/8'] }],
])('warns "%s" only for the default CA', (text, acme, listener) => {
  const rest = { listeners: [{ ...HTTP, ...listener }] };
  expect(findings({ acme }, rest)).toEqual([expect.stringContaining(text)]);
  expect(findings({ acme: { ...acme, directory: 'https://ca.test/dir' } }, rest)).toEqual([]);
});

it('warns about http-01 for a name that a wildcard covers only below level 11', () => {
  const acme = { domains: ['*.shop.test', 'www.shop.test'] };
  expect([10, 11].map((level) => findings({ acme }, {}, level).join().includes('http-01'))).toEqual([true, false]);
});
