/** Recognizes the request headers whose received values Flotilla's conditions see only if they come from `trustedProxies`. */

const FORWARDING_HEADER = /^(?:x-forwarded-(?:for|proto|host|port|server|prefix|ssl|by)|forwarded|x-real-ip)$/i;

/** Whether a condition on this header could have another result than in the original, which saw every client's value. */
export function isHiddenHeader(name: string, trustedProxies: readonly string[]): boolean {
  return /^x-forwarded-client-cert$/i.test(name) || (trustedProxies.length === 0 && FORWARDING_HEADER.test(name));
}
