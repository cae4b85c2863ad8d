/**
 * Judges the visits to the addresses that this node holds. Pure: the times are parameters.
 *
 * | all visitors fail at a port, and real clients | the port is |
 * |---|---|
 * | open new connections to it | fine, like the other ports of the address, because a firewall admits only them |
 * | are served only on existing connections, or at another port | unreachable |
 * | do not arrive for half a minute | unreachable, and dead |
 *
 * Clients of a plain port never prove that a TLS port is fine. A port stays unreachable until a visitor or a new client
 * gets through.
 */
import type { Arrival, ProblemSeverity } from '@flotilla/shared';
import type { Path } from './targets.ts';
import type { VisitVerdict } from './visitor.ts';

/** Several visits fail in this time. It is longer than the move of an address, and than the restart of a proxy thread. */
const UNREACHABLE_AFTER_MS = 8_000;
const DEAD_AFTER_MS = 30_000;
/** After a repair, a client may arrive before the visitors do. They follow within this time. */
const ADMITTED_AFTER_MS = 5_000;

interface Watch {
  path: Path;
  /** By visitor. */
  readonly verdicts: Map<string, VisitVerdict>;
  /** Since when all visitors have failed, and since when no client has arrived either. Null until then. */
  failingSinceMs: number | null;
  /** Infinity once a new client has arrived at another port, so that a quiet hour does not make this one dead. */
  silentSinceMs: number | null;
  /** When a new client got through although a visitor had failed. */
  admittedMs: number | null;
  isUnreachable: boolean;
  isDead: boolean;
}

export interface HolderOptions {
  /** Tells all visitors, including this node, to check the path now, or that real clients reach it. */
  readonly tell: (type: 'visit' | 'forget', key: string) => void;
  readonly onReached: (path: Path) => void;
  /** The severity with which the cluster has recorded the path as unreachable. */
  readonly recorded: (key: string) => ProblemSeverity | undefined;
}

export class Holder {
  readonly #options: HolderOptions;
  #watches = new Map<string, Watch>();

  constructor(options: HolderOptions) {
    this.#options = options;
  }

  /** The addresses at which the arrivals of real clients matter. */
  get doubtedIps(): string[] {
    const doubted = this.#watches.values().filter((watch) => watch.isUnreachable || hasVerdict(watch, 'failed'));
    return [...new Set(doubted.map(({ path }) => path.ip))];
  }

  get unreachable(): Path[] {
    return [...this.#watches.values()].flatMap(({ path, isUnreachable }) => (isUnreachable ? path : []));
  }

  isDead(key: string): boolean {
    return this.#watches.get(key)?.isDead === true;
  }

  /** A problem that was recorded before this node got the address lasts until a success is seen. */
  setPaths(paths: readonly Path[]): void {
    const newWatch = (path: Path): Watch => ({
      path,
      verdicts: new Map(),
      failingSinceMs: null,
      silentSinceMs: null,
      admittedMs: null,
      isUnreachable: this.#options.recorded(path.key) !== undefined,
      isDead: this.#options.recorded(path.key) === 'critical',
    });
    this.#watches = new Map(
      paths.map((path) => [path.key, { ...(this.#watches.get(path.key) ?? newWatch(path)), path }]),
    );
  }

  noteVerdict(visitor: string, key: string, verdict: VisitVerdict): void {
    const watch = this.#watches.get(key);
    if (watch === undefined) return;
    if (verdict === 'failed' && !hasVerdict(watch, 'failed'))
      for (const { path } of this.#at(watch.path.ip)) this.#options.tell('visit', path.key);
    watch.verdicts.set(visitor, verdict);
    if (verdict !== 'reached') return;
    this.#reached(watch);
    // No firewall keeps the nodes away from the whole address, so a TLS port needs its own clients again.
    for (const other of this.#at(watch.path.ip))
      if (other.path.isSecure && other.silentSinceMs === Infinity) other.silentSinceMs = null;
  }

  removeVisitor(visitor: string): void {
    for (const { verdicts } of this.#watches.values()) verdicts.delete(visitor);
  }

  noteArrival({ ip, port, isNewConnection }: Arrival, nowMs: number): void {
    const watches = this.#at(ip);
    const mayBeCdn = watches.some((watch) => watch.path.port === port && !hasVerdict(watch, 'reached'));
    for (const watch of watches) {
      const isOwn = watch.path.port === port;
      // Port 80 often only redirects to a TLS port, so its clients are not served without that. But if it admits no
      // node either, a CDN may use nothing else.
      if (!isOwn && watch.path.isSecure && !mayBeCdn) continue;
      watch.silentSinceMs = Math.max(watch.silentSinceMs ?? 0, isNewConnection && !isOwn ? Infinity : nowMs);
      watch.isDead = false;
      // A firewall that drops all new connections still lets the existing ones work.
      if (!isNewConnection || !isOwn) continue;
      this.#reached(watch);
      watch.admittedMs ??= nowMs;
    }
  }

  /** Must be called about twice a second. */
  judge(nowMs: number): void {
    for (const watch of this.#watches.values()) {
      if (!hasVerdict(watch, 'failed')) watch.admittedMs = null;
      else if (watch.admittedMs !== null) this.#excuse(watch, nowMs - watch.admittedMs >= ADMITTED_AFTER_MS);
    }
    for (const watch of this.#watches.values()) {
      const haveAllFailed = hasVerdict(watch, 'failed') && !hasVerdict(watch, 'reached');
      watch.silentSinceMs = haveAllFailed ? (watch.silentSinceMs ?? nowMs) : null;
      watch.failingSinceMs = haveAllFailed ? (watch.failingSinceMs ?? nowMs) : null;
      watch.isUnreachable ||= nowMs - (watch.failingSinceMs ?? nowMs) >= UNREACHABLE_AFTER_MS;
      watch.isDead ||= nowMs - (watch.silentSinceMs ?? nowMs) >= DEAD_AFTER_MS;
    }
  }

  #at(ip: string): Watch[] {
    return [...this.#watches.values()].filter(({ path }) => path.ip === ip);
  }

  /** A firewall that admits clients but no node explains the failed visits to the other ports of the address. */
  #excuse(admitted: Watch, isCertain: boolean): void {
    for (const watch of hasVerdict(admitted, 'reached') ? [admitted] : this.#at(admitted.path.ip)) {
      if (watch.path.isSecure && !admitted.path.isSecure) continue;
      watch.failingSinceMs = null;
      if (!isCertain) continue;
      this.#reached(watch);
      this.#options.tell('forget', watch.path.key);
    }
  }

  #reached(watch: Watch): void {
    watch.failingSinceMs = null;
    watch.silentSinceMs = null;
    watch.isUnreachable = false;
    watch.isDead = false;
    this.#options.onReached(watch.path);
  }
}

const hasVerdict = ({ verdicts }: Watch, verdict: VisitVerdict): boolean =>
  verdicts.values().some((item) => item === verdict);
