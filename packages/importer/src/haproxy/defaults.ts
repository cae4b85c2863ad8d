/** Reports how Flotilla differs from what HAProxy does without any directive. */
import type { ImportContext } from '../translation/context.ts';
import type { Statement } from './parse.ts';

const ALWAYS = [
  'Each proxy thread balances on its own, and has a share of the `maxconn` of each listener. A global `maxconn` applies per listener.',
  'A retry goes to another server, even without `option redispatch`, and `retry.budgetRatio` limits retries. A server that refuses a connection is avoided for 2 s.',
  'Logs go to standard output instead of syslog.',
];
const CHECKS =
  'Every node checks every server. All servers of a new pool get traffic until their first check, and one that flaps is held down.';
const SERVER_NAMES = 'Routes ignore the case of a TLS server name, even without `-i`.';
const HTTP = [
  'Backends always get Via, X-Request-Id, X-Real-IP and X-Forwarded-For, -Proto and -Host. Values from a proxy in front are replaced unless it is in `trustedProxies`. Forwarded, Proxy, X-Forwarded-Port and the like are then removed.',
  'If a rewritten path begins with `//`, the backend gets one slash. Redirects drop a final `?` without a query.',
  'Conditions see the normalized host and path, and `/x/../a` can be forwarded as `/a`. A request gets 400 if a backend could read it so that it avoids a restriction, as with a cookie name in another case. CONNECT is rejected.',
  'Backends get a path instead of an absolute URL, IPv4 clients without `::ffff:`, and neither TE nor headers that Connection names.',
  'A rule for Location also rewrites Refresh, and ignores the case of scheme and host. Compression adds Vary, and a login prompt a charset.',
  'A failed connection to a server gives 502 instead of 503. Errors and redirects have other bodies and headers.',
  'A connection on which nothing arrives is closed without 400 or 408, as with `option http-ignore-probes`.',
  'A rule that sets or removes a request header also removes its spellings with `_` or `.` for `-`.',
  '`url` is always the path with the query. In HAProxy, it can be an absolute URL, as is usual with HTTP/2.',
  'Clients share backend connections, which breaks NTLM, and can use HTTP/2. Without timeouts, they have 10 s for headers and may idle for 75 s.',
];

/** `header` is that of the first frontend, which stands for all. */
export function reportDefaults(header: Statement, { draft, report }: ImportContext): void {
  const hasChecks = draft.pools.some(({ health }) => health?.protocol !== 'none');
  const hasHttp = draft.listeners.some(({ protocol }) => protocol === 'http' || protocol === 'https');
  for (const difference of [...ALWAYS, ...(hasChecks ? [CHECKS] : []), ...(hasHttp ? HTTP : [])])
    report.general(header, `In all sections: ${difference}`);
  if (draft.listeners.some(({ routes = [] }) => routes.some(({ match }) => match?.sni)))
    report.general(header, `In all sections: ${SERVER_NAMES}`);
}
