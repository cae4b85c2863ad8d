/**
 * Assertions for the core. A failed assertion means that the state can no longer be trusted: `step` turns it into a
 * `halt` effect and the process exits, while the other replicas continue.
 */

export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}
