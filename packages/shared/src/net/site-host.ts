/** Normalizes the name of a site. */
import { canonicalIp, isHostName } from './address.ts';
import { formatHost } from './host-port.ts';

/**
 * Returns the name as routes match it: in lower case and Punycode, without a final dot. IPv6 has brackets. The result is
 * null if the text is not a host name, a wildcard or an IP address.
 */
export function canonicalHost(text: string): string | null {
  const ip = canonicalIp(text.replace(/^\[(.*)\]$/, '$1'));
  if (ip !== null) return formatHost(ip);
  if (/[:/@?#\\\s]/.test(text)) return null;
  const wildcard = text.startsWith('*.') ? '*.' : '';
  const name = URL.parse(`http://${text.slice(wildcard.length)}`)?.hostname.replace(/\.$/, '') ?? '';
  return isHostName(name) ? wildcard + name : null;
}
