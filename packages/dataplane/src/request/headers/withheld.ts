/**
 * The client's headers that rules can read, but that no server gets unless a route or filter sets them.
 *
 * Servers take names with underscores for other headers or for CGI variables: Gunicorn removes the prefix in
 * `SCRIPT_NAME` from the path, after the proxy has checked it. And a backend that gets its user from a login filter cannot
 * tell which route a request has taken.
 */
import { dropsUnderscoreHeaders } from '@flotilla/shared';
import { foldName } from '../../message/field-names.ts';
import { FIELD } from '../../message/known-fields.ts';
import { fieldMask } from '../../message/select-fields.ts';
import type { Pool, RouteTable } from '../../routing/table.ts';
import type { Exchange } from '../exchange.ts';
import { routeEdits } from './route-edits.ts';

const UNDERSCORED = fieldMask(FIELD.underscored);

export const withheldMask = ({ listener }: Exchange): number =>
  dropsUnderscoreHeaders(listener.spec) ? UNDERSCORED : 0;

/** Adds the identity headers to `names`. During a deployment, `pool` may be one that the route does not name. */
export function withIdentityNames(
  names: readonly string[],
  route: RouteTable | null,
  pool: Pool | null,
): readonly string[] {
  const ofRoute = route?.identityHeaders() ?? [];
  const ofPool = pool?.spec.identityHeaders;
  return ofRoute.length === 0 && ofPool === undefined ? names : [...names, ...ofRoute, ...(ofPool ?? [])];
}

/** Counts and reports the headers that a request loses for their underscores, except those that were set or removed. */
export function noteUnderscoreHeaders(exchange: Exchange): void {
  const { head, route, view, client, engine, listener } = exchange;
  if (route === null || (head.possibleIds & withheldMask(exchange)) === 0) return;
  const edited = [...routeEdits(route.spec).request.drop, ...(view?.headers.dropped ?? [])];
  for (const { id, name } of head.fields) {
    if (id !== FIELD.underscored || edited.includes(foldName(name))) continue;
    client.stats.underscoreHeadersCount++;
    const reported = engine.underscoreHeaders.add(name);
    if (reported !== null) engine.context.reportUnderscoreHeader(listener.spec.name, reported);
  }
}
