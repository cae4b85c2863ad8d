/** Phase 2, match route: selects a route by host, path, method and headers, and resolves it to a pool or a redirect. */
import { ERROR } from '../http1/errors.ts';
import { isAmbiguousPath } from '../routing/path-normalization.ts';
import type { RouteTable } from '../routing/table.ts';
import type { Exchange } from './exchange.ts';
import { redirectReply } from './redirect.ts';
import { errorReply } from './reply.ts';
import type { Reply } from './reply.ts';

export function matchRoute(exchange: Exchange): Reply | null {
  const { head, listener, engine } = exchange;
  const route =
    listener.readsPaths && isAmbiguousPath(head.path)
      ? locate(exchange)
      : listener.matchHttp(exchange.hostName(), head.path, head.method, exchange.header);
  if (route === undefined) return errorReply(ERROR.ambiguousPath);
  if (route === null) return errorReply(ERROR.noRoute);
  exchange.route = route;
  const { action } = route.spec;
  switch (action.type) {
    case 'redirect':
      return redirectReply(exchange, action);
    case 'pool':
      exchange.pool = route.pool(engine.context.random);
      return exchange.pool === null ? errorReply(ERROR.noRoute) : null;
  }
}

/**
 * Matches a path that needs normalization. Later phases see the normalized path. Returns undefined if it is ambiguous.
 */
function locate(exchange: Exchange): RouteTable | null | undefined {
  const { head, listener, header } = exchange;
  const located = listener.locate({ host: exchange.hostName(), path: head.path, method: head.method, header });
  if (located === null) return undefined;
  if (located.path !== head.path) {
    head.target = located.path + head.target.slice(head.path.length);
    head.targetAsSent = false;
    head.path = located.path;
    exchange.path = located.path;
  }
  return located.route;
}
