/** Phase 2, match route: selects a route, and applies its limit to the declared body size. */
import { ERROR } from '../http1/errors.ts';
import { errorReply, type Reply } from '../http1/reply.ts';
import type { Exchange } from './exchange.ts';

/** If no route matches, the route stays null, because a filter of the listener may still respond. */
export function matchRoute(exchange: Exchange): Reply | null {
  const { head, listener } = exchange;
  const located = listener.locate(exchange);
  if (typeof located === 'string')
    return errorReply(located === 'ambiguous-path' ? ERROR.ambiguousPath : ERROR.ambiguousRequest);
  exchange.route = located.route;
  exchange.usePath(located.path);
  return head.contentLength > 0 && exchange.isRequestTooLong(head.contentLength)
    ? errorReply(ERROR.bodyTooLarge)
    : null;
}
