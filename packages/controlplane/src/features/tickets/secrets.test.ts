/** Tests the rotation of ticket secrets on a replicated state, with the time as a parameter. */
import { TICKET_ROTATION_MS as PERIOD_MS } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { Keyring } from '../../secrets/keyring.ts';
import { TestLog } from '../../testing/index.ts';
import { NodeTicketSecrets, rotationDraft } from './secrets.ts';

const START_MS = 100 * PERIOD_MS;
const keyringOf = (...keys: string[]) =>
  new Keyring({ keys: keys.map((key) => key.repeat(64)), clusterSecret: '', clusterName: 'test' });
const KEYRING = keyringOf('1');

function start() {
  const log = new TestLog();
  log.join('n1');
  /** Runs the leader's task, and returns whether it has proposed a command. */
  const lead = (nowMs: number, keyring = KEYRING, required = false): boolean => {
    const draft = rotationDraft(log.state, { keyring, required }, nowMs);
    if (draft === null) return false;
    expect(log.run(draft)).toMatchObject({ ok: true, changed: true });
    return true;
  };
  const errors: string[] = [];
  const node = (keyring = KEYRING) => {
    const secrets = new NodeTicketSecrets(keyring, (reason) => errors.push(reason));
    return (nowMs: number) => secrets.read(log.state, nowMs).map(({ secret }) => secret);
  };
  return { log, lead, node, errors };
}

test('rotates the secret once per period, and keeps only the previous one', () => {
  const { log, lead, node } = start();
  const read = node();
  const seen: string[] = [];
  for (let nowMs = START_MS; seen.length < 4; nowMs += PERIOD_MS) {
    expect([lead(nowMs), lead(nowMs), lead(nowMs + PERIOD_MS - 1)]).toEqual([true, false, false]);
    seen.unshift(read(nowMs)[0]!);
    expect([read(nowMs), node()(nowMs)]).toEqual([seen.slice(0, 2), seen.slice(0, 2)]);
  }
  expect([new Set(seen).size, log.state.ticketSecrets.size]).toEqual([4, 2]);
});

test('keeps the previous secret if a rotation is applied twice', () => {
  const { log, lead, node } = start();
  lead(START_MS);
  const draft = rotationDraft(log.state, { keyring: KEYRING, required: false }, START_MS + PERIOD_MS)!;
  expect([log.run(draft), log.run(draft)]).toMatchObject([{ changed: true }, { changed: false }]);
  expect(new Set(node()(START_MS + PERIOD_MS)).size).toBe(2);
});

test('without a leader, each node replaces the expired secret with its own, and rotates that', () => {
  const { lead, node } = start();
  lead(START_MS);
  const read = node();
  const [shared] = read(START_MS);
  expect(read(START_MS + 2 * PERIOD_MS - 1)).toEqual([shared]);
  const [first, second, third] = [2, 3, 4].map((periods) => read(START_MS + periods * PERIOD_MS));
  expect([first?.length, second?.slice(1), third?.slice(1)]).toEqual([1, first, second?.slice(0, 1)]);
  expect(new Set([shared, first![0], second![0], third![0], ...node()(START_MS + 2 * PERIOD_MS)]).size).toBe(5);
});

test.each([
  ['has expired', KEYRING, KEYRING, 2 * PERIOD_MS],
  ['was created by a clock that was far ahead', KEYRING, KEYRING, -2 * PERIOD_MS],
  ['is not encrypted', keyringOf(), KEYRING, 1],
  ['is encrypted with an older key', KEYRING, keyringOf('2', '1'), 1],
  ['cannot be decrypted', KEYRING, keyringOf('2'), 1],
])('deletes a secret that %s', (_case, before, after, laterMs) => {
  const { log, lead, node } = start();
  lead(START_MS, before);
  const [old] = node(before)(START_MS);
  expect([lead(START_MS + laterMs, after), lead(START_MS + laterMs, after)]).toEqual([true, false]);
  expect(log.state.ticketSecrets.size).toBe(1);
  expect(node(after)(START_MS + laterMs)).not.toContain(old);
});

test('a node that cannot decrypt the secret uses its own, and reports that once', () => {
  const { lead, node, errors } = start();
  lead(START_MS);
  const read = node(keyringOf('2'));
  expect(read(START_MS)).toEqual(read(START_MS + 1));
  expect(read(START_MS)).not.toEqual(node()(START_MS));
  expect(errors).toEqual([expect.stringContaining('is encrypted with key')]);
});

test('a leader without the encryption key never makes other nodes use a secret in plain text', () => {
  const { log, lead, node } = start();
  lead(START_MS);
  const expiredMs = START_MS + 2 * PERIOD_MS;
  expect([lead(expiredMs - 1, keyringOf()), lead(expiredMs, keyringOf())]).toEqual([false, true]);
  const plain = log.state.ticketSecrets.get('current')?.sealed;
  expect(node(keyringOf())(expiredMs)).toEqual([plain]);
  expect(node()(expiredMs)).not.toContain(plain);
});

test('stores no secret if it must be encrypted and there is no key', () => {
  const { lead, node } = start();
  expect(lead(START_MS, keyringOf(), true)).toBe(false);
  expect(node()(START_MS)).not.toEqual(node()(START_MS));
});
