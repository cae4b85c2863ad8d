/** Tests overlapping requests and failing nodes with single-use refresh tokens, whose reuse revokes the whole grant. */
import { randomUUID } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { LoginTable } from '@flotilla/shared';
import { seeds, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import type { Received } from '../../testing/configured-proxy.ts';
import { IdentityProvider } from '../../testing/identity-provider.ts';
import { type OidcInput, startOidcSite } from '../../testing/oidc-site.ts';
import { seededRandom } from '../../testing/random.ts';
import { skipTime } from '../../testing/skip-time.ts';

const HOME = 'http://app.test/';
const LOGOUT = `${HOME}oauth2/logout`;
const HOUR_MS = 3_600_000;
const provider = new IdentityProvider();
beforeAll(() => provider.listen());
beforeEach(() => provider.reset());
afterAll(() => provider.close());

async function logIn(fields: Partial<OidcInput> = {}) {
  const defaults = { clientId: 'rotating', refresh: 'token', sessionLifetimeMs: 500 * HOUR_MS } as const;
  const site = await startOidcSite(provider, { ...defaults, claimHeaders: { 'X-User': 'sub' }, ...fields });
  const { browser, nodes } = site;
  await browser.visit(HOME);
  /** The response's cookies are not stored. */
  const sendTo = (at: number, url = HOME): Promise<Received> => {
    browser.ports['app.test'] = nodes[at]!.port;
    return browser.send(url);
  };
  return { ...site, sendTo, deliver: ({ headers }: Received) => browser.store(headers['set-cookie']) };
}

test.each(seeds({ few: 3, many: 50 }))(
  'keeps the right user logged in or out for a random order of requests, responses and failures (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    const below = (count: number): number => Math.floor(random() * count);
    const delays = seededRandom(~seed);
    const { browser, network, sendTo, deliver, ageSession } = await logIn({ forwardAccessToken: true });
    network.transit = provider.beforeTokens = async () => {
      for (let turns = delays() * 8; turns > 1; turns--) await nextTurn();
    };
    let user: string | null = 'ada';
    const delayed: Received[] = [];
    for (let step = 0; step < 25; step++) {
      // One node fails at a time. A node that comes back has lost its table.
      const [failed] = network.stopped;
      if (failed === undefined && step % 12 === 2) network.stopped.add(below(3));
      else if (failed !== undefined && below(4) === 0) {
        network.stopped.clear();
        network.tables[failed] = new LoginTable();
      }
      const pick = (): number => [0, 1, 2].filter((at) => !network.stopped.has(at))[below(3 - network.stopped.size)]!;
      if (user === null && below(2) === 0) {
        user = provider.user = `user-${step}`;
        provider.accounts.set(user, {});
        browser.cookies('127.0.0.1').clear();
        await sendTo(pick());
        await browser.visit(HOME);
      }
      // The number of cookies changes from one refresh to the next.
      if (user !== null)
        provider.accounts.set(user, { groups: Array.from({ length: below(200) }, () => randomUUID()) });
      if (below(3) > 0 || step % 12 === 1) ageSession(HOUR_MS);
      const pending = Array.from({ length: 1 + below(6) }, () => sendTo(pick()));
      const logout = below(6) === 0 ? await sendTo(pick(), LOGOUT) : null;
      const responses = await Promise.all(pending);
      // Requests that overlap a logout may succeed or fail, and the logout may revoke a token just as it is used.
      const results = responses.map(({ status, headers }) => [status, headers['x-user'] ?? null]);
      const checked = logout === null ? results : [];
      const errors = provider.grantErrors.splice(0);
      expect(checked, `step ${step}`).toEqual(checked.map(() => [user === null ? 401 : 200, user]));
      expect(logout === null ? errors : [], `step ${step}`).toEqual([]);
      if (logout !== null) {
        deliver(logout);
        user = null;
      }
      delayed.push(...responses.filter(() => below(3) > 0));
      for (let count = below(4); count > 0 && delayed.length > 0; count--) {
        const lines = delayed.splice(below(delayed.length), 1)[0]!.headers['set-cookie'] ?? [];
        browser.store(below(4) === 0 ? lines.slice(0, 1) : lines);
      }
    }
    for (const token of provider.issued) expect(network.messages.join()).not.toContain(token);
  },
);

test('delivers a refreshed session with a slow response, unless it is due again by then', async () => {
  const { polls, sendTo, ageSession } = await logIn();
  const cookieCounts = [];
  for (const durationMs of [HOUR_MS / 2, HOUR_MS]) {
    ageSession(HOUR_MS);
    const poll = sendTo(0, `${HOME}poll`);
    await waitFor('the poll to arrive', () => polls.length > 0);
    ageSession(durationMs);
    polls.pop()!();
    cookieCounts.push((await poll).headers['set-cookie']?.length ?? 0);
  }
  expect([cookieCounts, (await sendTo(1)).status, provider.grantErrors]).toEqual([[1, 0], 200, []]);
});

test('revokes the newest token if the logout has an older cookie or overlaps a refresh', async () => {
  const { browser, sendTo, deliver, ageSession } = await logIn();
  ageSession(HOUR_MS);
  await sendTo(0);
  deliver(await sendTo(1, LOGOUT));
  expect(provider.revoked).toEqual([provider.issued[1]]);

  await browser.visit(HOME);
  ageSession(HOUR_MS);
  provider.beforeTokens = () => sendTo(1, LOGOUT);
  expect((await sendTo(0)).status).toBe(401);
  expect(provider.revoked.at(-1)).toBe(provider.issued[3]);
});

test.each(['stopped', 'cutOff'] as const)('postpones a refresh for a minute on a node that is %s', async (fault) => {
  const { network, nodes, sendTo, ageSession } = await logIn();
  network[fault].add(0);
  ageSession(HOUR_MS);
  expect([(await sendTo(0)).status, provider.issued.length]).toEqual([200, 1]);
  await skipTime(nodes[0], 60_000);
  provider.accounts.clear();
  expect((await sendTo(0)).status).toBe(401);
});

test('refreshes an expired access token without a control thread, and writes the record once it is back', async () => {
  const { network, nodes, sendTo, ageSession } = await logIn({ forwardAccessToken: true });
  network.stopped.add(0);
  ageSession(HOUR_MS);
  const pending = sendTo(0);
  await waitFor('the refresh', () => skipTime(nodes[0], 1_000).then(() => provider.issued.length === 2));
  expect((await pending).status).toBe(200);
  network.messages.length = 0;
  network.stopped.clear();
  await waitFor('the record', () => network.messages.length === 3);
  expect([(await sendTo(1)).status, provider.issued.length, provider.grantErrors]).toEqual([200, 2, []]);
});
