/**
 * Tests the BGP state machine with arbitrary input. Errors must produce the NOTIFICATION that the RFCs specify,
 * and never throw.
 */
import fc from 'fast-check';
import { describe, expect, it, test } from 'vitest';
import { MESSAGE_MAX_BYTES } from './limits.ts';
import { message, readMessages } from './messages.ts';
import { type Open, openBody } from './open.ts';
import { beginSession, nextMs, receive, type SessionState, type Step, tick } from './session.ts';

const own: Omit<Open, 'fourByteAsn'> = {
  asn: 4_200_000_001,
  holdSeconds: 9,
  routerId: 1,
  families: ['ipv4', 'ipv6'],
  extendedNextHop: false,
};
const router = { asn: 65_000, holdSeconds: 3, routerId: 2, families: ['ipv4'], extendedNextHop: true } as const;
const open = message('open', openBody(router));
const keepalive = message('keepalive');
const update = message('update', Buffer.alloc(4));

const opening = beginSession({ own, asn: router.asn }, 0).state;
const confirming = receive(opening, open, 0).state;
const established = receive(confirming, keepalive, 0).state;
const phases: Readonly<Record<SessionState['phase'], SessionState>> = { opening, confirming, established };

/** Code and subcode of the NOTIFICATION that a step ends with. */
function notificationCode({ send }: Step): string {
  const last = send.at(-1);
  return last?.readUInt8(18) === 3 ? `${last.readUInt8(19)}/${last.readUInt8(20)}` : '';
}

function changed(bytes: Buffer, at: number, ...values: number[]): Buffer {
  const copy = Buffer.from(bytes);
  copy.set(values, at);
  return copy;
}

test('establishes a BGP session after OPEN and KEEPALIVE, with the shorter hold time', () => {
  expect([opening.phase, confirming.phase, established.phase]).toEqual(['opening', 'confirming', 'established']);
  expect(confirming.open).toEqual({ ...router, fourByteAsn: true });
  expect(nextMs(established)).toBe(1_000);
  expect(tick(established, 1_000)).toMatchObject({ send: [keepalive], end: '' });
  expect(notificationCode(tick(established, 3_000))).toBe('4/0');
  const again = receive(established, update, 2_999).state;
  expect(tick(again, 5_000).end).toBe('');
});

test('disables the hold timer if the neighbor sets the hold time to 0', () => {
  const noHoldTimer = receive(opening, message('open', openBody({ ...router, holdSeconds: 0 })), 0).state;
  expect(nextMs(receive(noHoldTimer, keepalive, 0).state)).toBe(Infinity);
});

describe('invalid BGP messages', () => {
  const longOpen = (parameters: readonly number[]): Buffer => {
    const body = Buffer.from([...openBody(router).subarray(0, 9), parameters.length, ...parameters]);
    return message('open', body);
  };
  const cases: readonly [what: string, phase: SessionState['phase'], bytes: Buffer, code: string][] = [
    ['a message without a marker', 'established', changed(keepalive, 3, 0), '1/1'],
    ['an HTTP request', 'opening', Buffer.from('GET / HTTP/1.1\r\n\r\n'), '1/1'],
    ['a length shorter than the header', 'established', changed(keepalive, 16, 0, 18), '1/2'],
    ['a length above the maximum', 'established', changed(update, 16, 0x10, 0x01), '1/2'],
    ['a KEEPALIVE with a body', 'established', message('keepalive', Buffer.alloc(1)), '1/2'],
    ['an unknown message type', 'established', changed(keepalive, 18, 9), '1/3'],
    ['an unsupported version', 'opening', changed(open, 19, 3), '2/1'],
    ['an unexpected AS number', 'opening', message('open', openBody({ ...router, asn: 65_001 })), '2/2'],
    ['a router ID of 0', 'opening', message('open', openBody({ ...router, routerId: 0 })), '2/3'],
    ['an unknown parameter', 'opening', longOpen([1, 0]), '2/4'],
    ['a hold time of 2 s', 'opening', message('open', openBody({ ...router, holdSeconds: 2 })), '2/6'],
    ['a capability that is longer than its parameter', 'opening', longOpen([2, 2, 65, 4]), '2/0'],
    ['parameters that are longer than the message', 'opening', changed(open, 28, 200), '2/0'],
    ['a KEEPALIVE before the OPEN', 'opening', keepalive, '5/1'],
    ['an UPDATE before the KEEPALIVE', 'confirming', update, '5/2'],
    ['a second OPEN', 'established', open, '5/3'],
  ];
  it.each(cases)('rejects %s with a NOTIFICATION', (_, phase, bytes, code) => {
    const step = receive(phases[phase], bytes, 0);
    expect(notificationCode(step)).toBe(code);
    expect(step.end).toMatch(/^this node ended the session: /);
  });
});

test("reports the neighbor's shutdown reason without control characters", () => {
  const text = Buffer.from('back at 6\u001b[2J\n');
  const body = Buffer.from([6, 2, text.length, ...text]);
  const { send, end } = receive(established, message('notification', body), 0);
  expect(send).toEqual([]);
  expect(end).toBe('the neighbor ended the session: session closed: administrative shutdown ("back at 6 [2J")');
});

test('parses an OPEN with more than 255 bytes of parameters (RFC 9072)', () => {
  const unknown = [70, 200, ...Array.from({ length: 200 }, () => 7)];
  const fourByteAsn = [65, 4, 0, 0, 0xfd, 0xe8];
  const capabilities = [...unknown, ...unknown, ...fourByteAsn];
  const sized = (length: number): number[] => [length >>> 8, length & 0xff];
  const parameters = [2, ...sized(capabilities.length), ...capabilities];
  const fixed = openBody({ ...router, asn: 1 }).subarray(0, 9);
  const body = Buffer.from([...fixed, 255, 255, ...sized(parameters.length), ...parameters]);
  const { phase, open: read } = receive(opening, message('open', body), 0).state;
  expect([phase, read?.asn, read?.families]).toEqual(['confirming', 65_000, ['ipv4']]);
});

const anyMessage = fc.oneof(
  fc.constantFrom(open, keepalive, update, message('refresh', Buffer.from([0, 1, 0, 1]))),
  fc.uint8Array({ minLength: 4, maxLength: MESSAGE_MAX_BYTES - 19 }).map((body) => message('update', body)),
  fc.uint8Array({ maxLength: 80 }).map((body) => message('open', body)),
  fc.uint8Array({ maxLength: 40 }).map((body) => message('notification', body)),
  fc.uint8Array({ maxLength: 60 }),
);
const anyPhase = fc.constantFrom(...Object.values(phases));

test('never throws on arbitrary bytes, and gives the same result however they are split', () => {
  fc.assert(
    fc.property(anyPhase, fc.array(anyMessage, { maxLength: 12 }), fc.array(fc.nat(5_000)), (start, parts, cuts) => {
      const bytes = Buffer.concat(parts);
      const whole = receive(start, bytes, 0);
      expect(whole.state.rest.length).toBeLessThan(MESSAGE_MAX_BYTES);
      for (const sent of whole.send) expect(readMessages(sent)).toMatchObject({ messages: [{}], error: null });
      const isRefused = whole.end.startsWith('this node');
      expect(notificationCode(whole)).toMatch(isRefused ? /^(1\/[123]|2\/[012346]|5\/[123])$/ : /^$/);

      let state = start;
      let end = '';
      const offsets = [...cuts.filter((cut) => cut < bytes.length).sort((a, b) => a - b), bytes.length];
      let from = 0;
      for (const to of offsets) {
        if (end !== '') break;
        ({ state, end } = receive(state, bytes.subarray(from, to), 0));
        from = to;
      }
      expect(end).toBe(whole.end);
      expect(state.phase).toBe(whole.state.phase);
    }),
    { numRuns: 1_000 },
  );
});
