/** Tests every affinity type: pinning, draining, temporary fallback, failed backends and strict mode. */
import { describe, expect, test } from 'vitest';
import type { AffinitySpec, BackendSpec } from '@flotilla/shared';
import { applyDelta } from '../routing/apply-delta.ts';
import { buildTable, type LiveTable } from '../routing/build-table.ts';
import { privateCounts, RuntimeRegistry } from '../routing/runtime-registry.ts';
import type { Backend } from '../routing/table.ts';
import { affinitySpec, backendSpec, poolSpec, routingSnapshot } from '../testing/snapshots.ts';
import { Affinity } from './affinity.ts';
import { MemoryPinTable } from './pin-table.ts';

const HOUR_MS = 3_600_000;

class Fixture {
  nowMs = 1_000;
  logNowMs = 1_700_000_000_000;
  table: LiveTable;
  readonly pins = Object.assign(new MemoryPinTable(100), { hasQuorum: true });
  readonly affinity: Affinity;
  readonly #spec: AffinitySpec;
  #index = 1;

  constructor(spec: Partial<AffinitySpec>, ids: readonly string[] = ['b1', 'b2', 'b3']) {
    this.#spec = affinitySpec({ ttlMs: HOUR_MS, ...spec });
    const backends = ids.map((id, slot) => backendSpec(id, { slot }));
    const inputs = { nowMs: () => this.nowMs, logNowMs: () => this.logNowMs, random: () => 0 };
    const registry = new RuntimeRegistry(privateCounts(16));
    const pools = [poolSpec('app', { backends, affinity: this.#spec })];
    this.table = buildTable(routingSnapshot({ pools }), registry, inputs);
    this.affinity = new Affinity({ nowMs: () => this.nowMs, logNowMs: () => this.logNowMs }, this.pins);
  }

  backend(id: string): Backend {
    return this.table.pools.get('app')!.backend(id)!;
  }

  set(id: string, change: Partial<BackendSpec>): void {
    const { weight, state, verdict, upSinceMs, lastDown } = { ...this.backend(id).spec, ...change };
    const head = { index: ++this.#index, revision: 1, logTimeMs: this.logNowMs };
    this.table = applyDelta(this.table, head, [
      { pool: 'app', id, weight, state, verdict, upSinceMs, ...(lastDown && { lastDown }) },
    ]);
  }

  choose(
    request: {
      cookie?: string;
      clientIp?: string;
      headers?: Record<string, string>;
      tried?: Backend[];
      isSecure?: boolean;
    } = {},
  ) {
    const headers: Record<string, string> = { ...request.headers };
    if (request.cookie !== undefined) headers['cookie'] = request.cookie;
    const pick = {
      clientIp: request.clientIp ?? '10.0.0.1',
      path: '/',
      query: '',
      header: (name: string) => headers[name],
      tried: request.tried ?? [],
    };
    const session = { pick, isSecure: request.isSecure ?? true, affinityKey: 'key' };
    const { backend, setCookie } = this.affinity.choose(this.table.pools.get('app')!, this.#spec, session);
    return { id: backend?.id ?? null, setCookie };
  }
}

/** Extracts `NAME=value` from a Set-Cookie value, as a client would send it back. */
function cookieFrom(setCookie: string): string {
  return setCookie.slice(0, setCookie.indexOf(';'));
}

describe('cookie', () => {
  test('sets the cookie once and routes later requests to the same backend', () => {
    const fixture = new Fixture({});
    const first = fixture.choose();
    expect(first.setCookie).toMatch(/^LB=b1\.[^;]+; Path=\/; Max-Age=3600; HttpOnly; SameSite=Lax; Secure$/);
    for (let turn = 0; turn < 6; turn++)
      expect(fixture.choose({ cookie: `x=1; ${cookieFrom(first.setCookie)}` })).toEqual({
        id: first.id,
        setCookie: '',
      });
  });

  test.each([
    [{ sameSite: 'none', secure: 'always' }, false, 'Path=/; Max-Age=3600; HttpOnly; SameSite=None; Secure'],
    [{ secure: 'never' }, true, 'Path=/; Max-Age=3600; HttpOnly; SameSite=Lax'],
    [
      { sameSite: 'strict', domain: 'a.test', path: '/shop', httpOnly: false },
      false,
      'Path=/shop; Domain=a.test; Max-Age=3600; SameSite=Strict',
    ],
  ] as const)('sets the cookie attributes for %o', (cookie, isSecure, attributes) => {
    const fixture = new Fixture({ cookie: { ...affinitySpec().cookie, ...cookie } });
    const { setCookie } = fixture.choose({ isSecure });
    expect(setCookie.slice(setCookie.indexOf('; ') + 2)).toBe(attributes);
  });

  test.each([
    ['auto', true, 'Path=/; HttpOnly; SameSite=None; Secure'],
    ['auto', false, 'Path=/; HttpOnly'],
    ['unset', true, 'Path=/; HttpOnly; Secure'],
  ] as const)('sets a cookie that never expires with sameSite %s; over TLS: %s', (sameSite, isSecure, attributes) => {
    const fixture = new Fixture({ ttlMs: 0, cookie: { ...affinitySpec().cookie, sameSite } });
    const { id, setCookie } = fixture.choose({ isSecure });
    expect(setCookie.slice(setCookie.indexOf('; ') + 2)).toBe(attributes);
    fixture.logNowMs += 365 * 24 * HOUR_MS;
    expect(fixture.choose({ cookie: cookieFrom(setCookie) })).toEqual({ id, setCookie: '' });
  });

  test('replaces a cookie with an expiry by one without, and keeps its backend', () => {
    const expiring = new Fixture({}, ['b3']).choose();
    const { id, setCookie } = new Fixture({ ttlMs: 0 }).choose({ cookie: cookieFrom(expiring.setCookie) });
    expect([id, setCookie]).toEqual(['b3', expect.stringMatching(/^LB=b3\.[^;]+; Path=\/; HttpOnly/)]);
  });

  test('renews the cookie after half its TTL and ignores an expired one', () => {
    const fixture = new Fixture({});
    const first = fixture.choose();
    fixture.logNowMs += HOUR_MS * 0.6;
    const renewed = fixture.choose({ cookie: cookieFrom(first.setCookie) });
    expect(renewed.id).toBe(first.id);
    expect(renewed.setCookie).not.toBe('');
    fixture.logNowMs += HOUR_MS * 0.6;
    expect(fixture.choose({ cookie: cookieFrom(first.setCookie) }).id).not.toBe(first.id);
    expect(fixture.choose({ cookie: cookieFrom(renewed.setCookie) }).id).toBe(first.id);
  });

  test('ignores a forged cookie', () => {
    const fixture = new Fixture({});
    const chosenIds = Array.from(
      { length: 6 },
      () => fixture.choose({ cookie: 'LB=b3.zzzzzz.AAAAAAAAAAAAAAAAAAAAAA' }).id,
    );
    expect(new Set(chosenIds).size).toBe(3);
  });

  test('a draining backend keeps its sessions and gets no new ones', () => {
    const fixture = new Fixture({});
    const first = fixture.choose();
    fixture.set(first.id!, { state: 'draining' });
    expect(fixture.choose({ cookie: cookieFrom(first.setCookie) })).toEqual({ id: first.id, setCookie: '' });
    for (let turn = 0; turn < 6; turn++) expect(fixture.choose().id).not.toBe(first.id);
  });

  test.each([{ verdict: 'down' }, { verdict: 'ejected' }, { state: 'maintenance' }] as const)(
    'moves sessions to a new backend if theirs has %o',
    (change) => {
      const fixture = new Fixture({});
      const first = fixture.choose();
      fixture.set(first.id!, change);
      const second = fixture.choose({ cookie: cookieFrom(first.setCookie) });
      expect(second.id).not.toBe(first.id);
      expect(cookieFrom(second.setCookie)).toContain(`LB=${second.id}.`);
    },
  );

  test('keeps the pin when a failed attempt falls back to another backend', () => {
    const fixture = new Fixture({});
    const first = fixture.choose();
    const cookie = cookieFrom(first.setCookie);
    const detour = fixture.choose({ cookie, tried: [fixture.backend(first.id!)] });
    expect(detour.id).not.toBe(first.id);
    expect(detour.setCookie).toBe('');
    fixture.backend(first.id!).runtime.suspectUntilMs = 2_000;
    expect(fixture.choose({ cookie }).id).not.toBe(first.id);
    fixture.nowMs = 2_001;
    expect(fixture.choose({ cookie }).id).toBe(first.id);
  });

  test('strict affinity never falls back, even if the backend is down or was already tried', () => {
    const fixture = new Fixture({ strict: true });
    const first = fixture.choose();
    const cookie = cookieFrom(first.setCookie);
    expect(fixture.choose({ cookie, tried: [fixture.backend(first.id!)] }).id).toBeNull();
    fixture.set(first.id!, { verdict: 'down' });
    expect(fixture.choose({ cookie })).toEqual({ id: null, setCookie: '' });
    expect(fixture.choose().id).not.toBeNull();
  });
});

describe.each([
  ['source-ip', (key: number) => ({ clientIp: `10.0.0.${key}` })],
  ['header', (key: number) => ({ headers: { 'x-user': `user-${key}` } })],
  ['cookie-learn', (key: number) => ({ cookie: `X-User=user-${key}` })],
] as const)('%s', (type, request) => {
  const settings = { type, name: type === 'cookie-learn' ? 'X-User' : 'x-user' };
  const keys = Array.from({ length: 60 }, (_, key) => key);

  test('independent nodes choose the same backend for a new session', () => {
    const [firstNode, secondNode] = [new Fixture(settings), new Fixture(settings, ['b3', 'b1', 'b2'])];
    const chosenIds = keys.map((key) => firstNode.choose(request(key)).id);
    expect(keys.map((key) => secondNode.choose(request(key)).id)).toEqual(chosenIds);
    expect(new Set(chosenIds).size).toBe(3);
  });

  test('a pin survives weight changes and draining, but moves when its backend goes down', () => {
    const fixture = new Fixture(settings);
    const before = keys.map((key) => fixture.choose(request(key)).id);
    fixture.set('b1', { weight: 1 });
    fixture.set('b2', { state: 'draining' });
    expect(keys.map((key) => fixture.choose(request(key)).id)).toEqual(before);
    fixture.set('b3', { verdict: 'down' });
    const after = keys.map((key) => fixture.choose(request(key)).id);
    expect(after.every((id, index) => (before[index] === 'b3' ? id === 'b1' : id === before[index]))).toBe(true);
  });
});

test("cookie-learn pins the session from the backend's Set-Cookie header", () => {
  const fixture = new Fixture({ type: 'cookie-learn', name: 'SESSION' });
  const pool = fixture.table.pools.get('app')!;
  fixture.affinity.learn(pool, fixture.backend('b2'), ['other=1', 'SESSION=abc; Path=/; HttpOnly']);
  fixture.affinity.learn(pool, fixture.backend('b3'), ['SESSION=def']);
  expect(fixture.choose({ cookie: 'SESSION=abc' }).id).toBe('b2');
  expect(fixture.choose({ cookie: 'a=b; SESSION=def' }).id).toBe('b3');
  fixture.logNowMs += HOUR_MS + 1;
  const [unpinned] = [fixture.choose({ cookie: 'SESSION=abc' }).id];
  expect(unpinned).toBe(new Fixture({ type: 'cookie-learn', name: 'SESSION' }).choose({ cookie: 'SESSION=abc' }).id);
});

test('sends a displaced cookie to one backend on every node, across renewals and after the verdict', () => {
  const standIns = Array.from({ length: 20 }, (_, second) => {
    const nodes = [new Fixture({}), new Fixture({}, ['b3', 'b1', 'b2'])] as const;
    nodes[0].logNowMs += second * 1_000;
    let cookie = cookieFrom(nodes[0].choose().setCookie);
    const seen = new Set<string | null>();
    for (const node of [...nodes, ...nodes, ...nodes]) {
      node.backend('b1').runtime.suspectUntilMs = Infinity;
      node.logNowMs += HOUR_MS * 0.61;
      const { id, setCookie } = node.choose({ cookie });
      if (setCookie !== '') cookie = cookieFrom(setCookie);
      seen.add(id);
    }
    expect(cookie).toContain('LB=b1.');
    nodes[1].set('b1', { verdict: 'down' });
    return [...seen.add(nodes[1].choose({ cookie }).id)].join();
  });
  expect(new Set(standIns)).toEqual(new Set(['b2', 'b3']));
});

test.each(['cookie', 'cookie-learn', 'header', 'source-ip'] as const)(
  'moves a %s session away from a locally failed backend only without a quorum',
  (type) => {
    for (const hasQuorum of [true, false]) {
      const fixture = new Fixture({ type, name: 'user' });
      fixture.pins.hasQuorum = hasQuorum;
      let cookie = 'user=ada';
      const visit = (): string => {
        const { id, setCookie } = fixture.choose({ cookie, headers: { user: 'ada' } });
        if (setCookie !== '') cookie = cookieFrom(setCookie);
        return id!;
      };
      const home = visit();
      fixture.backend(home).runtime.locallyDown = true;
      fixture.set(home, { verdict: 'down' });
      const other = visit();
      expect(other).not.toBe(home);
      fixture.backend(home).runtime.locallyDown = false;
      fixture.set(home, { verdict: 'up' });
      expect(visit()).toBe(hasQuorum ? home : other);
    }
  },
);

test('cookie-learn keeps the pin if another backend only repeats the cookie of the request', () => {
  const fixture = new Fixture({ type: 'cookie-learn', name: 'SID' });
  const pool = fixture.table.pools.get('app')!;
  fixture.affinity.learn(pool, fixture.backend('b2'), ['SID=a']);
  fixture.affinity.learn(pool, fixture.backend('b3'), ['SID=a'], { sent: 'SID=a' });
  expect(fixture.choose({ cookie: 'SID=a' }).id).toBe('b2');
});

test('sends a session to its backend as soon as that is up again, although it has just refused a connection', () => {
  const fixture = new Fixture({});
  const { id, setCookie } = fixture.choose();
  fixture.set(id!, { verdict: 'down', lastDown: { sinceMs: fixture.logNowMs, mayBeRestarting: true } });
  fixture.backend(id!).runtime.suspectUntilMs = Infinity;
  fixture.set(id!, { verdict: 'up' });
  expect(fixture.choose({ cookie: cookieFrom(setCookie) }).id).toBe(id);
});

test('the pin table evicts the oldest pin when it is full', () => {
  const pins = new MemoryPinTable(2);
  for (const key of ['a', 'b', 'c']) pins.set({ pool: 'app', key, backendId: 'b1', ttlMs: 100 }, 0);
  expect(['a', 'b', 'c'].map((key) => pins.get('app', key, 50))).toEqual([null, 'b1', 'b1']);
  expect(pins.get('app', 'c', 100)).toBeNull();
  expect(pins.size).toBe(2);
});

test.each([true, false])('replaces the cookie of an unknown backend only with a quorum: %s', (hasQuorum) => {
  const cookie = cookieFrom(new Fixture({ type: 'cookie' }, ['added']).choose({}).setCookie);
  const outdated = new Fixture({ type: 'cookie' });
  outdated.pins.hasQuorum = hasQuorum;
  const { id, setCookie } = outdated.choose({ cookie });
  expect([id, setCookie !== '']).toEqual([expect.stringMatching(/^b\d$/), hasQuorum]);
});

test('spreads displaced cookie sessions that began in the same second', () => {
  const fixture = new Fixture({ type: 'cookie' });
  const sessions = Array.from({ length: 90 }, () => fixture.choose()).filter(({ id }) => id === 'b1');
  fixture.set('b1', { verdict: 'down' });
  const homes = sessions.map(({ setCookie }) => fixture.choose({ cookie: cookieFrom(setCookie) }).id);
  expect(new Set(homes)).toEqual(new Set(['b2', 'b3']));
});

test.each(['b1', 'b2', 'b3'])('cookie-learn finds %s on a node that lacks the pin, for that session only', (id) => {
  const node = (): Fixture => new Fixture({ type: 'cookie-learn', name: 'SID' });
  const first = node();
  const setCookie = 'SID=a; Domain=shop.test; Max-Age=900; secure';
  const line = first.affinity.learn(first.table.pools.get('app')!, first.backend(id), [setCookie], {
    affinityKey: 'key',
  });
  expect(line).toMatch(/^FLOTILLA_PIN=[^;]+; Domain=shop.test; secure; Max-Age=30; HttpOnly$/);
  const hint = cookieFrom(line);
  const second = node();
  expect(second.choose({ cookie: `SID=a; FLOTILLA_PIN=other; ${hint}` }).id).toBe(id);
  expect(second.choose({ cookie: 'SID=a' }).id).toBe(id);
  expect(node().choose({ cookie: `SID=b; ${hint}` })).toEqual(node().choose({ cookie: 'SID=b' }));
  const late = node();
  late.logNowMs += 31_000;
  expect(late.choose({ cookie: `SID=a; ${hint}` })).toEqual(node().choose({ cookie: 'SID=a' }));
});

test.each(['cookie', 'source-ip'] as const)('a %s session leaves a terminating backend once another is up', (type) => {
  const fixture = new Fixture({ type }, ['b1', 'b2']);
  fixture.set('b2', { verdict: 'down' });
  const cookie = cookieFrom(fixture.choose().setCookie);
  const terminating = fixture.backend('b1');
  terminating.spec = { ...terminating.spec, shedsSessions: true };
  fixture.set('b1', { state: 'draining' });
  expect(fixture.choose({ cookie }).id).toBe('b1');
  fixture.set('b2', { verdict: 'up' });
  const moved = fixture.choose({ cookie });
  expect(moved.id).toBe('b2');
  fixture.set('b1', { state: 'enabled' });
  expect(fixture.choose({ cookie: cookieFrom(moved.setCookie) }).id).toBe('b2');
});
