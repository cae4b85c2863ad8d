/** Recognizes keys of the ConfigMap of ingress-nginx that ListenerSettings have replaced. */
import { isDeepStrictEqual } from 'node:util';
import type { Site } from './site.ts';

const setOf = (text: unknown): Set<string> => new Set(String(text).match(/[^\s,]+/g));

/** A key counts only if the listener has an equivalent value. */
export function isMoved(key: string, data: Readonly<Record<string, unknown>>, { listener }: Site): boolean {
  const { proxyProtocol, trustedProxies = [], tls, dropUnderscoreHeaders } = listener ?? {};
  const value = data[key];
  switch (key) {
    case 'use-proxy-protocol':
      return value === 'true' && proxyProtocol?.accept === true;
    case 'use-forwarded-headers':
    case 'enable-real-ip':
      return value === 'true' && trustedProxies.length > 0;
    case 'proxy-real-ip-cidr': {
      const trusted = data['use-proxy-protocol'] === 'true' ? proxyProtocol?.trusted : trustedProxies;
      return isDeepStrictEqual(setOf(value), new Set(trusted));
    }
    case 'ssl-protocols':
      return isDeepStrictEqual(setOf(value), new Set([`TLSv${tls?.minVersion ?? '1.2'}`, 'TLSv1.3']));
    case 'enable-underscores-in-headers':
      return value === 'true' && dropUnderscoreHeaders === false;
    default:
      return false;
  }
}
