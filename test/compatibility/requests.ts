/**
 * The API requests whose responses are recorded. Order matters, because some depend on earlier ones. Braces in a path
 * mark a parameter value. `:leader` and `:other` stand for nodes, `:revision` for the oldest revision in the history,
 * `:token` for the token of the last lease, `:guard` for the revision of the last shift, and `:version` for the version
 * of the nodes. Routes that a version does not have are skipped.
 */
import { CERTIFICATE_TWO } from '@flotilla/shared/testing';
import type { ApiRequestOptions } from '../harness/api.ts';
import { ACME_REQUESTS } from './requests-acme.ts';
import { ENROLLMENT_REQUESTS } from './requests-enrollment.ts';

/** A request that is repeated until it returns `status`. */
export type RecordedRequest = readonly [method: string, path: string, status: number, options?: ApiRequestOptions];

const BACKEND = '/v1/pools/{api}/backends/{b1}';
const drain = (ms: number): ApiRequestOptions => ({ body: { deadlineMs: ms, propagationMs: ms, reason: 'recorded' } });
const LISTENER = { port: 8083, protocol: 'tcp', routes: [{ pool: 'api' }] };
const NEW_BACKEND = { address: '127.0.0.1:9' };
const INPUT_FILE = { saved: { revision: 1, at: 1 }, commit: 'abcdef0', path: 'cluster.yaml' };
const INPUT = { listeners: [{ name: 'last', ...LISTENER }], pools: [{ name: 'api' }] };
const WITH_WEBHOOK = {
  secrets: [{ name: 'hook', value: 'not a URL' }],
  settings: { notify: [{ format: 'json', urlSecret: 'hook' }] },
};

const lists = 'status leader digest members config listeners pools certificates health audit config/history sessions';
const TRACE = '0123abcd';
/** Lists every backend with traffic. Otherwise `others` is 0 or an array, depending on the step that the traffic is in. */
const SHOW_ALL = ['api/b1', 'api/b2', 'half/b1', 'half/b2', 'half/x1'].map((key) => `show=${key}`).join('&');

export const REQUESTS: readonly RecordedRequest[] = [
  ['GET', '/live', 200],
  ['GET', '/ready', 200],
  ...lists.split(' ').map((name) => ['GET', `/v1/${name}`, 200] as const),
  ['GET', '/v1/steering', 200],
  ['GET', '/v1/sites', 200],
  ['PUT', '/v1/sites/{fra}/drain', 404, { body: {} }],
  ['DELETE', '/v1/sites/{fra}/drain', 404],
  ...ACME_REQUESTS,
  ...ENROLLMENT_REQUESTS,
  ['GET', '/v1/credentials', 200],
  ['POST', '/v1/credentials/reload', 200],
  ['GET', '/v1/restart-check', 200],
  ['DELETE', '/v1/rotation', 200],
  ['GET', '/v1/listeners/{web}', 200],
  ['GET', '/v1/pools/{api}', 200],
  ['GET', '/v1/pools/{api}/backends', 200],
  ['GET', '/v1/pools/{api}/outcomes', 200],
  ['GET', `${BACKEND}/usage`, 200],
  ['GET', `${BACKEND}/usage/own`, 200],
  ['POST', `${BACKEND}/probe`, 200, { body: {} }],
  ['GET', BACKEND, 200],
  ['GET', '/v1/certificates/{site}', 200],
  ['GET', '/v1/certificate-status', 200],
  ['GET', '/v1/certificate-status/{site}/chain', 200],
  ['PATCH', `${BACKEND}?dryRun=true`, 200, { body: { weight: 10 } }],
  ['PATCH', BACKEND, 412, { body: { weight: 1 }, headers: { 'if-match': '"1"' } }],
  ['PATCH', BACKEND, 200, { body: { weight: 90 } }],
  ['PUT', '/v1/config?dryRun=true', 200, { body: {} }],
  ['PUT', '/v1/config', 422, { body: { listeners: 7 } }],
  ['PUT', '/v1/listeners/{new}', 200, { body: LISTENER }],
  ['PATCH', '/v1/listeners/{new}', 200, { body: { maxConnections: 7 } }],
  ['PUT', '/v1/listeners/{new}/routes/{extra}', 200, { body: { pool: 'api' } }],
  ['GET', '/v1/listeners/{new}/routes/{extra}', 200],
  ['PATCH', '/v1/listeners/{new}/routes/{extra}', 200, { body: { split: [] } }],
  ['DELETE', '/v1/listeners/{new}/routes/{extra}', 200],
  ['DELETE', '/v1/listeners/{new}', 200],
  ['PUT', '/v1/pools/{new}', 200, { body: { health: { protocol: 'none' } } }],
  ['PATCH', '/v1/pools/{new}', 200, { body: { failOpen: true } }],
  ['PUT', '/v1/pools/{new}/backends/{x}', 200, { body: NEW_BACKEND }],
  ['POST', '/v1/shifts?guardMs=60000', 200, { body: { from: 'half', to: 'new', steps: [10, 100] } }],
  ['GET', '/v1/guards', 200],
  ['GET', '/v1/guards/{:guard}', 200],
  ['POST', '/v1/guards/{:guard}/confirm', 200],
  ['POST', '/v1/guards/{:guard}/abort', 200],
  ['GET', '/v1/traffic/reports', 200],
  ['DELETE', '/v1/pools/{new}/backends/{x}', 200],
  ['DELETE', '/v1/pools/{new}', 200],
  ['PUT', '/v1/certificates/{new}', 200, { body: CERTIFICATE_TWO }],
  ['PATCH', '/v1/certificates/{new}', 200, { body: CERTIFICATE_TWO }],
  ['POST', '/v1/certificates/reseal', 200],
  ['DELETE', '/v1/certificates/{new}', 200],
  ['PUT', '/v1/secrets/{new}', 200, { body: { value: 'first' } }],
  ['PATCH', '/v1/secrets/{new}', 200, { body: { value: 'second' } }],
  ['GET', '/v1/secrets', 200],
  ['GET', '/v1/secrets/{new}', 200],
  ['DELETE', '/v1/secrets/{new}', 200],
  ['GET', '/v1/config/history/{:revision}', 200],
  ['POST', '/v1/config/rollback', 200, { body: { revision: ':revision' } }],
  ['GET', '/v1/sessions/{api}/{user-1}', 200],
  ['DELETE', '/v1/sessions/{api}/{user-1}', 200],
  ['DELETE', '/v1/sessions?pool=api', 200],
  ['GET', '/v1/explain?listener=web&path=/&header=x-user:user-1', 200],
  ['POST', '/v1/leases/{job}', 200, { body: { holder: 'recorder', ttlMs: 60_000 } }],
  ['POST', '/v1/leases/{job}', 409, { body: { holder: 'another', ttlMs: 60_000 } }],
  ['PUT', '/v1/leases/{job}', 200, { body: { token: ':token' } }],
  ['GET', '/v1/leases', 200],
  ['DELETE', '/v1/leases/{job}?token=:token', 200],
  ['POST', '/v1/traces', 200, { body: { id: TRACE, path: '/' } }],
  ['GET', '/v1/traces', 200],
  ['GET', `/v1/traces/{${TRACE}}`, 200],
  ['POST', `/v1/traces/{${TRACE}}/end`, 200],
  ['GET', '/v1/failures', 200],
  ['GET', '/v1/journal', 200],
  ['GET', '/v1/problems', 200],
  ['GET', '/v1/rate-limits', 200],
  ['GET', '/v1/busiest', 200],
  ['GET', '/v1/events', 200],
  ['GET', '/v1/discoveries', 200],
  ['GET', '/v1/providers', 200],
  ['DELETE', '/v1/providers/{docker}', 200],
  ['GET', '/v1/caller', 200],
  ['GET', '/v1/config/schema', 200],
  ['GET', '/v1/load', 200],
  ['GET', '/v1/plugins', 200],
  ['GET', '/v1/local-paths', 200],
  ['GET', '/v1/local-paths/check', 200],
  ['GET', '/v1/local-paths/check/own', 200],
  ['GET', '/v1/topology', 200],
  ['GET', '/v1/traffic', 200],
  ['GET', '/v1/traffic/own', 200],
  ['GET', '/v1/series', 200],
  ['GET', `/v1/series/own?steps=1&${SHOW_ALL}`, 200],
  ['GET', '/v1/series/ranking', 200],
  [
    'PUT',
    '/v1/applied-commit',
    200,
    { body: { id: 'abcdef0', saved: { revision: 1, at: 1 }, base: { revision: 1, at: 1 }, equalsBase: true } },
  ],
  ['GET', '/v1/applied-commit', 200],
  ['POST', '/v1/config/inputs?dryRun=true', 200, { body: { file: INPUT_FILE, document: {} } }],
  ['POST', '/v1/upgrade/hold', 409, { body: { version: '0.5.0' } }],
  ['POST', '/v1/upgrade/hold', 200, { body: { version: ':version' } }],
  ['GET', '/v1/upgrade', 200],
  ['POST', '/v1/upgrade/finish', 200],
  ['GET', '/v1/served?revision=1', 200],
  ['GET', '/v1/ports?tcp=1', 200],
  ['GET', '/v1/steering/own', 200],
  ['GET', '/v1/steering/short-lease', 200],
  ['POST', '/v1/steering/check', 200, { body: { needs: [] } }],
  ['GET', '/v1/steering/memory?service=l_none', 200],
  ['GET', '/v1/members/{:leader}/status', 200],
  ['PUT', '/v1/members/{:leader}/drain', 200, drain(60_000)],
  ['GET', '/v1/members/{:leader}/drain', 200],
  ['GET', '/v1/members', 200],
  ['DELETE', '/v1/members/{:leader}/drain', 200],
  ['GET', '/v1/backup', 200],
  ['PUT', '/v1/members/{:other}/drain', 200, drain(0)],
  ['POST', '/v1/members/{:other}/restart', 200],
  ['POST', '/v1/members/{:other}/stop', 200],
  ['POST', '/v1/leader/transfer', 200, { body: {} }],
  ['DELETE', '/v1/members/{:other}', 200],
  // These replace the whole configuration, so they come last.
  ['PUT', '/v1/config', 200, { body: WITH_WEBHOOK }],
  ['POST', '/v1/notifications/test', 200, { body: {} }],
  ['POST', '/v1/config/inputs?wait=commit', 200, { body: { file: INPUT_FILE, document: INPUT } }],
  ['GET', '/v1/config/inputs', 200],
];
