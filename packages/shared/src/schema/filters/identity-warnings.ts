/** Warns about a route whose conditions test an identity header, which is set only after the route is selected. */
import { isIdentityHeader } from './identity.ts';
import type { ErrorCollector } from '../language/check.ts';
import type { ListenerConfig } from '../listeners/listener.ts';
import type { RouteConfig } from '../routes/route.ts';
import type { FilterConfig } from './index.ts';

export function checkIdentityHeaders(listener: ListenerConfig, path: string, warnings: ErrorCollector): void {
  const shared = knownFilters(listener);
  if (shared.length === 0) return;
  for (const [at, route] of listener.routes.entries()) {
    if (warnings.isFull) return;
    const matched = matchedHeaders(route).find((name) => isIdentityHeader(shared, name));
    if (matched !== undefined)
      warnings.add(
        `${path}.routes[${at}].match`,
        `never sees ${matched}, which a filter of the listener sets after the route is selected; use the when of a later filter`,
      );
  }
}

const matchedHeaders = ({ match }: RouteConfig): string[] =>
  [match, ...(match.not ?? [])].flatMap(({ header, headerRegex }) => Object.keys({ ...header, ...headerRegex }));

/** During validation, null stands for a filter with an unknown type. */
const knownFilters = ({ filters = [] }: { readonly filters?: readonly (FilterConfig | null)[] }): FilterConfig[] =>
  filters.filter((filter) => filter !== null);
