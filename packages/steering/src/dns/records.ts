/** Creates resource records in wire format. Which name has which records is decided in `zones.ts`. */
import { addressBytes, type DnsCaa, type DnsEndpoint, type DnsZone } from '@flotilla/shared';
import { SOA_EXPIRE_S, SOA_REFRESH_S, SOA_RETRY_S, ZONE_TTL_S } from './limits.ts';
import { parentOf, wireMailbox, wireName } from './names.ts';
import type { DnsRecord } from './writer.ts';

export const TYPE = {
  A: 1,
  NS: 2,
  CNAME: 5,
  SOA: 6,
  HINFO: 13,
  TXT: 16,
  AAAA: 28,
  SRV: 33,
  IXFR: 251,
  AXFR: 252,
  ANY: 255,
  CAA: 257,
} as const;

/** RFC 1035 section 3.3: a character string has a length of one byte. */
const STRING_MAX_BYTES = 255;

export type AliasRecord = DnsRecord & { readonly target: string };

export function addressRecord(address: string, ttlSeconds: number): DnsRecord {
  return { type: address.includes(':') ? TYPE.AAAA : TYPE.A, ttlSeconds, data: addressBytes(address) };
}

export function nameRecord(type: number, name: string, ttlSeconds: number): DnsRecord {
  return { type, ttlSeconds, data: (writer) => writer.name(name) };
}

export function aliasRecord(host: string, ttlSeconds: number): AliasRecord {
  const target = wireName(host);
  return { ...nameRecord(TYPE.CNAME, target, ttlSeconds), target };
}

export function serviceRecord({ priority, weight, port }: DnsEndpoint, target: string, ttlSeconds: number): DnsRecord {
  const data = Buffer.alloc(6 + target.length);
  data.writeUInt16BE(priority, 0);
  data.writeUInt16BE(weight, 2);
  data.writeUInt16BE(port, 4);
  // The target must not be compressed (RFC 2782).
  data.write(target, 6, 'latin1');
  return { type: TYPE.SRV, ttlSeconds, data };
}

/** Splits a long text into several strings of one record. SPF and DKIM clients join them again. */
export function textRecord(text: string, ttlSeconds: number): DnsRecord {
  const bytes = Buffer.from(text);
  const parts: Buffer[] = [];
  // An empty text is one empty string: a record without strings is malformed.
  for (let at = 0; at === 0 || at < bytes.length; at += STRING_MAX_BYTES) {
    const part = bytes.subarray(at, at + STRING_MAX_BYTES);
    parts.push(Buffer.from([part.length]), part);
  }
  return { type: TYPE.TXT, ttlSeconds, data: Buffer.concat(parts) };
}

/** RFC 8659 section 4.1. Unlike TXT, the value has no length of its own and is never split. */
export function caaRecord({ flags, tag, value }: DnsCaa, ttlSeconds: number): DnsRecord {
  const data = Buffer.concat([Buffer.from([flags, tag.length]), Buffer.from(tag + value)]);
  return { type: TYPE.CAA, ttlSeconds, data };
}

/** `apex` is the name of the zone in wire format. */
export function soaRecord(zone: DnsZone, apex: string, serial: number): DnsRecord {
  const primary = splitAtApex(wireName(zone.nameServers[0] ?? zone.name), apex);
  const contact = splitAtApex(wireMailbox(zone.contact), apex);
  const numbers = [serial, SOA_REFRESH_S, SOA_RETRY_S, SOA_EXPIRE_S, zone.ttlSeconds];
  return {
    type: TYPE.SOA,
    ttlSeconds: ZONE_TTL_S,
    data: (writer) => {
      writer.bytes(primary.labels);
      writer.name(primary.rest);
      writer.bytes(contact.labels);
      writer.name(contact.rest);
      for (const value of numbers) writer.uint32(value);
    },
  };
}

/** Encodes the labels below the apex in advance, because every negative response has them, and they rarely repeat. */
function splitAtApex(name: string, apex: string): { readonly labels: Buffer; readonly rest: string } {
  for (let rest: string | null = name; rest !== null; rest = parentOf(rest))
    if (rest === apex) return { labels: Buffer.from(name.slice(0, -apex.length), 'latin1'), rest: apex };
  return { labels: Buffer.alloc(0), rest: name };
}
