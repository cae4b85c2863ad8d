/** Declares what each authentication filter owns in a request. The filter chain enforces it, and validation reads it. */
import type { FilterConfig } from '../schema/filters/index.ts';

/** Matches a `name=value` pair of a cookie that only the `oidc` filter may read. */
export const SESSION_COOKIE = /^\s*(__Host-)?flotilla-oidc-/;

/** Authorization and Cookie carry the client's own credentials, which a backend must verify itself. */
export const isCredentialHeader = (name: string): boolean => /^(authorization|cookie)$/i.test(name);

/** Returns the headers in which a filter tells backends who the user is, or null if it does not authenticate. */
export function identityHeadersOf(config: FilterConfig): readonly string[] | null {
  switch (config.type) {
    case 'basic-auth':
      return config.userHeader === null ? [] : [config.userHeader];
    case 'forward-auth':
      return config.copyHeaders.filter((name) => !isCredentialHeader(name));
    case 'jwt':
    case 'oidc':
      return Object.keys(config.claimHeaders);
    // There is no default, so that the type checker demands a decision for each new type.
    case 'compress':
    case 'cors':
    case 'deny':
    case 'error-page':
    case 'headers':
    case 'maintenance':
    case 'mirror':
    case 'plugin':
    case 'rate-limit':
    case 'rewrite-response':
      return null;
  }
}
