/**
 * A round is one kind of fuzz case. It generates a random message, sends it through the proxy, and compares the result
 * with the reference parser.
 */
import type { SeededRandom } from '../harness/random.ts';

export interface Outcome {
  /** The names of the mutations that were applied. */
  readonly mutations: readonly string[];
  /** 'forwarded', 'refused', or the reason why the case is inconclusive. */
  readonly result: string;
  /** What the proxy and the reference each parsed, or '' if they agree. */
  readonly disagreement: string;
}

export interface Round {
  readonly name: string;
  /** The names of all mutations that the round can apply. */
  readonly mutations: readonly string[];
  run(random: SeededRandom): Promise<Outcome>;
  close(): Promise<void>;
}

/** Picks a random loopback source address, so that a run does not exhaust the ephemeral ports. */
export function clientAddress(random: SeededRandom): string {
  return `127.0.${random.integer(0, 249)}.${random.integer(1, 250)}`;
}

/** Formats a disagreement for the report. */
export function difference(sent: string, read: unknown, got: unknown): string {
  const shown = (value: unknown): string => JSON.stringify(value).slice(0, 1_500);
  return `sent ${shown(sent)}\n  reference reads ${shown(read)}\n  behind the proxy ${shown(got)}`;
}
