/** How routes are described, on the map and in tables. */
import type { TopologyRoute } from '@flotilla/shared/api';

export const ALL_REQUESTS = 'All requests';

/** The parts of a redirect's location that only repeat the request. */
const UNCHANGED_PARTS = /%\{scheme\}:\/\/|%\{target\}$/g;

/** Returns the status of a route's own response, and for a redirect, its location. */
export const responseText = ({ response }: Pick<TopologyRoute, 'response'>): string =>
  response.replace(UNCHANGED_PARTS, '');
