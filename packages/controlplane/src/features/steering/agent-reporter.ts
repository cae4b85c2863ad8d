/** Keeps this node's row in the `steerers` table up to date: which virtual addresses its steering agent can hold. */
import { isDeepStrictEqual } from 'node:util';
import type { SteeringReport } from '@flotilla/shared';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { activeSteering } from '../configuration/state/index.ts';
import { agentFacts, unknownFacts } from './agent-report.ts';
import { STEERING_SETTLED_MS } from './limits.ts';
import type { AgentReport } from './state/commands.ts';
import type { PodReach, SteeringAgentRow } from './state/tables.ts';

/** A test instance with a port offset must not take the addresses of the real node: clients would find no listener on them. */
const PORT_OFFSET_REASON =
  'holds no virtual addresses: its portOffset puts the listeners on other ports than clients use';

/** A disk counts as slow for this long after a write was overdue. */
const SLOW_DISK_MS = 5_000;

/** What makes this node the last choice for addresses, apart from what its agent finds. Other features set it. */
export interface Handicaps {
  /** The names of the addresses that other nodes could not reach here. */
  unreachable: readonly string[];
  /** The number of configured roots and sockets that this node cannot use. */
  lackingCount: number;
}

export interface AgentReporterOptions {
  readonly handicaps: Handicaps;
  readonly host: ClusterHost;
  readonly session: string;
  /** The latest status of the agent, or null if it has not reported yet. */
  readonly status: () => SteeringReport | null;
  readonly isLeaving: () => boolean;
  readonly pods: () => PodReach | undefined;
  readonly hasPortOffset: boolean;
  readonly log: Logger;
}

export class AgentReporter {
  readonly #options: AgentReporterOptions;
  readonly #startedMs = performance.now();
  #reporting = false;
  #diskOverdueMs = -Infinity;

  constructor(options: AgentReporterOptions) {
    this.#options = options;
  }

  /** Proposes a report if the stored row is out of date. */
  async report(): Promise<void> {
    const { host, log } = this.#options;
    if (host.status().disk.stalled) this.#diskOverdueMs = performance.now();
    if (this.#reporting || !host.state.members.has(host.nodeId)) return;
    const row = host.state.steerers.get(host.nodeId);
    const wanted = this.#wantedRow(row);
    if (wanted === null || (row !== undefined && isDeepStrictEqual(reportOf(row), wanted))) return;
    this.#reporting = true;
    try {
      await host.proposeOwn({ type: 'steerer.report', id: host.nodeId, ...wanted });
    } catch (error) {
      logFailure(log, error, 'cannot report which addresses this node can hold yet');
    } finally {
      this.#reporting = false;
    }
  }

  /** Returns null if there is nothing to report yet. */
  #wantedRow(row: SteeringAgentRow | undefined): AgentReport | null {
    const { host, session, isLeaving, hasPortOffset } = this.#options;
    // After this time, any address that a previous run of this node left on an interface has expired.
    const isSettled = performance.now() - this.#startedMs >= STEERING_SETTLED_MS;
    const status = isSettled ? this.#options.status() : null;
    if (status === null) {
      // Replace the row of a previous run, or addresses would be granted to it and be unreachable until their leases expire.
      const isPreviousRun = row !== undefined && row.session !== session;
      return isPreviousRun ? { session, ...unknownFacts(row) } : null;
    }
    const reasons = hasPortOffset && activeSteering(host.state).addresses.length > 0 ? [PORT_OFFSET_REASON] : [];
    const pods = this.#options.pods();
    const hasSlowDisk = performance.now() - this.#diskOverdueMs < SLOW_DISK_MS;
    const { unreachable, lackingCount } = this.#options.handicaps;
    const addresses = status.addresses.map((item) =>
      unreachable.includes(item.name) ? { ...item, isUnreachable: true } : item,
    );
    return {
      session,
      ...agentFacts({ ...status, addresses }, isLeaving(), reasons),
      ...(pods && { pods }),
      ...(hasSlowDisk && { hasSlowDisk }),
      ...(lackingCount > 0 && { lackingCount }),
    };
  }
}

function reportOf({ sinceMs: _sinceMs, lacking, ...rest }: SteeringAgentRow): AgentReport {
  return { ...rest, ...(lacking !== undefined && lacking.count > 0 && { lackingCount: lacking.count }) };
}
