/** The state of BGP sessions, as the steering process reports it and the cluster stores it. */
import type { LocalBgpSession, SteeringNode } from '../api/index.ts';

/**
 * The session with one router. It is `connecting` until it has a TCP connection, and `opening` while it exchanges OPEN
 * messages. `families` are those that it can announce now. `reason` is empty if there is no problem.
 */
export type BgpNeighborStatus = Omit<LocalBgpSession, 'node'>;

/** The replicated part of a session's status. */
export type BgpSession = SteeringNode['bgp'][number];
