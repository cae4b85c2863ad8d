/**
 * The metrics of the control thread. The counters of the proxy threads are rendered by exposition.ts. Values that can
 * be read at scrape time are not tracked in between.
 */
import type { RaftMetrics } from '@flotilla/raft';
import { bugCount } from '@flotilla/shared/runtime';
import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import { DurationHistogram } from './duration-histogram.ts';
import { EventLoopDelay } from './event-loop.ts';
import { type Family, family, render } from './exposition.ts';

const FAST_BUCKETS = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5];
const STALL_BUCKETS = [0.1, 0.2, 0.3, 0.5, 1, 2, 5];
const PROBES = {
  name: 'flotilla_probe_duration_seconds',
  help: 'Duration of health checks by this node.',
  buckets: FAST_BUCKETS,
};
const BUGS_HELP = 'Errors in background tasks and the API that indicate a bug. The log has the details.';

export class ControlMetrics {
  readonly #registry = new Registry();
  readonly #loop = new EventLoopDelay(this.#registry);
  readonly #probesByPool = new Map<string, DurationHistogram>();
  readonly #commits = durations('raft_commit_seconds', 'Time from proposing a command to applying it on this node.');
  readonly #fsyncs = durations('raft_fsync_seconds', 'Duration of a synced write to the log.');
  readonly #propagation = durations(
    'config_propagation_seconds',
    'Time until all proxy threads use a configuration change.',
  );
  readonly #pinsSkipped: Counter;
  /** Callbacks for the Raft node and its transport. */
  readonly raft: RaftMetrics;

  constructor(version: string) {
    const registers = [this.#registry];
    const build = { name: 'flotilla_build_info', help: 'Always 1; the label is the version of the running node.' };
    new Gauge({ ...build, registers, labelNames: ['version'] }).set({ version }, 1);
    const changes = new Counter({
      name: 'flotilla_raft_leader_changes_total',
      help: 'Leader changes seen by this node.',
      registers,
    });
    this.#pinsSkipped = new Counter({
      name: 'flotilla_pins_skipped_total',
      help: 'Sessions that were not stored because too many started at once, or because the table is full.',
      registers,
    });
    const dropped = new Counter({
      name: 'flotilla_raft_messages_dropped_total',
      help: 'Messages to other members that were not sent.',
      registers,
      labelNames: ['lane', 'reason'],
    });
    const refused = new Counter({
      name: 'flotilla_raft_connections_refused_total',
      help: 'Rejected connections between nodes, by reason.',
      registers,
      labelNames: ['code'],
    });
    const missed = new Counter({
      name: 'flotilla_raft_heartbeats_missed_total',
      help: 'Late or missing heartbeats and heartbeat responses.',
      registers,
    });
    const stalls = new Histogram({
      name: 'flotilla_control_stall_seconds',
      help: 'How long the control thread was blocked, if longer than a heartbeat.',
      registers,
      buckets: STALL_BUCKETS,
    });
    this.raft = {
      heartbeatsMissed: (count) => missed.inc(count),
      stallMs: (gapMs) => stalls.observe(gapMs / 1000),
      commitSeconds: (seconds) => this.#commits.observe(seconds),
      fsyncSeconds: (seconds) => this.#fsyncs.observe(seconds),
      leaderChange: () => changes.inc(),
      messageDropped: (lane, reason) => dropped.inc({ lane, reason }),
      connectionRefused: (code) => refused.inc({ code }),
    };
  }

  probed(pool: string, seconds: number): void {
    this.#probesByPool.getOrInsertComputed(pool, () => new DurationHistogram(PROBES)).observe(seconds);
  }

  forgetProbes(pool: string): void {
    this.#probesByPool.delete(pool);
  }

  pinsSkipped(count: number): void {
    this.#pinsSkipped.inc(count);
  }

  propagated(seconds: number): void {
    this.#propagation.observe(seconds);
  }

  get eventLoopDelayMs(): number {
    return Math.round(this.#loop.meanMs * 100) / 100;
  }

  async text(families: readonly Family[]): Promise<string> {
    this.#loop.collect();
    const own = [this.#commits, this.#fsyncs, this.#propagation].map((histogram) => histogram.family());
    const lines = [...this.#probesByPool].flatMap(([pool, histogram]) => histogram.lines({ pool }));
    own.push({ name: PROBES.name, help: PROBES.help, type: 'histogram', lines });
    own.push(family('counter', 'flotilla_unexpected_errors_total', BUGS_HELP, [[{}, bugCount()]]));
    return `${await this.#registry.metrics()}\n${render([...own, ...families])}`;
  }

  close(): void {
    this.#loop.close();
    this.#registry.clear();
  }
}

function durations(name: string, help: string): DurationHistogram {
  return new DurationHistogram({ name: `flotilla_${name}`, help, buckets: FAST_BUCKETS });
}
