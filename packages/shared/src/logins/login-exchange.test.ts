/** Tests the claims and the limits of the login tables. */
import { expect, test } from 'vitest';
import { exchangeLogin } from './login-exchange.ts';
import { LoginTable } from './login-table.ts';
import { LOGIN_CLAIM_MS, LOGIN_RECORD_MAX_CHARS } from './messages.ts';

const claim = (id: string, key = 'k') => ({ type: 'claim', key, id, version: 1, needsMajority: true }) as const;

test('grants one of three concurrent claims whose nodes each miss another peer, and none to a minority', async () => {
  const tables = new Map(['a', 'b', 'c'].map((id) => [id, new LoginTable()]));
  const status = async (reachable: string) => {
    const { status } = await exchangeLogin(claim(reachable), {
      ids: [...tables.keys()],
      send: async (id, request) => (reachable.includes(id) ? tables.get(id)!.apply(request, 0) : null),
    });
    return status;
  };
  for (const alone of tables.keys()) expect(await status(alone)).toBe('isolated');
  expect((await Promise.all(['ab', 'bc', 'ac'].map(status))).sort()).toEqual(['busy', 'busy', 'ok']);
});

test('ends a claim when it expires, but not for the release of another claim', () => {
  const table = new LoginTable();
  table.apply(claim('first'), 0);
  table.apply({ type: 'release', key: 'k', id: 'other' }, 0);
  expect(table.apply(claim('second'), LOGIN_CLAIM_MS - 1).status).toBe('busy');
  expect(table.apply(claim('second'), LOGIN_CLAIM_MS).status).toBe('ok');
});

test('evicts the oldest records and refuses claims when the table is full', () => {
  const table = new LoginTable();
  const record = { version: 1, sealed: 'x'.repeat(LOGIN_RECORD_MAX_CHARS) };
  for (let key = 0; key < 600; key++) table.apply({ type: 'write', key: String(key), record }, 0);
  expect(['0', '599'].map((key) => table.apply({ type: 'read', key }, 0).record !== null)).toEqual([false, true]);
  for (let key = 0; key < 16_384; key++) table.apply(claim('id', String(key)), 0);
  expect(table.apply(claim('id'), 0).status).toBe('busy');
});
