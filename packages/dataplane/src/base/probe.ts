/** What the requests on the connection of an app's probe know about it. See `probe-connection.ts` in the shared package. */
import type { ProbeConnection, ProbeReport } from '@flotilla/shared';

/** The client address of a probe. One of this node could pass the rules for internal clients, also those of a backend. */
export const PROBE_CLIENT = '0.0.0.0';

export interface Probe extends Pick<ProbeConnection, 'routes' | 'destination'> {
  /** Replaced once the request has been routed. */
  report: () => ProbeReport;
}

export const UNROUTED: ProbeReport = { route: '', isElsewhere: false, pool: '', reason: '' };
