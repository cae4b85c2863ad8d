/**
 * Decides which submitted resources are in use. A resource is validated when it changes, and again when something that
 * it needs has changed, so the work of a command does not depend on the number of other resources.
 */
import { LEVEL_OF } from '@flotilla/shared';
import type { Context } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { State } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import { reviewEndpoints } from './endpoints.ts';
import { reviewHost } from './hosts.ts';
import { reviewItem } from './items.ts';
import { resourceKey } from './reads.ts';
import { addressRank, reviewAddress } from './requested-addresses.ts';
import type { ResourceKey } from './resources.ts';
import type { Review, Reviewer } from './reviewer.ts';
import { reviewRoute } from './routes.ts';
import type { Rejection, SubmissionRow } from './tables.ts';

type Kind = ResourceKey['kind'];

/** A resource can refer only to the kinds before its own. */
export const KINDS_IN_ORDER = [
  'address',
  'secret',
  'certificate',
  'pool',
  'endpoints',
  'listener',
  'route',
  'host',
] as const;

const REVIEWERS: Readonly<Record<Kind, Reviewer>> = {
  address: reviewAddress,
  secret: (context, row) => reviewItem(context, row, 'secrets'),
  certificate: (context, row) => reviewItem(context, row, 'certificates'),
  pool: (context, row) => reviewItem(context, row, 'pools'),
  endpoints: reviewEndpoints,
  listener: (context, row) => reviewItem(context, row, 'listeners'),
  route: reviewRoute,
  host: reviewHost,
};

/** Collects the resources that one command affects. */
export class ReviewQueue {
  readonly #context: Context;
  readonly #due = new Map<Kind, Set<string>>(KINDS_IN_ORDER.map((kind) => [kind, new Set()]));
  /** Expanded once for each batch, because many resources can announce the same change. */
  readonly #announced = new Set<string>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Does nothing if no provider has submitted the resource. */
  add(key: string): void {
    const row = this.#context.state.submissions.get(key);
    if (row !== undefined) this.#due.get(row.kind)?.add(key);
  }

  /** Queues all resources that have `need` among their needs. */
  announce(need: string): void {
    this.#announced.add(need);
  }

  run(): void {
    const { state, changes } = this.#context;
    for (;;) {
      for (const need of this.#announced) for (const key of state.derived.dependents.get(need) ?? []) this.add(key);
      this.#announced.clear();
      const due = [...this.#due.values()].find((keys) => keys.size > 0);
      if (due === undefined) return;
      // The order of the derived index differs between nodes.
      const rows = [...due].sort(byCodeUnit).flatMap((key) => state.submissions.get(key) ?? []);
      due.clear();
      changes.notify('provided', true);
      for (const row of rows.sort((a, b) => rank(a) - rank(b))) {
        const review = REVIEWERS[row.kind](this.#context, row);
        record(state, row, review);
        for (const need of review.changed) this.announce(need);
      }
    }
  }
}

/** A resource may have been rejected only for a field of the new level, and its provider will not submit it again. */
export function reviewRejected(context: Context): void {
  // Older versions apply the entries of lower levels without this review.
  if (clusterLevel(context.state) < LEVEL_OF.reviewAfterRaise) return;
  const queue = new ReviewQueue(context);
  for (const key of context.state.rejections.keys()) queue.add(key);
  queue.run();
}

/** Removals come first, because they make room. */
function rank({ kind, claims: [first] }: SubmissionRow): number {
  if (first === undefined) return -1;
  return kind === 'address' ? addressRank(first.value) : 0;
}

function record(state: State, row: SubmissionRow, review: Review): void {
  const { kind, name, claims } = row;
  const key = resourceKey(row);
  const needs = claims.length === 0 ? [] : [...new Set(review.needs)];
  if (needs.length !== row.needs.length || needs.some((need, at) => need !== row.needs[at])) {
    unlink(state, key, row.needs);
    link(state, key, needs);
    state.submissions.set(key, { ...row, needs });
  }
  if (claims.length === 0) state.submissions.delete(key);
  const rejections = claims.flatMap(({ provider, node, object }, at): Rejection[] => {
    const reason = review.reasons[at] ?? null;
    return reason === null ? [] : [{ kind, name, provider, ...(node === undefined ? {} : { node }), object, reason }];
  });
  if (rejections.length > 0) state.rejections.set(key, rejections);
  else state.rejections.delete(key);
}

function link({ derived: { dependents } }: State, key: string, needs: readonly string[]): void {
  for (const need of needs) dependents.set(need, (dependents.get(need) ?? new Set<string>()).add(key));
}

function unlink({ derived: { dependents } }: State, key: string, needs: readonly string[]): void {
  for (const need of needs) {
    const keys = dependents.get(need);
    keys?.delete(key);
    if (keys?.size === 0) dependents.delete(need);
  }
}

export function rebuildDependents(state: State): void {
  state.derived.dependents.clear();
  for (const [key, { needs }] of state.submissions.entries()) link(state, key, needs);
}
