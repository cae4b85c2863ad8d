/** Compares the conditions of routes, to find which one gets the requests of another in its absence. */
import { type Config, isSame } from '@flotilla/shared';

type Route = Config['listeners'][number]['routes'][number];

/** Whether the first route is known to match every request that the second matches. */
export function covers({ match: outer }: Route, { match: inner }: Route): boolean {
  if (!coversName(outer.host, inner.host) || !coversName(outer.sni, inner.sni)) return false;
  const { host: _host, sni: _sni, pathPrefix, ...others } = outer;
  const prefix = (pathPrefix ?? '').replace(/\/?$/, '/');
  return (
    `${inner.path ?? inner.pathPrefix ?? ''}/`.startsWith(prefix) &&
    Object.entries(others).every(([field, value]) =>
      [null, [], {}, inner[field as keyof typeof others]].some((allowed) => isSame(value, allowed)),
    )
  );
}

const coversName = (outer: string | null, inner: string | null): boolean =>
  outer === null || outer === inner || (outer.startsWith('*') && inner?.endsWith(outer.slice(1)) === true);
