/**
 * What the clients of a site got in a period. Nodes send tallies to the leader, so they are plain JSON. Pure.
 *
 * The numbers of requests and failures are exact. The outcomes and clients of the failures are a sample, because the
 * proxy threads report only a limited number of them.
 */
import type { OutcomeName } from '@flotilla/shared';

export const SLICE_MS = 5_000;
/** A client with most of the failures is among the first. */
const CLIENTS_MAX_COUNT = 16;
const NAMES_MAX_COUNT = 16;

/** An outcome, or a handshake that failed with or without a known fault of the certificate. */
export type Reason = OutcomeName | 'certificate-rejected' | 'handshake-failed';

type Counts<Key extends string = string> = Partial<Record<Key, number>>;

export interface Tally {
  /** The requests that have not failed. This includes 4xx responses. */
  answered: number;
  /** Those that have succeeded, and the new connections that work and are still open. */
  served: number;
  failures: number;
  /** The failures that may be intended, such as the responses of filters. It counts only if there are no samples. */
  doubtful: number;
  samples: number;
  /** These two leave out the samples that were intended, or did the client no harm. */
  readonly reasons: Counts<Reason>;
  readonly clients: Counts;
  /** The hashes of some targets of failed and of successful requests. */
  readonly failedTargets: number[];
  readonly servedTargets: number[];
  /** Whether a target that fails has been served before. A bot provokes errors with targets that never were. */
  hasWorked: boolean;
  /** Whether any node remembers serving the site. */
  wasServed: boolean;
  /** The failed handshakes without a known fault, by client. Scanners and monitors cause them too. */
  readonly handshakes: Counts;
  /** What those handshakes have offered, and the offers that clients of the site have ever accepted. */
  readonly failedOffers: number[];
  readonly acceptedOffers: number[];
  /** Some clients that found no backend in their pool. */
  readonly strandedClients: string[];
  /** Some clients whose connection works and is still open. */
  readonly openClients: string[];
  /** The ids of the problems that would explain the failures. */
  readonly causeIds: string[];
  /** The nodes on which clients have failed. */
  readonly nodes: string[];
}

export const emptyTally = (): Tally => ({
  answered: 0,
  served: 0,
  failures: 0,
  doubtful: 0,
  samples: 0,
  reasons: {},
  clients: {},
  failedTargets: [],
  servedTargets: [],
  hasWorked: false,
  wasServed: false,
  handshakes: {},
  failedOffers: [],
  acceptedOffers: [],
  strandedClients: [],
  openClients: [],
  causeIds: [],
  nodes: [],
});

export const requestsOf = ({ answered, failures, samples }: Tally): number => answered + Math.max(failures, samples);

export const totalOf = (counts: Counts): number =>
  Object.values(counts).reduce((sum = 0, count = 0) => sum + count, 0) ?? 0;

export function countClient(counts: Counts, client: string, count = 1): void {
  if (client in counts || Object.keys(counts).length < CLIENTS_MAX_COUNT)
    counts[client] = (counts[client] ?? 0) + count;
}

export function addNames<Name>(list: Name[], ...names: readonly Name[]): void {
  for (const name of names) if (list.length < NAMES_MAX_COUNT && !list.includes(name)) list.push(name);
}

export function addFailed(tally: Tally, client: string, reason: Reason, count = 1): void {
  tally.samples += count;
  tally.reasons[reason] = (tally.reasons[reason] ?? 0) + count;
  countClient(tally.clients, client, count);
  // With `failOpen`, a pool whose backends are all down still tries them.
  if (reason === 'no-backend' || reason === 'upstream-connect-failure') addNames(tally.strandedClients, client);
}

export function addTally(sum: Tally, other: Tally): void {
  for (const field of ['answered', 'served', 'failures', 'doubtful', 'samples'] as const) sum[field] += other[field];
  for (const field of ['hasWorked', 'wasServed'] as const) sum[field] ||= other[field];
  for (const field of ['failedTargets', 'servedTargets', 'failedOffers', 'acceptedOffers'] as const)
    addNames(sum[field], ...other[field]);
  const reasons: Counts = sum.reasons;
  for (const [reason, count] of Object.entries(other.reasons)) reasons[reason] = (reasons[reason] ?? 0) + count;
  for (const field of ['clients', 'handshakes'] as const)
    for (const [client, count] of Object.entries(other[field])) countClient(sum[field], client, count);
  for (const field of ['strandedClients', 'openClients', 'causeIds', 'nodes'] as const)
    addNames(sum[field], ...other[field]);
}
