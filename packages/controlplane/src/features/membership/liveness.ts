/**
 * Decides whether the leader considers a member alive. A new leader starts from the committed liveness: it declares
 * members dead when they time out, and alive again only after they have responded. Otherwise every leader change would
 * briefly revive dead members, which is long enough to remove a member that the quorum needs.
 */
import { LIVENESS_TIMEOUT_MS } from '../../limits.ts';
import { LIVENESS_UNLINKED_MS } from './limits.ts';

export interface LivenessFacts {
  /** Whether the member runs according to its committed condition. */
  readonly wasAlive: boolean;
  /** Time since the member last responded to this leader, or since the election if it never has. */
  readonly silentMs: number;
  /** The part of that time for which the leader was blocked, and sent nothing to respond to. */
  readonly blockedMs?: number;
  /** Whether the member is connected. A shorter timeout applies if it is not. */
  readonly linked: boolean;
  /** Time since this node became the leader. */
  readonly leaderForMs: number;
}

export function countsAsAlive({ wasAlive, silentMs, blockedMs = 0, linked, leaderForMs }: LivenessFacts): boolean {
  const inTime = silentMs < (linked ? LIVENESS_TIMEOUT_MS + (wasAlive ? blockedMs : 0) : LIVENESS_UNLINKED_MS);
  return wasAlive ? inTime : inTime && silentMs < leaderForMs;
}
