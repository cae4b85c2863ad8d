/** Tests the exit codes and texts for results of guards that depend on timing in a real cluster. */
import { afterEach, expect, it } from 'vitest';
import type { Guard } from '@flotilla/shared';
import { type ApiClient, ApiError } from '../client/index.ts';
import { awaitVerdict, whenDeleted } from './follow.ts';
import { resultText } from './text.ts';

const HEALTHY: Guard = {
  revision: 5,
  previousRevision: 4,
  author: '',
  summary: '',
  status: 'healthy',
  startedAt: 50,
  endedAt: 70,
  watchLeftMs: null,
  confirmLeftMs: null,
  cause: null,
  evidence: [],
  undoRevision: null,
  kept: [],
  shift: null,
};
const UNDONE = { status: 'undone', cause: 'errors', undoRevision: 9 } as const;
const LAST_STEP = {
  status: 'inconclusive',
  shift: { from: 'a', to: 'b', steps: [100], percent: 100 },
} satisfies Partial<Guard>;
const PENDING = { status: 'watching', endedAt: null, confirmLeftMs: 9_000 } as const;
const ROUTE_REMOVED = {
  path: 'listeners.web.routes',
  before: [{ match: { host: 'a.test' } }, { name: 'b', match: {} }],
  after: [{ name: 'b', match: {} }],
};

function contextOf(fields: Partial<Guard>) {
  const guards = [
    { ...HEALTHY, ...UNDONE, revision: 8 },
    { ...HEALTHY, ...fields },
    { ...HEALTHY, revision: 3, status: 'inconclusive', endedAt: 50, successor: 5 },
  ];
  const history = [6, 5, 3].map((revision) => ({ revision, at: 10 * revision }));
  const client = {
    get: async (endpoint: string, { params }: { params?: { revision: number } } = {}) =>
      params
        ? { diff: { changes: [{ path: `secrets.s${params.revision}.value` }, ROUTE_REMOVED] } }
        : { items: endpoint === 'GET /v1/guards' ? guards : history },
    once: async (_endpoint: string, { params }: { params: { revision: number } }) =>
      guards.find(({ revision }) => revision === params.revision),
  };
  return { client: client as unknown as ApiClient, format: 'table', retryForMs: 0 } as const;
}

afterEach(() => void (process.exitCode = 0));

it.each<[string, Partial<Guard>, number, RegExp]>([
  ['a last step without traffic', LAST_STEP, 0, /not enough evidence/],
  ['a failing last step', { ...LAST_STEP, doubt: 'failing' }, 1, /traffic is failing/],
  ['a replaced last step', { ...LAST_STEP, doubt: 'replaced' }, 1, /has replaced/],
  ['a successor', { status: 'inconclusive', doubt: 'replaced', successor: 8 }, 1, /revision 8 was undone/],
  ['a failed undo', { status: 'undo-failed', cause: 'errors' }, 1, /last good revision in: .* history$/],
  ['reopened access', { ...UNDONE, reopened: ['secrets.users'] }, 1, /WARNING.*\n  secrets.users/],
  ['a deadline in overtime', { ...PENDING, watchLeftMs: 0 }, 0, /confirm 5/],
  ['a deadline within the watch', { ...PENDING, watchLeftMs: 10_000 }, 0, /confirm 5/],
])('reports %s', async (_name, fields, code, text) => {
  const guard = await awaitVerdict(contextOf(fields), { revision: 5, guarded: true }, {});
  expect([process.exitCode ?? 0, resultText(guard!)]).toEqual([code, expect.stringMatching(text)]);
});

it.each<[string, Partial<Guard>, boolean, number]>([
  ['an undo after the preview', UNDONE, false, 1],
  ['an undo before the preview', { ...UNDONE, undoRevision: 6, endedAt: 60 }, false, 0],
  ['a failed undo', { status: 'undo-failed', cause: 'errors' }, false, 1],
  ['a healthy change', {}, false, 0],
  ['a required verdict that may be of another change', {}, true, 1],
  ['a confirmation instead of the required verdict', { status: 'confirmed' }, true, 1],
  ['no guard for the required verdict', { endedAt: 55 }, true, 1],
])('sets the exit code of a repeated command for %s', async (_name, fields, requireHealthy, code) => {
  await awaitVerdict(contextOf(fields), { revision: 6, changed: false }, { requireHealthy });
  expect(process.exitCode ?? 0).toBe(code);
});

it.each<[string, Partial<Guard>, string, boolean, number]>([
  ['its own required verdict', {}, 'secrets.s5', true, 0],
  ['its own undo', UNDONE, 'secrets.s5', false, 1],
  ['the undo of a successor', UNDONE, 'secrets.s3', false, 1],
  ['the undo of its route', UNDONE, 'listeners.web.routes.a.test', false, 1],
  ['the required verdict of another route', {}, 'listeners.web.routes.b', true, 1],
  ['the undo of another item', UNDONE, 'secrets.s', false, 0],
  ['the required verdict of another item', {}, 'secrets.s', true, 1],
])('sets the exit code of an unchanged item for %s', async (_name, ...[fields, item, requireHealthy, code]) => {
  await awaitVerdict(contextOf(fields), { revision: 6, changed: false }, { item, requireHealthy });
  expect(process.exitCode ?? 0).toBe(code);
});

it.each<[string, Partial<Guard>, string, boolean]>([
  ['the guard of its route', PENDING, 'listeners.web.routes.a.test', true],
  ['the guard of another route', PENDING, 'listeners.web.routes.a', false],
  ['its active guard', PENDING, 'secrets.s5', true],
  ['the successor of its guard', PENDING, 'secrets.s3', true],
  ['no guard that has ended', {}, 'secrets.s5', false],
  ['no guard of another item', PENDING, 'secrets.s', false],
  ['no guard of a field', PENDING, 'secrets.s5.value', false],
])('lets a repeated deletion join %s', async (_name, fields, item, joins) => {
  const notFound = new ApiError(404, '{}');
  const deleting = whenDeleted(contextOf(fields).client, Promise.reject(notFound), { item });
  expect(await deleting.catch((error: unknown) => error)).toEqual(joins ? { revision: 5, changed: false } : notFound);
});
