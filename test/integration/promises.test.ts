/**
 * Whatever programs use of a release works with this version: routes, parameters, fields of answers, metrics, commands, options,
 * settings. The lists in test/promises were recorded from the code of each release; more may be there.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { REPOSITORY } from '../harness/process.ts';
import { RELEASES } from '../harness/released-code.ts';
import { breaks } from '../promises/compare.ts';
import { DIRECTIONS, offered } from '../promises/offered.ts';
import type { Offered } from '../promises/offered.ts';

const LISTS = join(REPOSITORY, 'test/promises');

it('everything that a release offers is still offered', async () => {
  const present = await offered(REPOSITORY);
  const releases = readdirSync(LISTS).filter((name) => name.endsWith('.json'));
  expect(releases).toEqual(Object.keys(RELEASES).map((version) => `${version}.json`));
  const broken = releases.flatMap((release) => {
    const recorded = JSON.parse(readFileSync(join(LISTS, release), 'utf8')) as Partial<Offered>;
    return Object.entries(DIRECTIONS).flatMap(([name, direction]) => {
      const list = name as keyof Offered;
      return breaks(recorded[list] ?? {}, present[list], direction).map((fault) => `${release}, ${list}: ${fault}`);
    });
  });
  expect(broken.join('\n')).toBe('');
});

it.each([
  ['taken', { types: ['text'] }, undefined, 'x: is gone'],
  ['taken', { types: ['integer'] }, { types: ['string'] }, 'x: takes no integer any more'],
  ['taken', { values: ['a', 'b'] }, { values: ['a'] }, 'x: takes no "b" any more'],
  ['taken', { maximum: 9 }, { maximum: 8 }, 'x: maximum 9 → 8'],
  ['taken', {}, { required: true }, 'x: is required now'],
  ['taken', { default: 1 }, { default: 2 }, 'x: default 1 → 2'],
  ['given', { types: ['number'] }, { types: ['string'] }, 'x: was number, is string'],
  ['given', { labels: ['pool'] }, { labels: [] }, 'x: label pool is gone'],
  ['taken', { types: ['integer'], maximum: 8 }, { types: ['integer', 'null'], maximum: 9 }, ''],
  ['given', { types: ['number'], labels: ['a'] }, { types: ['number'], labels: ['a', 'b'] }, ''],
] as const)('%s %j → %j: %s', (direction, before, now, fault) => {
  expect(breaks({ x: before }, now === undefined ? {} : { x: now }, direction).join()).toBe(fault);
});

it('what is new may require what it likes, what is old may not', () => {
  const recorded = { 'PUT /a': {}, 'PUT /a body': { types: ['object'] }, 'PUT /a body.old': { types: ['object'] } };
  const required = { required: true } as const;
  const present = { ...recorded, 'PUT /a body.new': {}, 'PUT /a body.new.name': required };
  expect(breaks(recorded, present, 'taken')).toEqual([]);
  const stricter = { ...present, 'PUT /a body.old.name': required, 'PUT /a body.more': required };
  expect(breaks(recorded, stricter, 'taken')).toEqual([
    'PUT /a body.old.name: is new and required',
    'PUT /a body.more: is new and required',
  ]);
});
