/** Names and kinds of DNS records, for the validation of zones and for the code that serves them. It contains no rules. */
import { isIpv4, isIpv6 } from './address.ts';
import type { DnsRecordConfig } from './steering-dns.ts';

/** Below it, each node has a name as a name server, unless the zone has others. */
export const NAME_SERVERS_LABEL = 'ns';
/** RFC 1035 section 2.3.4. In messages, a name is two bytes longer than its text. */
export const NAME_MAX_CHARS = 253;
export const LABEL_MAX_BYTES = 63;

/** Normalizes a name for comparison: lower case, without the final dot. */
export function absolute(name: string): string {
  return name.toLowerCase().replace(/\.$/, '');
}

/** The complete, normalized name of a record. */
export function recordName(record: string, zone: string): string {
  return record === '@' ? absolute(zone) : `${record.toLowerCase()}.${absolute(zone)}`;
}

/** The name itself and all names above it, longest first. */
export function ancestry(name: string): string[] {
  const names = [name];
  for (let dot = name.indexOf('.'); dot !== -1; dot = name.indexOf('.', dot + 1)) names.push(name.slice(dot + 1));
  return names;
}

/** The zone that answers for a name: of nested zones, the innermost. */
export function enclosingZone(name: string, zones: ReadonlySet<string>): string | undefined {
  return ancestry(name).find((one) => zones.has(one));
}

/** Whether it is a CNAME. */
export function isAlias({ values }: Pick<DnsRecordConfig, 'values'>): boolean {
  const [first] = values;
  return first !== undefined && !isIpv4(first) && !isIpv6(first);
}

/** Whether it has nothing but TXT and CAA records. */
export function isTextOnly({ nodes, addresses, pool, values, txt, caa }: DnsRecordConfig): boolean {
  return !nodes && pool === null && addresses.length + values.length === 0 && txt.length + caa.length > 0;
}

/** Whether a mail address fits into an SOA record, which stores it as a name whose first label is the local part. */
export function isEncodableContact(contact: string): boolean {
  const [local = '', domain = ''] = contact.split('@');
  const labels = [local, ...absolute(domain).split('.')];
  return labels.every((label) => utf8Bytes(label) <= LABEL_MAX_BYTES) && utf8Bytes(labels.join('.')) <= NAME_MAX_CHARS;
}

const encoder = new TextEncoder();

export function utf8Bytes(text: string): number {
  return encoder.encode(text).length;
}
