/**
 * Checks authorization for every operation in the OpenAPI document, with every role and without a token. The required
 * roles are listed here independently of the code.
 */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { PUBLIC_BODY_LIMIT_BYTES } from '../limits.ts';
import { TestCluster, type TestNode, testToken } from '../testing/index.ts';

const ROLES = ['viewer', 'operator', 'admin'] as const;
type Role = (typeof ROLES)[number];

const OPEN = new Set(['/live', '/ready', '/metrics', '/v1/steering/leave', '/v1/enrollments']);
/** Operations that require the operator role. */
const OPERATORS = new Set([
  'put /v1/members/{id}/drain',
  'delete /v1/members/{id}/drain',
  'post /v1/leader/transfer',
  'patch /v1/pools/{pool}/backends/{name}',
  'post /v1/pools/{pool}/backends/{name}/probe',
  'delete /v1/sessions',
  'post /v1/members/{id}/restart',
  'post /v1/members/{id}/stop',
  'put /v1/sites/{name}/drain',
  'delete /v1/sites/{name}/drain',
  'delete /v1/sessions/{pool}/{key}',
  'post /v1/leases/{name}',
  'put /v1/leases/{name}',
  'delete /v1/leases/{name}',
  ...['get /v1/blocks', 'post /v1/blocks', 'post /v1/blocks/lift', 'get /v1/blocks/applied'],
  'post /v1/cache/purge',
  ...['put /v1/apps/{name}/maintenance', 'delete /v1/apps/{name}/maintenance'],
  // An operator can run `flotilla deploy`, which keeps these records.
  'post /v1/apps/{name}/probes',
  'post /v1/pools/{pool}/backends/{name}/app-probes',
  'post /v1/deployments',
  'post /v1/deployments/{id}/end',
  'post /v1/pools/{name}/releases/forget',
  'patch /v1/pools/{pool}/backends/{name}/release',
  // A hold is a lease, which an operator can also take and release directly.
  'post /v1/upgrade/hold',
  'post /v1/upgrade/finish',
  // Traces expose the requests of clients.
  'post /v1/traces',
  'get /v1/traces',
  'get /v1/traces/{id}',
  'post /v1/traces/{id}/end',
  'get /v1/failures',
  'get /v1/busiest',
  'post /v1/notifications/test',
  'post /v1/notifications/relay',
  'post /v1/steering/standbys',
]);
/** Reads that require the admin role. */
const ADMIN_READS = new Set(['/v1/backup', '/v1/credentials', '/v1/ports', '/v1/tokens']);

function requiredRole(method: string, path: string): Role | null {
  if (OPEN.has(path)) return null;
  if (OPERATORS.has(`${method} ${path}`)) return 'operator';
  return (method === 'get' || method === 'head') && !ADMIN_READS.has(path) ? 'viewer' : 'admin';
}

const TOKENS = ROLES.map((role) => testToken(role, `token-of-${role}`));

let cluster: TestCluster;
let node: TestNode;
beforeAll(async () => {
  cluster = new TestCluster({ tokens: TOKENS });
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
});
afterAll(() => cluster.close());

interface Operation {
  readonly method: string;
  readonly path: string;
  readonly description: { readonly security?: readonly unknown[]; readonly 'x-role'?: string };
}

async function operations(): Promise<Operation[]> {
  const { body } = await node.request('/openapi.json');
  return Object.entries(body.paths as Record<string, Record<string, Operation['description']>>).flatMap(
    ([path, methods]) => Object.entries(methods).map(([method, description]) => ({ method, path, description })),
  );
}

/** Returns the status if authentication or authorization failed, and 'let in' for any other response. */
async function outcome({ method, path }: Operation, authorization: string | null): Promise<number | 'let in'> {
  const headers: Record<string, string> = authorization === null ? {} : { authorization };
  // No resource has this name, so authorized requests change nothing.
  const url = path.replaceAll(/\{\w+\}/g, 'nobody');
  const { status } = await node.request(url, { method: method.toUpperCase(), headers });
  return [401, 403, 429].includes(status) ? status : 'let in';
}

it('documents the token and role that each operation requires', async () => {
  const all = await operations();
  expect(all.length).toBeGreaterThan(35);
  for (const { method, path, description } of all) {
    const role = requiredRole(method, path);
    const expected = role === null ? { security: [] } : { security: [{ token: [] }], 'x-role': role };
    expect(description, `${method} ${path}`).toMatchObject(expected);
  }
});

it('responds with 401 without a token and with 403 to an insufficient role, for every operation', async () => {
  const table: string[] = [];
  const wanted: string[] = [];
  for (const operation of await operations()) {
    // The stream never ends, so only its rejections are tested.
    const streams = operation.path === '/v1/watch';
    const role = requiredRole(operation.method, operation.path);
    const line = (outcomes: readonly (number | string)[]) =>
      `${operation.method} ${operation.path}: ${outcomes.join(' ')}`;
    const expected = ROLES.map((own) =>
      role === null || ROLES.indexOf(own) >= ROLES.indexOf(role) ? ('let in' as const) : 403,
    );
    const outcomes: (number | string)[] = [await outcome(operation, null)];
    for (const [at, own] of ROLES.entries()) {
      const skipped = streams && expected[at] === 'let in';
      outcomes.push(skipped ? 'let in' : await outcome(operation, `Bearer token-of-${own}`));
    }
    table.push(line(outcomes));
    wanted.push(line([role === null ? 'let in' : 401, ...expected]));
  }
  expect(table).toEqual(wanted);
});

it('parses only small JSON bodies on routes that need no token, and no body on unknown routes', async () => {
  const post = async (path: string, body: string, headers = {}) =>
    (await node.request(path, { method: 'POST', body, headers })).status;
  const large = `{}${' '.repeat(PUBLIC_BODY_LIMIT_BYTES)}`;
  const yaml = { 'content-type': 'application/yaml' };
  const open = (await operations()).filter(({ method, description }) => method !== 'get' && !description['x-role']);
  expect(open.map(({ path }) => path)).toEqual(expect.arrayContaining(['/v1/steering/leave', '/v1/enrollments']));
  for (const { path } of open) {
    const statuses = [
      await post(path, large.slice(0, PUBLIC_BODY_LIMIT_BYTES)),
      await post(path, large),
      await post(path, large, { 'transfer-encoding': 'chunked' }),
      await post(path, '{}', yaml),
    ];
    expect(statuses, path).toEqual([400, 413, 413, 415]);
  }
  // A parser would reject these bodies with 400.
  const unknown = [await post('/nowhere', '{'), await post('/nowhere', '{', yaml), await post('/live', '{')];
  expect(unknown).toEqual([404, 404, 405]);
});

it('sends WWW-Authenticate with 401, and 429 with Retry-After after too many wrong tokens', async () => {
  // The node refuses this client afterwards, so other tests cannot share it.
  const own = new TestCluster({ tokens: TOKENS });
  onTestFinished(() => own.close());
  const [target] = (await own.start(1)) as [TestNode];
  const guess = (at = 0) => target.request('/v1/status', { headers: { authorization: `Bearer guessed-${at}` } });
  const first = await guess();
  expect(first.status).toBe(401);
  expect(first.headers['www-authenticate']).toBe('Bearer');
  expect(first.text).not.toContain('guessed');
  let last = first;
  for (let at = 1; at <= 20; at += 1) last = await guess(at);
  expect([last.status, last.body.error.code, last.body.error.retry]).toEqual([429, 'TOO_MANY', 'after']);
  expect(Number(last.headers['retry-after'])).toBeGreaterThan(0);
  expect(Number(last.headers['retry-after'])).toBeLessThanOrEqual(60);
});
