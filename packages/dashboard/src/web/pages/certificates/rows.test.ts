/** Tests the states, the order and the search of the certificate list. */
import type { AcmeCertificate, CertificateStatus } from '@flotilla/shared/api';
import { expect, it } from 'vitest';
import { relativeTime, rowsOf } from './rows.ts';
import { searchFor } from './search.ts';

const NOW_MS = Date.UTC(2030, 0, 15);
const inDays = (days: number): number => NOW_MS + days * 86_400_000;

const chain = (days: number, fromDays = -10) => ({
  issuer: 'Example CA',
  validFrom: new Date(inDays(fromDays)).toISOString(),
  validTo: new Date(inDays(days)).toISOString(),
  length: 1,
});
const acme = (status: AcmeCertificate['status']) => ({ status, domains: ['next.test'] }) as unknown as AcmeCertificate;

function certificate(fields: Partial<CertificateStatus>): CertificateStatus {
  const usedBy = [{ kind: 'listener', name: 'web' } as const];
  return { name: 'site', kind: 'certificate', names: [], chain: chain(90), usedBy, ...fields };
}

it('lists the most urgent certificates first, and problems of unused ones after those that affect traffic', () => {
  const cases: [string, Partial<CertificateStatus>][] = [
    ['Expired', { chain: chain(-0.001), acme: acme('failing') }],
    ['Not yet valid', { chain: chain(90, 1) }],
    ['Cannot be obtained', { chain: null, acme: acme('failing') }],
    ['Unreadable', { chain: null }],
    ['Renewal failing', { acme: acme('failing') }],
    ['Expires soon', { chain: chain(2), acme: acme('pending') }],
    ['Expires soon', { chain: chain(13.9) }],
    ['Incomplete chain', { chain: { ...chain(90), missingIssuer: 'CN=R1' } }],
    ['Not issued yet', { chain: null, acme: acme('pending') }],
    ['Expired', { chain: chain(-100), usedBy: [] }],
    ['Valid', { chain: chain(3, 0.001), acme: acme('valid') }],
    ['Valid', { chain: chain(14) }],
    ['Valid', { chain: chain(40_000) }],
  ];
  const certificates = cases.map(([, fields], at) => certificate({ ...fields, name: `c${99 - at}` }));
  const rows = rowsOf(certificates.toReversed(), NOW_MS);
  expect(rows.map((row) => row.certificate)).toEqual(certificates);
  expect(rows.map(({ state }) => state.label)).toEqual(cases.map(([label]) => label));
});

it.each([
  [0.0001, 'in less than a minute'],
  [0.05, 'in 72 minutes'],
  [1.99, 'in 47 hours'],
  [13.9, 'in 13 days'],
  [-0.5, '12 hours ago'],
  [7500, 'in 20 years'],
])('formats a distance of %d days as "%s"', (days, expected) => {
  expect(relativeTime(inDays(days), NOW_MS)).toBe(expected);
});

it.each([
  ['shop.example.com', true],
  ['SHOP.Example.com.', true],
  ['https://shop.example.com:8443/cart?a=b', true],
  ['*.example.com', true],
  ['a.shop.example.com', false],
  ['shop.example.org', false],
  ['bücher.test', true],
  ['[2001:db8:0::1]:443', true],
  ['2001:DB8:0:0:0:0:0:1', true],
  ['next.test', true],
  ['site web', true],
  ['site other', false],
  ['', true],
])('searching for "%s" finds the certificate: %s', (text, expected) => {
  const names = ['*.example.com', 'xn--bcher-kva.test', '2001:db8::1'];
  expect(searchFor(text).matches(certificate({ names, acme: acme('valid') }))).toBe(expected);
});

it.each([
  [1, 'Valid'],
  [-1, 'Expires soon'],
])('labels a short-lived certificate whose warning begins in %d days as "%s"', (days, label) => {
  const warnFrom = new Date(inDays(days)).toISOString();
  expect(rowsOf([certificate({ chain: { ...chain(3), warnFrom } })], NOW_MS)[0]?.state.label).toBe(label);
});
