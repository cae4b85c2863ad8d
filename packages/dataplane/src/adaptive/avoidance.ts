/**
 * Decides which backends of an adaptive pool this node avoids. A backend is compared with the others of its priority, so
 * none is blamed for what all have in common, and avoidance never sends traffic to a backup.
 */
import { AVOID_REASONS, type AvoidReason, avoidReasonOf, type BackendEvent, CONDITION } from '@flotilla/shared';
import { trailingOnes } from '../balancing/track-record.ts';
import type { Backend, Pool } from '../routing/table.ts';
import {
  type Background,
  badCountOf,
  badRatioOf,
  compareWithPeers,
  type History,
  isWorthLeaving,
  withAttempt,
} from './peer-comparison.ts';
import { BAD_MIN_COUNT, MEMORY_MS, RECENT_COUNT, TRIAL_PAUSE_MAX_MS, TRIAL_PAUSE_MIN_MS } from './tuning.ts';

/** Each kind needs what the one before it needs, and more. A backend that fails one is not trusted with the later ones. */
export const KIND = { quick: 0, read: 1, write: 2 } as const;
export type Kind = (typeof KIND)[keyof typeof KIND];

/** A backend has these histories for each kind. */
const TOPIC = { errors: 0, slow: 1 } as const;
type Topic = keyof typeof TOPIC;
const TOPICS_COUNT = 2;

/** A comparison reads the records of at most this many peers. */
const PEERS_MAX_COUNT = 16;
/** The background describes about this many attempts of each kind. */
const BACKGROUND_MAX_COUNT = 512;

export interface AvoidanceHost {
  readonly pool: Pool;
  readonly nowMs: number;
  readonly hasBacklog: boolean;
  report(event: BackendEvent): void;
}

const offsetOf = (kind: Kind, topic: number): number => CONDITION.histories + kind * TOPICS_COUNT + topic;

/** Reads and writes share this history, because a backend that gets few of either could never correct a run of chance. */
const shortcutsOffset = (kind: Kind): number => (kind === KIND.quick ? CONDITION.quickShortcuts : CONDITION.shortcuts);

const historyOf = ({ runtime }: Backend, kind: Kind, topic: Topic): History =>
  runtime.record.get(offsetOf(kind, TOPIC[topic]));

function push(values: Float64Array, offset: number, isBad: boolean): void {
  const history = withAttempt(values[offset] as number, isBad);
  if (history !== values[offset]) values[offset] = history;
}

export const isAvoided = ({ runtime }: Backend): boolean => runtime.record.get(CONDITION.avoided) !== 0;

export const isFailing = (backend: Backend): boolean =>
  isAvoided(backend) && AVOID_REASONS[backend.runtime.record.get(CONDITION.avoided) - 1] === 'errors';

export const hasErrors = (backend: Backend, kind: Kind): boolean =>
  badCountOf(historyOf(backend, kind, 'errors'), RECENT_COUNT) > 0;

/** False for a backend that has stopped doing the work, such as one that responds to everything with 404. */
export const isComparable = (backend: Backend, kind: Kind): boolean =>
  trailingOnes(backend.runtime.record.get(shortcutsOffset(kind)) | 0) <= BAD_MIN_COUNT;

/** This thread's attempts of one kind at the backends that are not avoided. */
class Totals {
  count = 0;
  errors = 0;
  slow = 0;
  sinceMs = 0;

  add(nowMs: number): void {
    if (this.count === 0) this.sinceMs = nowMs;
    if (++this.count < BACKGROUND_MAX_COUNT) return;
    this.count /= 2;
    this.errors /= 2;
    this.slow /= 2;
    this.sinceMs = (this.sinceMs + nowMs) / 2;
  }

  /** `ownBadCount` is the part of the bad attempts that the backend in question may have caused. */
  background(reason: AvoidReason, ownBadCount: number, nowMs: number): Background {
    return {
      badRatio: Math.max(0, this[reason] - ownBadCount) / Math.max(1, this.count),
      attemptsPerMs: this.count / Math.max(TRIAL_PAUSE_MIN_MS, nowMs - this.sinceMs),
    };
  }
}

export class Avoidance {
  readonly #host: AvoidanceHost;
  readonly #totals = [new Totals(), new Totals(), new Totals()] as const;

  constructor(host: AvoidanceHost) {
    this.#host = host;
  }

  // ---- evidence ----

  /** Takes a response that is no failure. A shortcut shows nothing about the workers. */
  noteResponse(backend: Backend, kind: Kind, isShortcut: boolean, isLate: boolean): void {
    const { values } = backend.runtime.record;
    push(values, shortcutsOffset(kind), isShortcut);
    if (isShortcut) return;
    push(values, offsetOf(kind, TOPIC.errors), false);
    if (isLate) return;
    push(values, offsetOf(kind, TOPIC.slow), false);
    if (values[CONDITION.avoided] === 0) this.#totals[kind].add(this.#host.nowMs);
    else if (values[CONDITION.avoidedKind] === kind) this.#passTrial(backend);
  }

  noteBad(backend: Backend, kind: Kind, reason: AvoidReason): void {
    const { values } = backend.runtime.record;
    const { nowMs } = this.#host;
    push(values, offsetOf(kind, TOPIC[reason]), true);
    if (avoidReasonOf(values, nowMs) === null) {
      values[CONDITION.avoided] = 0;
      this.#totals[kind].add(nowMs);
      this.#totals[kind][reason]++;
    } else if (values[CONDITION.avoidedKind] === kind) {
      values[CONDITION.passedCount] = 0;
      this.#postponeTrial(values);
    }
    values[CONDITION.lastBadMs] = nowMs;
  }

  /** Takes a late attempt for which the backend is not blamed. Its history then looks better than it is. */
  noteExcused({ runtime }: Backend): void {
    runtime.record.set(CONDITION.excusedUntilMs, this.#host.nowMs + MEMORY_MS);
  }

  /** Avoids a backend if its bad attempts are too many to be chance. */
  judge(backend: Backend, kind: Kind, reason: AvoidReason): void {
    const { values } = backend.runtime.record;
    const { nowMs } = this.#host;
    const own = historyOf(backend, kind, reason);
    if (this.#covers(backend, kind) || badCountOf(own) < BAD_MIN_COUNT) return;
    const peers = this.#peersOf(backend, kind);
    const background = this.#totals[kind].background(reason, badCountOf(own), nowMs);
    const histories = peers.map((peer) => historyOf(peer, kind, reason));
    const evidence = compareWithPeers(own, histories, background);
    if (evidence === null || !this.#arePeersBetter(backend, kind, reason, peers)) return;
    const wasAvoided = isAvoided(backend);
    values[CONDITION.avoided] = AVOID_REASONS.indexOf(reason) + 1;
    values[CONDITION.avoidedKind] = kind;
    values[CONDITION.avoidedMs] = nowMs;
    values[CONDITION.passedCount] = 0;
    this.#postponeTrial(values);
    if (!wasAvoided)
      this.#host.report({ pool: backend.pool, backend: backend.id, event: 'avoided', reason, ...evidence });
  }

  /** Ends an avoidance that has expired or no longer helps, because the peers have got worse, or too few are left. */
  review(backend: Backend): void {
    const { values } = backend.runtime.record;
    const reason = avoidReasonOf(values, this.#host.nowMs);
    const kind = values[CONDITION.avoidedKind] as Kind;
    if (reason !== null && this.#arePeersBetter(backend, kind, reason, this.#peersOf(backend, kind))) return;
    values[CONDITION.avoided] = 0;
    if (reason !== null) this.#host.report({ pool: backend.pool, backend: backend.id, event: 'pardoned' });
  }

  // ---- choosing ----

  /** A new session will also send the other kinds of requests to its backend. */
  appliesTo(backend: Backend, kind: Kind): boolean {
    return this.#covers(backend, this.#host.pool.spec.affinity === null ? kind : KIND.write);
  }

  /** Only the kind that went badly, or a session, can show a recovery. A trial may hang, so the next one is postponed at once. */
  takesTrial({ runtime }: Backend, kind: Kind): boolean {
    const { values } = runtime.record;
    const isDue = values[CONDITION.avoided] !== 0 && this.#host.nowMs >= (values[CONDITION.nextTrialMs] as number);
    if (!isDue || (values[CONDITION.avoidedKind] !== kind && this.#host.pool.spec.affinity === null)) return false;
    this.#postponeTrial(values);
    return true;
  }

  #covers(backend: Backend, kind: Kind): boolean {
    return isAvoided(backend) && backend.runtime.record.get(CONDITION.avoidedKind) <= kind;
  }

  #postponeTrial(values: Float64Array): void {
    const { nowMs } = this.#host;
    const lastedMs = nowMs - (values[CONDITION.avoidedMs] as number);
    values[CONDITION.nextTrialMs] = nowMs + Math.min(Math.max(lastedMs, TRIAL_PAUSE_MIN_MS), TRIAL_PAUSE_MAX_MS);
  }

  #passTrial(backend: Backend): void {
    const { values } = backend.runtime.record;
    values[CONDITION.nextTrialMs] = 0;
    const passedCount = (values[CONDITION.passedCount] = (values[CONDITION.passedCount] as number) + 1);
    if (passedCount < RECENT_COUNT) return;
    const kind = values[CONDITION.avoidedKind] as Kind;
    values[CONDITION.avoided] = values[offsetOf(kind, TOPIC.errors)] = values[offsetOf(kind, TOPIC.slow)] = 0;
    this.#host.report({ pool: backend.pool, backend: backend.id, event: 'recovered' });
  }

  // ---- comparing ----

  #arePeersBetter(backend: Backend, kind: Kind, reason: AvoidReason, peers: readonly Backend[]): boolean {
    const others = this.#host.pool.equalsOf(backend).filter(({ runtime }) => runtime !== backend.runtime);
    if (peers.length === 0 || 2 * (others.filter(isAvoided).length + 1) > others.length + 1) return false;
    const own = historyOf(backend, kind, reason);
    const ratioOf = (topic: Topic): number =>
      badRatioOf(
        peers.map((peer) => historyOf(peer, kind, topic)),
        RECENT_COUNT,
      );
    // In a backlog, late attempts come from the load, and the traffic of an avoided backend would add to that of its peers.
    if (reason === 'slow' && this.#host.hasBacklog) return false;
    const isExcused = ({ runtime }: Backend): boolean =>
      runtime.record.get(CONDITION.excusedUntilMs) > this.#host.nowMs;
    if (reason === 'slow' && 2 * peers.filter(isExcused).length > peers.length) return false;
    // Otherwise late peers may be suffering from the avoidance itself. A backlog has another cause.
    return isWorthLeaving(own, Math.max(ratioOf('errors'), this.#host.hasBacklog ? 0 : ratioOf('slow')));
  }

  /** Returns an even sample of the other backends that get their share and do the same work. */
  #peersOf(backend: Backend, kind: Kind): Backend[] {
    const equals = this.#host.pool.equalsOf(backend);
    const step = Math.ceil(equals.length / PEERS_MAX_COUNT);
    const peers: Backend[] = [];
    for (let index = backend.slot % step; index < equals.length; index += step) {
      const peer = equals[index] as Backend;
      if (peer.runtime !== backend.runtime && !isAvoided(peer) && isComparable(peer, kind)) peers.push(peer);
    }
    return peers;
  }
}
