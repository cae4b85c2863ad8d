/** Checks DNS responses against the RFCs, decoding them with an independent implementation. */
import type { DnsEndpoint, DnsView } from '@flotilla/shared';
import { AUTHORITATIVE_ANSWER, decode, encode, type Packet, type Question, TRUNCATED_RESPONSE } from 'dns-packet';
import { describe, expect, it } from 'vitest';
import { answerQuery, resultOf } from './answer.ts';
import { UDP_MAX_BYTES } from './limits.ts';
import { Zones } from './zones.ts';

const ZONE = 'lb.example.com';
const endpoint = (id: string, host: string, more: Partial<DnsEndpoint> = {}): DnsEndpoint => ({
  id,
  hosts: host.split(' '),
  port: 0,
  priority: 0,
  weight: 1,
  available: true,
  ...more,
});

const SETS: DnsView['sets'] = {
  nodes: [
    endpoint('n1', '192.0.2.1 2001:db8::1'),
    endpoint('n2', '192.0.2.2'),
    endpoint('n3', '192.0.2.3', { available: false }),
  ],
  server: [endpoint('n1', '192.0.2.1')],
  api: [
    endpoint('a', '192.0.2.10', { weight: 90, port: 8080 }),
    endpoint('b', '192.0.2.11', { weight: 10, port: 8080 }),
    endpoint('spare', 'spare.example.net', { priority: 1, port: 443 }),
  ],
  fallback: [
    endpoint('a', '192.0.2.10', { available: false }),
    endpoint('spare', 'spare.example.net', { priority: 1 }),
  ],
  families: [endpoint('main', '192.0.2.10'), endpoint('backup', '2001:db8::10', { priority: 1 })],
  failedOver: [
    endpoint('main', '192.0.2.10', { available: false }),
    endpoint('backup', '2001:db8::10', { priority: 1 }),
  ],
  dangling: [endpoint('alias', `missing.${ZONE}`)],
  alias: [endpoint('alias', `www.${ZONE}`)],
  loop: [endpoint('alias', `loop.${ZONE}`)],
  many: Array.from({ length: 100 }, (_, at) => endpoint(`b${at}`, `192.0.2.${at}`, { port: 80 })),
};

const LONG_TEXT = `${'k'.repeat(254)}ü${'k'.repeat(254)}`;
const CAA = [{ flags: 128, tag: 'issue', value: `ca.example; id=${'1'.repeat(300)}` }];

const name = (first: string, set: string, more = {}) => ({
  name: first === '@' ? ZONE : `${first}.${ZONE}`,
  set,
  maxAnswers: 4,
  service: null,
  port: null,
  ...more,
});

const zones = new Zones({
  serial: 4_294_967_295,
  sets: SETS,
  zones: [
    {
      name: ZONE,
      ttlSeconds: 10,
      nameServers: [`n1.ns.${ZONE}`],
      contact: 'jane.doe@example.com',
      names: [
        name('@', 'fallback'),
        name('n1.ns', 'server'),
        name('www', 'nodes', { service: '_https._tcp', port: 443 }),
        name('api', 'api', { service: '_http._tcp' }),
        name('fallback', 'fallback'),
        name('shop', 'alias'),
        name('loop', 'loop'),
        name('dangling', 'dangling'),
        name('families', 'families'),
        name('failed-over', 'failedOver'),
        name('text', 'none', { txt: [LONG_TEXT, '', 'a "b" \\c'] }),
        name('policy', 'fallback', { caa: CAA }),
        name('a.api', 'none', { txt: ['about a'] }),
        name('*.apps', 'nodes'),
        name('many', 'many', { service: '_http._tcp' }),
      ],
    },
    { name: `inner.deep.${ZONE}`, ttlSeconds: 10, nameServers: [], contact: 'a@example.com', names: [] },
  ],
});

const random = () => 0.5;

function send(message: Buffer, more: Partial<Parameters<typeof answerQuery>[1]> = {}): Buffer | null {
  const answer = answerQuery(message, { zones, overTcp: false, node: 'n1', random, ...more });
  return answer && Buffer.from(answer);
}

function encodeQuery(first: string, type: string, more: Partial<Packet> = {}): Buffer {
  const full = first === '@' ? ZONE : first.endsWith('.') ? first.slice(0, -1) : `${first}.${ZONE}`;
  return encode({ type: 'query', id: 7, questions: [{ name: full, type } as Question], ...more });
}

/** Sends a query and decodes the response. `rcode` is numeric and includes the extended bits from EDNS. */
function query(first: string, type: string, more: Partial<Packet> = {}, options = {}) {
  const bytes = send(encodeQuery(first, type, more), options);
  if (bytes === null) throw new Error('no answer');
  const packet = decode(bytes);
  const opt = packet.additionals?.find((record) => record.type === 'OPT');
  return {
    ...packet,
    bytes,
    opt,
    rcode: ((bytes[3] ?? 0) & 0x0f) | ((opt?.type === 'OPT' ? opt.extendedRcode : 0) << 4),
    isAuthoritative: ((packet.flags ?? 0) & AUTHORITATIVE_ANSWER) !== 0,
    isTruncated: ((packet.flags ?? 0) & TRUNCATED_RESPONSE) !== 0,
    data: (packet.answers ?? []).map((record) => ('data' in record ? record.data : null)),
  };
}

const EDNS = { type: 'OPT', name: '.', udpPayloadSize: 4_096, flags: 0, options: [] } as unknown as NonNullable<
  Packet['additionals']
>[0];

describe('answers', () => {
  it('answers authoritatively with the addresses of available nodes and a low TTL', () => {
    const { data, isAuthoritative, answers, rcode, id } = query('www', 'A');
    expect(new Set(data)).toEqual(new Set(['192.0.2.1', '192.0.2.2']));
    expect({ id, rcode, isAuthoritative, ttl: answers?.map((record) => 'ttl' in record && record.ttl) }).toEqual({
      id: 7,
      rcode: 0,
      isAuthoritative: true,
      ttl: [10, 10],
    });
    expect(query('www', 'AAAA').data).toEqual(['2001:db8::1']);
  });

  it('matches names case-insensitively and preserves the case of the question (RFC 4343)', () => {
    const { questions, answers } = query('wWw.Lb.eXample.cOM.', 'A');
    expect(questions?.[0]?.name).toBe('wWw.Lb.eXample.cOM');
    expect(answers?.[0]?.name).toBe('wWw.Lb.eXample.cOM');
  });

  it('returns NXDOMAIN for a missing name and NODATA for a missing type, both with the SOA (RFC 2308)', () => {
    const missing = query('missing', 'A');
    const empty = query('www', 'TXT');
    expect([missing.rcode, empty.rcode]).toEqual([3, 0]);
    for (const { authorities, answers } of [missing, empty]) {
      expect(answers).toEqual([]);
      expect(authorities).toMatchObject([{ type: 'SOA', name: ZONE, ttl: 10, data: { minimum: 10 } }]);
    }
  });

  it('returns NODATA for empty non-terminals (RFC 8020)', () => {
    expect([query('ns', 'A').rcode, query('apps', 'A').rcode, query('_tcp.www', 'SRV').rcode]).toEqual([0, 0, 0]);
  });

  it('returns SOA and NS records, with the addresses of the name servers', () => {
    const [soa] = query('@', 'SOA').data;
    expect(soa).toMatchObject({ mname: `n1.ns.${ZONE}`, rname: 'jane\\.doe.example.com', serial: 4_294_967_295 });
    const { data, additionals } = query('@', 'NS');
    expect(data).toEqual([`n1.ns.${ZONE}`]);
    expect(additionals).toMatchObject([{ type: 'A', name: `n1.ns.${ZONE}`, data: '192.0.2.1' }]);
  });

  it('follows CNAME records within its zones, and stops at loops', () => {
    const { answers, rcode } = query('shop', 'A');
    expect(answers?.map(({ type }) => type)).toEqual(['CNAME', 'A', 'A']);
    expect(answers?.[1]?.name).toBe(`www.${ZONE}`);
    expect(rcode).toBe(0);
    expect(query('shop', 'CNAME').data).toEqual([`www.${ZONE}`]);
    expect(query('loop', 'A').data).toEqual([`loop.${ZONE}`]);
  });

  it('returns a CNAME if only host names are available, except at the zone apex', () => {
    expect(query('fallback', 'A').data).toEqual(['spare.example.net']);
    expect(query('@', 'A').data).toEqual(['192.0.2.10']);
  });

  it('selects DNS endpoints by priority before filtering by address family', () => {
    expect(query('families', 'A').data).toEqual(['192.0.2.10']);
    expect(query('families', 'AAAA')).toMatchObject({ rcode: 0, data: [] });
    expect(query('failed-over', 'A')).toMatchObject({ rcode: 0, data: [] });
    expect(query('failed-over', 'AAAA').data).toEqual(['2001:db8::10']);
  });

  it('splits a long text into strings of 255 bytes within one TXT record', () => {
    const texts = query('text', 'TXT', { additionals: [EDNS] }).data as Buffer[][];
    const lengths = new Map(texts.map((parts) => [Buffer.concat(parts).toString(), parts.map(({ length }) => length)]));
    expect(Object.fromEntries(lengths)).toEqual({ [LONG_TEXT]: [255, 255], '': [0], 'a "b" \\c': [8] });
    expect(query('text', 'TXT').isTruncated).toBe(true);
    expect(query('text', 'A')).toMatchObject({ rcode: 0, data: [] });
  });

  it('returns CAA records, and no CNAME for a name that has them', () => {
    expect(query('policy', 'CAA').data).toMatchObject(CAA);
    expect(query('policy', 'A').data).toEqual(['192.0.2.10']);
  });

  it('answers ANY at a CNAME with the CNAME alone', () => {
    expect(query('shop', 'ANY').answers).toMatchObject([{ type: 'CNAME', data: `www.${ZONE}` }]);
  });

  it('returns NODATA for names between nested zones', () => {
    expect(query('deep', 'A')).toMatchObject({ rcode: 0, authorities: [{ name: ZONE }] });
  });

  it('returns SERVFAIL instead of NXDOMAIN while stale, and still answers for known names', () => {
    const stale = (first: string, type = 'A') => query(first, type, { additionals: [EDNS] }, { isStale: true });
    const notReady = { code: 15, data: Buffer.from([0, 14]) };
    expect(stale('missing')).toMatchObject({
      rcode: 2,
      isAuthoritative: false,
      authorities: [],
      opt: { options: [notReady] },
    });
    expect(resultOf(stale('missing').bytes)).toBe('servfail');
    expect(query('dangling', 'A').rcode).toBe(3);
    expect(stale('dangling')).toMatchObject({ rcode: 0, data: [`missing.${ZONE}`], authorities: [] });
    expect(stale('families')).toMatchObject({ isAuthoritative: true, data: ['192.0.2.10'] });
    expect(stale('families', 'AAAA')).toMatchObject({ rcode: 0, data: [] });
  });

  it('matches a wildcard against missing names at any depth (RFC 4592)', () => {
    expect(query('shop.apps', 'A').data.length).toBe(2);
    const deep = query('a.b.apps', 'A');
    expect(deep.answers?.[0]?.name).toBe(`a.b.apps.${ZONE}`);
  });

  it('returns SRV records and resolves the names of their targets', () => {
    const { data, additionals } = query('_http._tcp.api', 'SRV');
    expect(data).toEqual(
      expect.arrayContaining([
        { priority: 0, weight: 90, port: 8080, target: `a.api.${ZONE}` },
        { priority: 0, weight: 10, port: 8080, target: `b.api.${ZONE}` },
        { priority: 1, weight: 1, port: 443, target: 'spare.example.net' },
      ]),
    );
    expect(additionals?.length).toBe(2);
    expect(query('a.api', 'A').data).toEqual(['192.0.2.10']);
    // The name of an SRV target resolves even while the target is unavailable.
    expect(query('n3.www', 'A').data).toEqual(['192.0.2.3']);
  });

  it('returns a minimal HINFO response to ANY queries (RFC 8482)', () => {
    expect(query('www', 'ANY').answers).toMatchObject([{ type: 'HINFO', data: { cpu: 'RFC8482', os: '' } }]);
    expect(query('missing', 'ANY').rcode).toBe(3);
  });
});

describe('rejected queries', () => {
  it('refuses queries for other zones, other classes and zone transfers', () => {
    expect(query('www.example.org.', 'A')).toMatchObject({ rcode: 5, isAuthoritative: false, answers: [] });
    expect(query('@', 'AXFR').rcode).toBe(5);
    const chaos = encodeQuery('www', 'TXT');
    chaos.writeUInt16BE(3, chaos.length - 2);
    expect((send(chaos)?.[3] ?? 0) & 0x0f).toBe(5);
  });

  it('returns NOTIMP for unsupported opcodes and FORMERR for malformed queries', () => {
    const code = (message: Buffer): number => (send(message)?.[3] ?? 0) & 0x0f;
    const update = encodeQuery('www', 'A');
    update[2] = 5 << 3;
    expect(code(update)).toBe(4);
    const questions = [1, 2].map((at) => ({ name: `a${at}.${ZONE}`, type: 'A' }) as Question);
    expect(code(encode({ type: 'query', id: 1, questions }))).toBe(1);
    expect(code(encode({ type: 'query', id: 1, questions: [] }))).toBe(1);
    expect(code(encodeQuery('www', 'A').subarray(0, 20))).toBe(1);
  });

  it('ignores DNS responses and messages shorter than a header', () => {
    const message = encodeQuery('www', 'A');
    message[2] = 0x80;
    expect(send(message)).toBeNull();
    expect(send(Buffer.alloc(11))).toBeNull();
  });

  it.each([0x2e, 0xff])('echoes a label that contains the byte %i unchanged', (byte) => {
    const message = encodeQuery('www', 'A');
    message[14] = byte;
    expect(send(message)?.subarray(12, message.length)).toEqual(message.subarray(12));
  });

  it('responds to a query with any one byte corrupted, unless it looks like a response', () => {
    const message = encodeQuery('www', 'A', { additionals: [EDNS] });
    for (let at = 0; at < message.length; at++)
      for (const value of [0, 1, 63, 64, 0xc0, 0xff]) {
        const bytes = Buffer.from(message);
        bytes[at] = value;
        const answer = send(bytes);
        // Only a message with the QR bit set gets no response.
        const isResponse = (bytes.readUInt8(2) & 0x80) !== 0;
        expect(answer?.readUInt16BE(0)).toBe(isResponse ? undefined : bytes.readUInt16BE(0));
      }
  });
});

describe('response size', () => {
  it('truncates an oversized response over UDP, and returns it in full over TCP', () => {
    const plain = query('_http._tcp.many', 'SRV');
    expect(plain).toMatchObject({ isTruncated: true, answers: [], rcode: 0 });
    const whole = query('_http._tcp.many', 'SRV', {}, { overTcp: true });
    expect(whole.isTruncated).toBe(false);
    expect(whole.answers?.length).toBe(100);
  });

  it.each([0, 512, 900, 1_232, 65_535])(
    'keeps responses within an advertised UDP payload size of %i',
    (udpPayloadSize) => {
      const opt = { ...EDNS, udpPayloadSize } as typeof EDNS;
      const { bytes, opt: own } = query('_https._tcp.www', 'SRV', { additionals: [opt] });
      expect(bytes.length).toBeLessThanOrEqual(Math.min(Math.max(udpPayloadSize, 512), UDP_MAX_BYTES));
      expect(own).toMatchObject({ udpPayloadSize: UDP_MAX_BYTES });
      // The response above fits every limit; this one fits none.
      const large = query('_http._tcp.many', 'SRV', { additionals: [opt] });
      expect(large.isTruncated).toBe(true);
      expect(large.bytes.length).toBeLessThanOrEqual(Math.min(Math.max(udpPayloadSize, 512), UDP_MAX_BYTES));
    },
  );

  it('compresses repeated names in a response', () => {
    const { bytes } = query('missing', 'A');
    expect(bytes.toString('latin1').split('example').length).toBe(2);
  });

  it('sends a rate-limited client a truncated response no larger than its query', () => {
    const nsid = { ...EDNS, options: [{ code: 'NSID', data: Buffer.alloc(0) }] } as unknown as typeof EDNS;
    const message = encodeQuery('www', 'A', { additionals: [nsid] });
    const answer = send(message, { isLimited: true });
    expect(answer?.length).toBeLessThanOrEqual(message.length);
    expect(decode(answer ?? message)).toMatchObject({ answers: [] });
    expect((answer?.[2] ?? 0) & 0x02).toBe(2);
  });
});

describe('EDNS (RFC 6891)', () => {
  it('omits the OPT record if the query has none', () => {
    expect(query('www', 'A').opt).toBeUndefined();
  });

  it('returns BADVERS for EDNS versions above 0', () => {
    expect(query('www', 'A', { additionals: [{ ...EDNS, ednsVersion: 1 } as typeof EDNS] })).toMatchObject({
      rcode: 16,
      answers: [],
    });
  });

  it('returns FORMERR for a query with two OPT records', () => {
    expect(query('www', 'A', { additionals: [EDNS, EDNS] }).rcode).toBe(1);
  });

  const www = { name: `www.${ZONE}`, type: 'A' } as Question;
  it.each<[string, number, Partial<Packet>]>([
    ['an unknown opcode', 4, { flags: 15 << 11 }],
    ['an update', 4, { flags: 5 << 11, authorities: [{ type: 'A', name: ZONE, data: '192.0.2.1' }] }],
    ['no question', 1, { questions: [] }],
    ['two questions', 1, { questions: [www, www] }],
    ['two OPT records', 1, { additionals: [EDNS, EDNS] }],
  ])('keeps the OPT record in the response to %s', (_, rcode, more) => {
    expect(query('www', 'A', { additionals: [EDNS], ...more })).toMatchObject({
      rcode,
      additionals: [{ type: 'OPT' }],
    });
  });

  it('keeps the OPT record in the response to a malformed option', () => {
    const message = Buffer.concat([encodeQuery('www', 'A', { additionals: [EDNS] }), Buffer.from([0])]);
    message.writeUInt16BE(1, message.length - 3);
    expect(decode(send(message)!)).toMatchObject({ rcode: 'FORMERR', additionals: [{ type: 'OPT' }] });
  });

  it('returns the node name in the NSID option', () => {
    const options = [{ code: 'NSID', data: Buffer.alloc(0) }];
    const { opt } = query('www', 'A', { additionals: [{ ...EDNS, options } as unknown as typeof EDNS] });
    expect(opt).toMatchObject({ options: [{ code: 3, data: Buffer.from('n1') }] });
  });
});

it('classifies each DNS response by result for the metrics', () => {
  const resultFor = (first: string, more: Partial<Packet> = {}, isLimited = false): string => {
    const message = encode({ type: 'query', id: 1, questions: [{ name: first, type: 'A' }], ...more });
    return resultOf(answerQuery(message, { zones, overTcp: false, isLimited, node: 'n1', random: Math.random })!);
  };
  const www = `www.${ZONE}`;
  const opt = { type: 'OPT', name: '.', udpPayloadSize: 1_232, ednsVersion: 1 };
  expect([www, `none.${ZONE}`, 'example.org'].map((host) => resultFor(host))).toEqual([
    'noerror',
    'nxdomain',
    'refused',
  ]);
  expect(resultFor(www, { questions: [] })).toBe('formerr');
  expect(resultFor(www, { additionals: [opt] as never })).toBe('badvers');
  expect(resultFor(www, {}, true)).toBe('truncated');
});
