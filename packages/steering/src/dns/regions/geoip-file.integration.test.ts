/** Tests regions with databases that MaxMind's writer has produced. */
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { beforeEach, expect, it } from 'vitest';
import { hasGeoipWriter, placeRecord, writeGeoipFile } from '../../testing/geoip-writer.ts';
import { findSubnet, loadRegions, region } from '../../testing/regions.ts';

const CONFIGS = [
  region('europe', { continents: ['EU'] }),
  region('america', { continents: ['NA'], countries: ['IS'] }),
  region('west', { countries: ['US-CA'] }),
  region('africa', { countries: ['NA'] }),
];

const hasWriter = hasGeoipWriter();
let file = '';
beforeEach((context) => {
  context.skip(!hasWriter, 'needs libmaxmind-db-writer-perl');
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-geoip-'));
  file = join(directory, 'geo.mmdb');
  return () => rmSync(directory, { recursive: true });
});

it.each([24, 28, 32])('prefers networks, subdivisions, countries and continents (%i-bit tree)', async (recordBits) => {
  const registered = { registered_country: { iso_code: 'IS' } };
  const records = [
    ...['EU DE', 'EU DE', 'EU IS', 'NA US CA', 'NA US NY', 'AF NA', 'AS JP'].map(placeRecord),
    { ...placeRecord('EU'), ...registered },
    registered,
  ];
  writeGeoipFile(
    file,
    [...records.map((record, at) => [`20.0.${at}.0/24`, record] as const), ['2001:db8::/32', placeRecord('EU FR')]],
    { recordBits },
  );
  const regions = await loadRegions([...CONFIGS, region('office', { networks: ['20.0.0.0/24'] })], file);
  const found = [...records.map((_, at) => `20.0.${at}.1`), '2001:db8::1'].map((ip) => regions.locate(ip));
  expect(found.map((item) => item && `${item.name}: ${item.match}`)).toEqual([
    'office: network 20.0.0.0/24',
    'europe: continent EU',
    'america: country IS',
    'west: subdivision US-CA',
    'america: continent NA',
    'africa: country NA',
    null,
    'europe: continent EU',
    'america: country IS',
    'europe: continent EU',
  ]);
  expect(regions.errors).toEqual([]);
});

it('finds records whose pointers need more than 24 bits', async () => {
  // The last records begin just below 16 MiB. Without their highest bits, their pointers would be nodes of the tree.
  const large = (letter: string) => ({ ...placeRecord('AS JP'), owner: letter, repeat: 2 ** 23 - 250 });
  writeGeoipFile(file, [
    ['19.0.0.0/24', large('a')],
    ['19.0.1.0/24', large('b')],
    ['20.0.0.0/24', placeRecord('EU DE')],
    ['20.0.1.0/24', placeRecord('NA US')],
    ...Array.from({ length: 8 }, (_, at) => [`300${at}::1/128`, placeRecord('NA US')] as const),
  ]);
  const regions = await loadRegions(CONFIGS, file);
  expect(['20.0.0.1', '20.0.1.1'].map((ip) => regions.locate(ip)?.name)).toEqual(['europe', 'america']);
});

it('finds no IPv6 address in an IPv4 database', async () => {
  writeGeoipFile(file, [['32.0.0.0/8', placeRecord('EU DE')]], { ipVersion: 4 });
  const regions = await loadRegions(CONFIGS, file);
  const names = ['32.1.13.184', '::ffff:32.1.13.184', '2001:db8::'].map((ip) => regions.locate(ip)?.name);
  expect(names).toEqual(['europe', 'europe', undefined]);
});

it('returns scopes in which all addresses have one region, if networks and the database overlap', async () => {
  const places = { 'EU DE': 'europe', 'NA US CA': 'west', 'AS JP': null };
  const block = fc.record({ at: fc.nat(255), length: fc.integer({ min: 2, max: 8 }) });
  const placed = fc.tuple(block, fc.constantFrom('EU DE', 'NA US CA', 'AS JP'));
  const shares = (one: number, other: number, bits: number) => (one ^ other) >> (8 - bits) === 0;
  const cidr = (net: number, { at, length }: { at: number; length: number }) =>
    `20.${net}.${at & (0xff00 >> length)}.0/${16 + length}`;
  // Each case has its own /16, so that one file holds them all.
  const cases = fc.sample(fc.tuple(fc.array(block, { maxLength: 4 }), fc.array(placed, { minLength: 1 })), 100);
  writeGeoipFile(
    file,
    cases.flatMap(([, inFile], net) => inFile.map(([each, place]) => [cidr(net, each), placeRecord(place)] as const)),
  );
  const networks = cases.flatMap(([listed], net) => listed.map((each) => cidr(net, each)));
  const regions = await loadRegions([...CONFIGS, region('office', { networks })], file);
  const fileOnly = await loadRegions(CONFIGS, file);
  const seen = new Set<number>();
  for (const [net, [listed, inFile]] of cases.entries()) {
    const expected = Array.from({ length: 256 }, (_, at) => {
      if (listed.some((each) => shares(each.at, at, each.length))) return 'office';
      return places[inFile.findLast(([each]) => shares(each.at, at, each.length))?.[1] ?? 'AS JP'];
    });
    const found = expected.map((_, at) => findSubnet(regions, `20.${net}.${at}.0`));
    expect(found.map(({ name }) => name)).toEqual(expected);
    for (const [at, { name, scopeBits }] of found.entries()) {
      const inScope = found.filter((_, other) => shares(at, other, scopeBits - 16));
      expect(inScope.every((other) => other.name === name && other.scopeBits === scopeBits)).toBe(true);
      seen.add(Math.sign(scopeBits - findSubnet(fileOnly, `20.${net}.${at}.0`).scopeBits));
    }
  }
  expect(seen, 'the networks have widened, kept and narrowed scopes of the file').toEqual(new Set([-1, 0, 1]));
});

it('reads a file that appears or is replaced, and keeps its data while the file is unusable', async () => {
  const regions = await loadRegions(CONFIGS, file);
  const name = () => regions.locate('20.1.1.1')?.name;
  const reports = (text: string) => waitFor(text, () => regions.errors[0]?.includes(text));
  await reports('match no client: ENOENT');
  writeGeoipFile(file, [['20.0.0.0/8', placeRecord('EU DE')]]);
  await waitFor('the first file', () => name() === 'europe');
  const content = readFileSync(file);
  writeFileSync(file, content.subarray(0, content.length / 2));
  await reports('previous data is used: it is incomplete');
  writeFileSync(file, content.subarray(100));
  await reports('search tree is corrupt');
  writeGeoipFile(file, [['20.0.0.0/8', { owner: 'Example' }]]);
  await reports('neither country.iso_code');
  rmSync(file);
  await reports('ENOENT');
  expect(name()).toBe('europe');
  writeGeoipFile(`${file}.new`, [['20.0.0.0/8', placeRecord('NA US')]]);
  renameSync(`${file}.new`, file);
  await waitFor('the second file', () => name() === 'america');
  expect(regions.errors).toEqual([]);
});

it('treats an address with a corrupt record as unknown, and reports it', async () => {
  writeGeoipFile(file, [['20.0.0.0/24', placeRecord('EU DE')]]);
  const content = readFileSync(file);
  const at = content.indexOf('continent') - 1;
  writeFileSync(file, content.fill(0, at, at + 2));
  const regions = await loadRegions(CONFIGS, file);
  expect(findSubnet(regions, '20.0.0.0')).toEqual({ name: null, scopeBits: 32 });
  expect(regions.errors).toEqual([expect.stringContaining('corrupt record')]);
});
