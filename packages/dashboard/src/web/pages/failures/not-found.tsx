/** Explains why a search for failed requests can be empty. */
import type { ApiResponse } from '@flotilla/shared/api';
import { clock, figure } from '../../ui/format.ts';
import { Empty } from '../../ui/page.tsx';
import type { Search } from './query.ts';

export function NotFound({ data, query }: { data: ApiResponse<'GET /v1/failures'>; query: Search['query'] }) {
  const { requestId, ...filters } = query;
  const hasFilters = Object.keys(filters).length > 0;
  const since = clock(Date.parse(data.since));
  if (requestId === undefined)
    return hasFilters ? (
      <Empty title="No failed request matches the filters">
        Except for the path, a filter must match the whole value. Requests before {since} may be missing.
      </Empty>
    ) : (
      <Empty title={`No failed requests since ${since}`}>
        Requests appear here if they get a 5xx status, a broken response or none at all.
      </Empty>
    );
  return (
    <div class="panel failures-missing">
      <strong>
        No failed request has the ID{' '}
        <code>
          <bdi>{requestId}</bdi>
        </code>
      </strong>
      <ul>
        {hasFilters && <li>The filters above also apply. Clear them to search all requests.</li>}
        {data.nodes.map(
          ({ id, error }) =>
            error !== null && (
              <li key={id}>
                Node {id} was not searched: {error}.
              </li>
            ),
        )}
        <li>The ID must be complete. It can be an X-Request-Id of the request or the response, or a trace ID.</li>
        <li>
          Only failures are kept. For other requests, such as 404 or 429, use the access log or{' '}
          <code>flotilla trace</code>.
        </li>
        <li>
          Each node keeps its last {figure(data.keptCount)} failures until it restarts. Requests before {since} may be
          missing.
        </li>
        <li>If very many requests fail at once, only some of them are kept.</li>
      </ul>
    </div>
  );
}
