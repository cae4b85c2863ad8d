/** Reads the addresses of X-Forwarded-For, and builds the Forwarded header (RFC 7239). */
import { isIP } from 'node:net';
import { trimBlanks } from '../../message/field-lists.ts';
import { type Field, fieldOf } from '../../message/field.ts';
import type { RequestHead } from '../../message/head.ts';
import { withoutPort } from '../../message/host.ts';
import { canonicalAddress } from '../../routing/address.ts';
import type { Exchange } from '../exchange.ts';

const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
const QUOTED_STRING = /"(?:[^"\\]|\\.)*"/g;

/** Returns the entries of X-Forwarded-For. */
export function forwardedFor(head: RequestHead): string[] {
  const entries = head.field('x-forwarded-for')?.split(',') ?? [];
  return entries.map(trimBlanks).filter((entry) => entry !== '');
}

/** Returns null if the entry is not an IP address. Some proxies add a port, as in `[2001:db8::1]:4711`. */
export function addressOf(entry: string): string | null {
  const host = withoutPort(entry);
  const address = host.startsWith('[') && host.endsWith(']') ? host.slice(1, -1) : host;
  return isIP(address) === 0 ? null : canonicalAddress(address);
}

export function forwardedField({ head, client, trusted }: Exchange): Field {
  const own = element(addressOf(client.remoteAddress), client.scheme, head.host);
  return fieldOf('Forwarded', [...(trusted ? earlierElements(head) : []), own].join(', '));
}

/** X-Forwarded-For takes precedence, because many proxies write it but pass on a Forwarded that their client forged. */
function earlierElements(head: RequestHead): string[] {
  const [first, ...others] = forwardedFor(head).map(addressOf);
  if (first === undefined) {
    const given = head.field('forwarded') ?? '';
    // A received Forwarded header with an unclosed quote is dropped, because it would absorb the appended entry.
    return given === '' || given.replace(QUOTED_STRING, '').includes('"') ? [] : [given];
  }
  const original = (name: string): string => trimBlanks(head.field(name)?.split(',')[0] ?? '');
  return [
    element(first, original('x-forwarded-proto'), original('x-forwarded-host')),
    ...others.map((address) => element(address)),
  ];
}

function element(address: string | null, proto = '', host = ''): string {
  const node = address?.includes(':') === true ? `[${address}]` : (address ?? 'unknown');
  return Object.entries({ for: node, proto, host })
    .filter(([, value]) => value !== '')
    .map(([name, value]) => `${name}=${TOKEN.test(value) ? value : `"${value.replace(/["\\]/g, '\\$&')}"`}`)
    .join(';');
}
