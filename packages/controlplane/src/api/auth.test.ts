/** Tokens, roles, the limit on guessing, and pages of other origins; and revisions in headers. */
import { describe, expect, it } from 'vitest';
import { testToken } from '../testing/index.ts';
import type { ApiRole } from '../ports.ts';
import { Authenticator, type Caller, type Credentials, requireRole } from './auth.ts';
import { checkPrecondition, etag, parseIfMatch } from './revision.ts';

const TOKENS = [testToken('admin', 'alpha'), testToken('viewer', 'vega', 'grafana')];

function credentials(rest: Partial<Credentials>): Credentials {
  return { authorization: undefined, address: '10.0.0.9', ...rest };
}

function authorise(authenticator: Authenticator, given: Credentials, needed: ApiRole): Caller {
  const caller = authenticator.authenticate(given);
  requireRole(caller, needed);
  return caller;
}

const codeOf = (run: () => unknown): string => {
  try {
    run();
    return 'none';
  } catch (error) {
    return (error as { code: string }).code;
  }
};

describe('authenticator', () => {
  it('knows tokens and their roles, and tells callers apart without showing the token', () => {
    const authenticator = new Authenticator(TOKENS);
    const viewer = authorise(authenticator, credentials({ authorization: 'Bearer vega' }), 'viewer');
    expect(viewer.role).toBe('viewer');
    expect(viewer.actor).toBe('viewer@grafana');
    expect(codeOf(() => authorise(authenticator, credentials({ authorization: 'Bearer vega' }), 'operator'))).toBe(
      'FORBIDDEN',
    );
    expect(authorise(authenticator, credentials({ authorization: 'bearer alpha' }), 'admin').role).toBe('admin');
    for (const authorization of [undefined, 'Bearer wrong', 'Basic alpha', 'Bearer'])
      expect(codeOf(() => authorise(authenticator, credentials({ authorization }), 'viewer'))).toBe('UNAUTHENTICATED');
  });

  it('stops listening to an address that guesses, and to that one only, for a while', () => {
    let nowMs = 0;
    const authenticator = new Authenticator(TOKENS, { nowMs: () => nowMs });
    const guess = (_: unknown, at: number) =>
      codeOf(() => authorise(authenticator, credentials({ authorization: `Bearer x${at}` }), 'viewer'));
    const codes = Array.from({ length: 21 }, guess);
    expect(codes.slice(0, 20).every((code) => code === 'UNAUTHENTICATED')).toBe(true);
    expect(codes[20]).toBe('TOO_MANY');
    expect(
      authorise(authenticator, credentials({ authorization: 'Bearer alpha', address: '10.0.0.8' }), 'admin').role,
    ).toBe('admin');
    nowMs = 61_000;
    expect(guess(null, 0)).toBe('UNAUTHENTICATED');
  });

  it('takes one wrong token again and again for a program that has an old one, not for guesses', () => {
    const authenticator = new Authenticator(TOKENS);
    const ask = (authorization: string) =>
      codeOf(() => authorise(authenticator, credentials({ authorization }), 'viewer'));
    for (let at = 0; at < 50; at += 1) expect(ask('Bearer former')).toBe('UNAUTHENTICATED');
    expect(ask('Bearer vega')).toBe('none');
  });

  it('counts an IPv6 network as one address', () => {
    const authenticator = new Authenticator(TOKENS, { nowMs: () => 0 });
    let tokens = 0;
    const guess = (address: string) =>
      codeOf(() => authorise(authenticator, credentials({ authorization: `Bearer ${++tokens}`, address }), 'viewer'));
    for (let at = 0; at < 20; at += 1) guess(`2001:db8::${at.toString(16)}`);
    expect(guess('2001:db8:0:0:ffff::1')).toBe('TOO_MANY');
    expect(guess('2001:db8:0:1::1')).toBe('UNAUTHENTICATED');
    for (let at = 0; at < 20; at += 1) guess('::ffff:10.0.0.7');
    expect(guess('10.0.0.7')).toBe('TOO_MANY');
  });

  it('takes new tokens and forgets the old ones', () => {
    const authenticator = new Authenticator(TOKENS);
    authenticator.replace([testToken('operator', 'orion')]);
    expect(codeOf(() => authorise(authenticator, credentials({ authorization: 'Bearer alpha' }), 'viewer'))).toBe(
      'UNAUTHENTICATED',
    );
    expect(authorise(authenticator, credentials({ authorization: 'Bearer orion' }), 'operator').role).toBe('operator');
  });

  it('tells what a token opened when the token goes or has another role, and only then', () => {
    const authenticator = new Authenticator(TOKENS);
    const [admin, viewer] = ['alpha', 'vega'].map(
      (token) => authenticator.authenticate(credentials({ authorization: `Bearer ${token}` })).gone,
    );
    authenticator.replace([testToken('viewer', 'alpha'), testToken('viewer', 'vega', 'grafana')]);
    expect([admin?.aborted, viewer?.aborted]).toEqual([true, false]);
    authenticator.replace([]);
    expect(viewer?.aborted).toBe(true);
    const anonymous = authenticator.authenticate(credentials({})).gone;
    authenticator.replace(TOKENS);
    expect(anonymous.aborted).toBe(true);
  });

  it.each([
    [undefined, undefined, true],
    ['127.0.0.1:7400', undefined, true],
    ['[::1]:7400', undefined, true],
    ['localhost', undefined, true],
    ['N1:7400', undefined, true],
    ['lb-1.example.:7400', undefined, true],
    ['127.0.0.1:7400', 'http://127.0.0.1:7400', true],
    ['127.0.0.1:7400', 'https://evil.example', false],
    ['evil.example:7400', 'http://evil.example:7400', false],
    ['evil.example:7400', undefined, false],
    ['intranet', undefined, false],
    ['127.0.0.1.evil.example', undefined, false],
    ['x.localhost', undefined, false],
  ])(
    'without tokens everybody is admin who asks for the node itself: host %s, origin %s',
    (host, origin, isAnswered) => {
      const authenticator = new Authenticator([], { ownNames: ['n1', 'lb-1.example'] });
      expect(authorise(authenticator, credentials({}), 'admin').role).toBe('admin');
      // Twice: what was found good once must not open the door to the next.
      authenticator.refuseForeignPages({ host: 'n1' });
      expect(codeOf(() => authenticator.refuseForeignPages({ host, origin }))).toBe(isAnswered ? 'none' : 'FORBIDDEN');
      authenticator.replace(TOKENS);
      expect(codeOf(() => authenticator.refuseForeignPages({ host, origin }))).toBe('none');
    },
  );

  it.each([
    ['none', 'document', true],
    ['same-origin', 'empty', true],
    ['cross-site', 'document', true],
    ['cross-site', 'image', false],
    // A page of another port of this machine.
    ['same-site', 'script', false],
    ['cross-site', 'iframe', false],
  ])('without tokens no page of others embeds what this node says: %s, %s', (site, destination, isAnswered) => {
    const authenticator = new Authenticator([]);
    const host = '127.0.0.1:7400';
    authenticator.refuseForeignPages({ host });
    const asked = { host, 'sec-fetch-site': site, 'sec-fetch-dest': destination };
    expect(codeOf(() => authenticator.refuseForeignPages(asked))).toBe(isAnswered ? 'none' : 'FORBIDDEN');
  });
});

describe('revisions in headers', () => {
  it('reads what it writes, weak and bare ones, lists and the star', () => {
    expect(parseIfMatch(etag(42))?.revisions).toEqual([42]);
    expect(parseIfMatch('W/"42"')?.revisions).toEqual([42]);
    expect(parseIfMatch('42')?.revisions).toEqual([42]);
    expect(parseIfMatch('"1", "2"')?.revisions).toEqual([1, 2]);
    expect(parseIfMatch('*')?.any).toBe(true);
    expect(parseIfMatch(undefined)).toBeNull();
    for (const bad of ['"x"', '', '"42', '1.5', '"1" "2"']) expect(codeOf(() => parseIfMatch(bad))).toBe('BAD_REQUEST');
  });

  it('refuses any other revision and says the current one', () => {
    expect(codeOf(() => checkPrecondition(parseIfMatch('"3"'), 4))).toBe('REVISION_MISMATCH');
    expect(() => checkPrecondition(parseIfMatch('"3"'), 4)).toThrow('the current revision is 4');
    expect(codeOf(() => checkPrecondition(parseIfMatch('"3", "4"'), 4))).toBe('none');
    expect(codeOf(() => checkPrecondition(null, 4))).toBe('none');
  });
});
