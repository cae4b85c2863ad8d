/** Extracts a session's key in the pin table: the source address, a header or an application cookie. */
import { type AffinitySpec, splitSessionTag } from '@flotilla/shared';
import { cookieKey } from '../routing/parameters.ts';
import type { PickContext } from '../routing/table.ts';

/** Returns null if the request does not belong to a session yet. */
export function sessionKey(affinity: AffinitySpec, request: PickContext): string | null {
  switch (affinity.type) {
    case 'source-ip':
      return request.clientIp;
    case 'header':
      return request.header(affinity.name.toLowerCase()) ?? null;
    case 'header-learn':
      return splitSessionTag(request.header(affinity.name.toLowerCase()) ?? '').key || null;
    case 'cookie':
    case 'cookie-learn':
      return cookieKey(request.header('cookie'), affinity.name);
  }
}
