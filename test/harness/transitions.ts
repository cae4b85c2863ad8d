/**
 * Tracks whether the nodes of a test are changing their state, which is when they are most likely to lose a request.
 * A calm node logs next to nothing, so its output counts: a start, a stop, an election, or the move of an address.
 */

/** Longer than the time from the start of a drain in a test to the closing of its connections. */
const TRANSITION_MS = 3_000;

/** A node logs these lines on a busy machine, although its state is the same. */
const ROUTINE_LINE = /the event loop stalled|snapshot saved|^$/;

let endsAtMs = 0;

export function noteTransition(): void {
  endsAtMs = performance.now() + TRANSITION_MS;
}

export function noteOutput(text: string): void {
  if (!text.split('\n').every((line) => ROUTINE_LINE.test(line))) noteTransition();
}

export function isInTransition(): boolean {
  return performance.now() < endsAtMs;
}
