/** The table of balancing algorithms: how to create each chooser, and what it needs from the rest of the data plane. */
import type { Algorithm } from '@flotilla/shared';
import type { Chooser } from '../balancing/chooser.ts';
import { avoidingFailures, type PenaltyInputs } from '../balancing/failure-penalty.ts';
import { leastConnections } from '../balancing/least-connections.ts';
import { maglev } from '../balancing/maglev.ts';
import { rendezvous } from '../balancing/rendezvous.ts';
import { smoothRoundRobin } from '../balancing/smooth-round-robin.ts';
import { type EwmaInputs, p2c, peakEwma } from '../balancing/two-choices.ts';
import { weightedRandom } from '../balancing/weighted-random.ts';

/** The backends to choose from. All members use the same indexes. */
export interface Candidates extends PenaltyInputs, EwmaInputs {
  readonly weights: readonly number[];
  readonly ids: () => readonly string[];
}

export interface AlgorithmKind {
  /**
   * True if a key maps to the same backend on every node. Such algorithms use bounded load, not slow start or zones.
   */
  readonly hashes: boolean;
  /** True if the algorithm needs the time to response headers to be measured. */
  readonly usesLatency: boolean;
  chooser(candidates: Candidates): Chooser;
}

const nonHashing = { hashes: false, usesLatency: false };
const hashing = { hashes: true, usesLatency: false };

export const ALGORITHMS: Readonly<Record<Algorithm, AlgorithmKind>> = {
  'round-robin': { ...nonHashing, chooser: ({ weights, random }) => smoothRoundRobin(weights, random) },
  'least-connections': {
    ...nonHashing,
    chooser: (all) => avoidingFailures(all, (loadOf) => leastConnections(all.weights, loadOf, all.random)),
  },
  p2c: { ...nonHashing, chooser: (all) => avoidingFailures(all, (loadOf) => p2c(all.weights, loadOf, all.random)) },
  ewma: {
    hashes: false,
    usesLatency: true,
    chooser: (all) => avoidingFailures(all, (loadOf) => peakEwma(all.weights, { ...all, loadOf })),
  },
  random: { ...nonHashing, chooser: ({ weights, random }) => weightedRandom(weights, random) },
  rendezvous: { ...hashing, chooser: ({ ids, weights }) => rendezvous(ids(), weights) },
  maglev: { ...hashing, chooser: ({ ids, weights }) => maglev(ids(), weights) },
};
