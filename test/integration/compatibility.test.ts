/**
 * Checks that this version keeps the public interface of the previous release: routes, parameters, response fields,
 * metrics, commands, options, settings, the types for plug-ins, and the names in Kubernetes and Docker. The record in
 * test/compatibility was generated from that release's code. Additions are allowed. Also checks the responses against
 * their schemas.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { type ObservedResponse, ResponseSchemas } from '../compatibility/response-schemas.ts';
import { REPOSITORY } from '../harness/process.ts';
import { PREVIOUS_RELEASE } from '../harness/released-code.ts';
import { breakingChanges } from '../compatibility/compare.ts';
import { requestFacts } from '../compatibility/facts.ts';
import { INTENDED_CHANGES } from '../compatibility/intended-changes.ts';
import { DIRECTIONS, collectInterface } from '../compatibility/public-interface.ts';
import type { PublicInterface } from '../compatibility/public-interface.ts';

const RECORDS = join(REPOSITORY, 'test/compatibility');

const UNCHECKED_ROUTES = [
  // Only other nodes can call these. The type checker covers them.
  'POST /v1/members',
  'POST /v1/steering/leave',
  // This route succeeds only with an undelivered notification or a heartbeat URL. incidents.test.ts covers it.
  'POST /v1/notifications/relay',
  // These succeed only in a cluster from `init`, or with a CA: see production.test.ts and acme.test.ts.
  'POST /v1/join-tokens',
  'POST /v1/enrollments',
  'POST /v1/acme/certificates/{}/renew',
  'POST /v1/acme/deactivations',
  // These need credentials that can be replaced: see rotate.test.ts.
  'POST /v1/rotation',
  'POST /v1/rotation/steps',
  'POST /v1/rotation/transfers',
  // These need sites: see cli-sites.test.ts.
  'PUT /v1/sites/{}/drain',
  'DELETE /v1/sites/{}/drain',
  // Not JSON.
  'GET /metrics',
];

const observed: ObservedResponse[] = [];
let current: PublicInterface;

beforeAll(async () => {
  current = await collectInterface(REPOSITORY, observed);
});

it('responds on every route as the OpenAPI document describes', () => {
  const { openApi = [], api = [] } = Object.groupBy(observed, ({ route }) =>
    route === 'GET /openapi.json' ? 'openApi' : 'api',
  );
  const schemas = new ResponseSchemas(openApi[0]?.body);
  expect(api.flatMap((response) => schemas.check(response))).toEqual([]);
  const checked = new Set(api.filter(({ status }) => status === 200).map(({ route }) => route));
  expect(schemas.routes.filter((route) => !checked.has(route)).toSorted()).toEqual(UNCHECKED_ROUTES.toSorted());
});

it('keeps the public interface of the previous release', () => {
  const record = `${PREVIOUS_RELEASE.version}.json`;
  expect(readdirSync(RECORDS).filter((name) => name.endsWith('.json'))).toEqual([record]);
  const recorded = JSON.parse(readFileSync(join(RECORDS, record), 'utf8')) as Partial<PublicInterface>;
  const changes = Object.entries(DIRECTIONS).flatMap(([name, direction]) => {
    const list = name as keyof PublicInterface;
    return breakingChanges(recorded[list] ?? {}, current[list], direction).map((change) => `${list}: ${change}`);
  });
  expect(changes.toSorted()).toEqual(INTENDED_CHANGES.toSorted());
});

it('reports changes to the types and parameters that the OpenAPI document defines behind references', () => {
  const document = JSON.parse(JSON.stringify(observed.find(({ route }) => route === 'GET /openapi.json')?.body));
  const { schemas, parameters } = document.components;
  delete schemas.BackendInput.properties.weight;
  delete schemas.Leader.properties.term;
  schemas.BackendPatch.properties.weight['x-default'] = 1;
  parameters.dryRun.name = 'preview';
  expect(breakingChanges(current.requests, requestFacts(document), 'input')).toEqual(
    expect.arrayContaining([
      'PUT /v1/config body.pools[].backends[].weight: was removed',
      'PATCH /v1/pools/{}/backends/{} body.weight: default 100 → 1',
      'PUT /v1/config ?dryRun: was removed',
    ]),
  );
  const leader = observed.find(({ route }) => route === 'GET /v1/leader')!;
  expect(new ResponseSchemas(document).check(leader).join()).toContain('"term"');
});

it.each([
  ['input', { types: ['text'] }, undefined, 'x: was removed'],
  ['input', { types: ['integer'] }, { types: ['string'] }, 'x: no longer accepts integer'],
  ['input', { values: ['a', 'b'] }, { values: ['a'] }, 'x: no longer accepts "b"'],
  ['input', { maximum: 9 }, { maximum: 8 }, 'x: maximum 9 → 8'],
  ['input', {}, { required: true }, 'x: is now required'],
  ['input', { default: 1 }, { default: 2 }, 'x: default 1 → 2'],
  ['output', { types: ['number'] }, { types: ['string'] }, 'x: was number, is string'],
  ['output', { labels: ['pool'] }, { labels: [] }, 'x: label pool was removed'],
  ['input', { types: ['integer'], maximum: 8 }, { types: ['integer', 'null'], maximum: 9 }, ''],
  ['output', { types: ['number'], labels: ['a'] }, { types: ['number'], labels: ['a', 'b'] }, ''],
] as const)('compares an interface (%s) %j with %j and reports "%s"', (direction, before, now, problem) => {
  expect(breakingChanges({ x: before }, now === undefined ? {} : { x: now }, direction).join()).toBe(problem);
});

it('allows required fields in new objects but not in existing ones', () => {
  const recorded = { 'PUT /a': {}, 'PUT /a body': { types: ['object'] }, 'PUT /a body.old': { types: ['object'] } };
  const required = { required: true } as const;
  const current = { ...recorded, 'PUT /a body.new': {}, 'PUT /a body.new.name': required };
  expect(breakingChanges(recorded, current, 'input')).toEqual([]);
  const stricter = { ...current, 'PUT /a body.old.name': required, 'PUT /a body.more': required };
  expect(breakingChanges(recorded, stricter, 'input')).toEqual([
    'PUT /a body.old.name: is new and required',
    'PUT /a body.more: is new and required',
  ]);
});
