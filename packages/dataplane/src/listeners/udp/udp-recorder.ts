/** Records what happens to the traffic of a UDP listener: in metrics, in the access log, and for outlier detection. */
import { ANY_REQUEST } from '@flotilla/shared';
import type { DataplaneContext } from '../../base/context.ts';
import type { DropReason, ListenerStats } from '../../metrics/stats-recorder.ts';
import type { ListenerTable, RouteTable } from '../../routing/table.ts';
import { outcomeOf } from '../../upstream/ending.ts';
import { recordOutcome } from '../../upstream/outcome.ts';
import { isWithdrawn } from '../../upstream/configured-backends.ts';
import { logRefusal, logStream } from '../stream-log.ts';
import type { UdpTarget } from './udp-target.ts';
import type { UpstreamFailure } from './udp-upstream.ts';

/** The traffic between a client and one backend. It is counted as one request, with one access log entry. */
export interface Traffic {
  readonly target: UdpTarget;
  readonly startedMs: number;
  bytesIn: number;
  bytesOut: number;
  /** True if the backend has refused a datagram, or its reply is overdue. */
  hasFailed?: boolean;
}

export class UdpRecorder {
  readonly stats: ListenerStats;
  /** The listener's current table. */
  table: ListenerTable;
  readonly #name: string;
  readonly #context: DataplaneContext;

  constructor(table: ListenerTable, context: DataplaneContext) {
    this.#name = table.spec.name;
    this.#context = context;
    this.stats = context.stats.listener(this.#name);
    this.table = table;
  }

  /** Attributes a route's failure to a pool that has no usable backend. */
  readonly blame = (route: RouteTable, pool: string): void => this.stats.route(route).blame(pool);

  /** Reports an ICMP error to outlier detection. Other failures are not caused by the backend. */
  suspect({ backend, port }: UdpTarget, reason: UpstreamFailure): void {
    // Only the backend's own port counts, because any client can send to an unused port of a range.
    if (reason === 'backend-unreachable' && port === backend.port)
      recordOutcome(this.#context, backend, reason, { suspectMs: this.table.spec.timeouts.udpIdleMs });
  }

  /** Counts dropped datagrams. Returns null, which callers pass on in place of a session. */
  readonly drop = (reason: DropReason, count = 1): null => {
    this.#context.stats.dropped(this.#name, reason, count);
    return null;
  };

  /** Counts a datagram that the listener has refused as both an error and a drop. */
  refuse(client: string, reason: DropReason, route: RouteTable | null): null {
    logRefusal(this.#context, this.table.spec, client, reason);
    const outcome = outcomeOf({ phase: 'stream', reason });
    if (route !== null) this.stats.evidence.failed(route, { outcome, client, kind: ANY_REQUEST });
    this.countError(reason, route);
    return this.drop(reason);
  }

  countError(reason: string, route: RouteTable | null): void {
    this.stats.error(reason);
    if (route !== null) this.stats.route(route).streamError(outcomeOf({ phase: 'stream', reason }));
  }

  /** Counts and logs traffic that has ended. `reason` is '' if it ended normally. */
  record(client: string, { target, startedMs, bytesIn, bytesOut, hasFailed }: Traffic, reason: string): void {
    const { backend, route } = target;
    const isUnanswered = reason === '' && hasFailed === true && bytesOut === 0;
    const outcome = outcomeOf({
      phase: 'stream',
      reason: isUnanswered ? 'upstream-timeout' : reason,
      isWithdrawn: reason !== '' && isWithdrawn(this.#context, backend),
    });
    this.stats.request(backend.pool, backend.id, 0, this.#context.nowMs() - startedMs).attempt(outcome);
    this.stats.route(route).stream(backend.pool);
    const ended = {
      client,
      serverName: '',
      reason,
      outcome,
      pool: backend.pool,
      backend: backend.id,
      startedMs,
      bytesIn,
      bytesOut,
    };
    logStream(this.#context, this.table.spec, route, ended);
  }
}
