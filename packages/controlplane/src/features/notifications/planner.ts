/**
 * Decides which problems have lasted and which have ended. Pure: the times are parameters. Each leader starts with a
 * new planner, so a change of the leader can delay a message, but the recorded problems keep it from being lost or repeated.
 */
import { type Problem, problemId } from '@flotilla/shared';
import type { ReadonlySection } from '../../state/state.ts';
import {
  CRITICAL_AFTER_MS,
  ENDED_AFTER_MS,
  FLAPPING_MS,
  STEP_MAX_MS,
  TOGETHER_MS,
  WARNING_AFTER_MS,
} from './limits.ts';
import type { ProblemUpdate } from './state/commands.ts';
import { LASTING_MAX_COUNT } from './state/limits.ts';
import { plainLine, plainProblem } from './text.ts';

/** Warnings leave this many rows free, so that a flood of them cannot hide a critical problem. */
const CRITICAL_RESERVE_COUNT = 100;
/** A shorter problem is not reported, even if it belongs to one that has lasted. */
const COMPANION_AFTER_MS = 2_000;
/** Longer than `TOGETHER_MS`, so that these updates leave room for messages. */
const AWAITS_EVERY_MS = 15_000;

export interface PlannerInput {
  /** The current problems, worst first. */
  readonly items: readonly Problem[];
  readonly isComplete: boolean;
  readonly recorded: Pick<ReadonlySection<Problem>, 'size' | 'get' | 'entries'>;
  /** True for the name of a member that is down. */
  readonly isDown: (node: string) => boolean;
  /** A monotonic time. */
  readonly nowMs: number;
  readonly wallMs: number;
}

interface Track {
  readonly id: string;
  /** The latest version of the problem. */
  problem: Problem;
  /** The latest cause that it had. An effect outlasts its cause for a moment, and still belongs to it. */
  causeId: string | null;
  isPresent: boolean;
  /** When this planner first saw it. */
  readonly beganMs: number;
  /** These are sums, so that a problem with short gaps is reported too. */
  presentMs: number;
  criticalMs: number;
  /** How long it has been absent from complete lists, and how long it has not been critical in them. */
  absentMs: number;
  calmMs: number;
  lastSeenWallMs: number;
}

export class Planner {
  readonly #tracks = new Map<string, Track>();
  /** When each problem ended, for as long as its return counts as flapping. */
  readonly #endedMs = new Map<string, number>();
  /** The problems that are likely to return, and must stay away for longer. */
  readonly #flapping = new Set<string>();
  #checkedMs = Infinity;
  #proposedMs = -Infinity;

  /** Returns what to commit, or null. An update that is not committed is returned again later. */
  plan(input: PlannerInput): ProblemUpdate | null {
    const { recorded, nowMs } = input;
    this.#observe(input);
    if (this.#tracks.size === 0 || nowMs - this.#proposedMs < TOGETHER_MS) return null;
    const tracks = [...this.#tracks.values()];
    const ended = input.isComplete ? this.#ended(tracks.filter(({ id }) => recorded.get(id) !== undefined)) : [];
    const eased = tracks.filter(
      ({ id, isPresent, calmMs }) =>
        isPresent && recorded.get(id)?.severity === 'critical' && calmMs >= this.#holdMs(id),
    );
    // The next leader must wait for the same requests. This sends no message, because the severity stays.
    const changed = tracks.filter(({ id, isPresent, problem }) => {
      const known = recorded.get(id);
      const isDue = isPresent && known?.severity === problem.severity && nowMs - this.#proposedMs >= AWAITS_EVERY_MS;
      return isDue && String(known.awaits) !== String(plainProblem(problem).awaits);
    });
    const begun = withinRoom(this.#begun(tracks, input), input);
    if (begun.length + eased.length + changed.length + ended.length === 0) return null;
    this.#proposedMs = nowMs;
    for (const track of ended) {
      this.#endedMs.set(track.id, nowMs);
      track.presentMs = 0;
      track.criticalMs = 0;
    }
    return {
      lasting: [...new Set([...begun, ...eased, ...changed])]
        .slice(0, LASTING_MAX_COUNT)
        .map(({ problem }) => plainProblem(problem)),
      ended: ended.map(({ id, lastSeenWallMs }) => ({ id, endedAt: new Date(lastSeenWallMs).toISOString() })),
    };
  }

  #observe({ items, isComplete, recorded, isDown, nowMs, wallMs }: PlannerInput): void {
    const stepMs = Math.max(0, Math.min(nowMs - this.#checkedMs, STEP_MAX_MS));
    this.#checkedMs = nowMs;
    const unplanned = items.filter(({ severity }) => severity !== 'planned');
    const listed = new Set(items.map(({ id }) => plainLine(id)));
    const present = new Map(unplanned.map((problem) => [plainLine(problem.id), problem]));
    for (const [id, problem] of [...present, ...recorded.entries()]) {
      if (this.#tracks.has(id)) continue;
      const times = { presentMs: 0, criticalMs: 0, absentMs: 0, calmMs: 0, lastSeenWallMs: wallMs };
      this.#tracks.set(id, { id, problem, causeId: problem.causeId, isPresent: false, beganMs: nowMs, ...times });
    }
    for (const [id, track] of this.#tracks) {
      const { code, subject } = track.problem;
      // A muted problem still exists, a node that is down cannot report its own, and while a site fails, it is unknown
      // whether its clients would still give up otherwise.
      const isHidden =
        (recorded.get(id) !== undefined &&
          !present.has(id) &&
          (listed.has(id) || isDown(subject.split('/')[0] ?? ''))) ||
        (code === 'clients-giving-up' && listed.has(problemId('site-failing', subject)));
      advance(track, present.get(id), { stepMs, isComplete: isComplete && !isHidden, wallMs });
      if (isHidden) track.lastSeenWallMs = wallMs;
      if (track.isPresent && this.#endedMs.has(id)) this.#flapping.add(id);
      if (recorded.get(id) === undefined && track.absentMs >= ENDED_AFTER_MS) {
        this.#tracks.delete(id);
        this.#flapping.delete(id);
      }
    }
    for (const [id, endedMs] of this.#endedMs) if (nowMs - endedMs >= FLAPPING_MS) this.#endedMs.delete(id);
  }

  #holdMs(id: string): number {
    return this.#flapping.has(id) ? FLAPPING_MS : ENDED_AFTER_MS;
  }

  /** The problems that have lasted, and the other unreported ones that are related to them or began with them. */
  #begun(tracks: readonly Track[], { recorded }: PlannerInput): Track[] {
    const unreported = tracks.flatMap((track) => {
      const known = recorded.get(track.id);
      const isCritical = track.problem.severity === 'critical';
      if (!track.isPresent || (known !== undefined && (known.severity === 'critical' || !isCritical))) return [];
      const isCriticalDue = isCritical && track.criticalMs >= CRITICAL_AFTER_MS;
      // Detecting an unreachable node takes up to 20 s in which clients fail, so this warning gets the shorter delay.
      const warningAfterMs = track.problem.code === 'node-unreachable' ? CRITICAL_AFTER_MS : WARNING_AFTER_MS;
      const isDue = isCriticalDue || (known === undefined && track.presentMs >= warningAfterMs);
      return { track, isDue, lastedMs: known === undefined ? track.presentMs : track.criticalMs };
    });
    const due = unreported.filter(({ isDue }) => isDue).map(({ track }) => track);
    if (due.length === 0) return [];
    const roots = new Set(due.map((track) => this.#rootOf(track)));
    const starts = [...new Set(due.map(({ beganMs }) => beganMs))];
    const belongs = (track: Track): boolean =>
      roots.has(this.#rootOf(track)) || starts.some((startMs) => Math.abs(startMs - track.beganMs) <= TOGETHER_MS);
    return unreported
      .filter(({ track, lastedMs }) => lastedMs >= COMPANION_AFTER_MS && belongs(track))
      .map(({ track }) => track);
  }

  /** A problem that has ended waits a while for related ones that are about to, such as the site of a pool. */
  #ended(recorded: readonly Track[]): Track[] {
    const absent = recorded.filter(({ isPresent }) => !isPresent);
    const overdueMs = ({ id, absentMs }: Track): number => absentMs - this.#holdMs(id);
    const awaited = new Set(recorded.filter((track) => overdueMs(track) < -TOGETHER_MS).map((t) => this.#rootOf(t)));
    const ready = absent.filter(
      (track) => overdueMs(track) >= (awaited.has(this.#rootOf(track)) ? ENDED_AFTER_MS : -TOGETHER_MS),
    );
    return ready.some((track) => overdueMs(track) >= 0) ? ready : [];
  }

  /** The id of the problem at the end of the chain of causes. */
  #rootOf(track: Track): string {
    const chain = [track.id];
    for (let { causeId } = track; causeId !== null && !chain.includes(causeId); ) {
      chain.push(causeId);
      causeId = this.#tracks.get(causeId)?.causeId ?? null;
    }
    return chain.at(-1) ?? track.id;
  }
}

function advance(
  track: Track,
  problem: Problem | undefined,
  { stepMs, isComplete, wallMs }: { readonly stepMs: number; readonly isComplete: boolean; readonly wallMs: number },
): void {
  // The time since the previous check counts only if the problem was in the same condition then.
  if (problem !== undefined) {
    if (track.isPresent) track.presentMs += stepMs;
    if (track.isPresent && problem.severity === 'critical') track.criticalMs += stepMs;
    track.problem = problem;
    track.causeId = problem.causeId ?? track.causeId;
    track.absentMs = 0;
    track.lastSeenWallMs = wallMs;
  } else if (isComplete && !track.isPresent) track.absentMs += stepMs;
  track.isPresent = problem !== undefined;
  if (problem?.severity === 'critical') track.calmMs = 0;
  else if (isComplete) track.calmMs += stepMs;
  if (track.calmMs >= ENDED_AFTER_MS) track.criticalMs = 0;
}

/** Leaves out new problems for which the table has no room. They are reported once others have ended. */
function withinRoom(tracks: readonly Track[], { recorded }: PlannerInput): Track[] {
  const isCritical = ({ problem }: Track): boolean => problem.severity === 'critical';
  let count = recorded.size;
  return [...tracks.filter(isCritical), ...tracks.filter((track) => !isCritical(track))].filter((track) => {
    if (recorded.get(track.id) !== undefined) return true;
    if (count >= LASTING_MAX_COUNT - (isCritical(track) ? 0 : CRITICAL_RESERVE_COUNT)) return false;
    count += 1;
    return true;
  });
}
