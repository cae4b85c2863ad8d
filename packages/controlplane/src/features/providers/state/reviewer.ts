/** The interface of the functions that put one kind of submitted resource into use, and what they have in common. */
import { type ErrorDetail, isSame } from '@flotilla/shared';
import { checkShape, ErrorCollector } from '@flotilla/shared/schema';
import type { TSchema } from 'typebox';
import type { Context } from '../../../state/context.ts';
import { TEXT_MAX_CHARS } from '../../../state/limits.ts';
import type { Owner } from '../../configuration/state/index.ts';
import type { ResourceKey } from './resources.ts';
import type { Claim, SubmissionRow } from './tables.ts';

const REPORTED_ERRORS_MAX_COUNT = 3;

export interface Review {
  /** For each claim, why it is not in use, or null. */
  readonly reasons: readonly (string | null)[];
  /** What the result depends on: keys of resources, and results of `roomFor`. */
  readonly needs: readonly string[];
  /** The needs of other resources that this review has affected. */
  readonly changed: readonly string[];
}

/** Writes or removes the rows of one resource. It has no claims if the last source has withdrawn it. */
export type Reviewer = (context: Context, row: SubmissionRow) => Review;

export type Attempt<T> = { readonly value: T } | { readonly reason: string };

/** The need of a resource that waits for another of its kind to release a port, an address or part of a limit. */
export function roomFor(kind: ResourceKey['kind']): string {
  return `room for ${kind}`;
}

interface Selection<T> {
  readonly winner: { readonly value: T; readonly owner: Owner } | undefined;
  readonly reasons: readonly (string | null)[];
}

/** Selects the oldest claim that `attempt` accepts. Later claims count as in use if they are equal to it. */
export function selectClaim<T>(claims: readonly Claim[], attempt: (claim: Claim) => Attempt<T>): Selection<T> {
  const reasons: (string | null)[] = [];
  for (const [at, claim] of claims.entries()) {
    const result = claim.error === undefined ? attempt(claim) : { reason: claim.error };
    if ('reason' in result) {
      reasons.push(result.reason);
      continue;
    }
    const where = claim.node === undefined ? '' : ` on node ${claim.node}`;
    const taken = `${ownerText(claim)}${where} already defines it differently; make them equal, or use another name`;
    const others = claims
      .slice(at + 1)
      .map((other) => (other.fingerprint === claim.fingerprint || isSame(other.value, claim.value) ? null : taken));
    return { winner: { value: result.value, owner: claimOwner(claim) }, reasons: [...reasons, null, ...others] };
  }
  return { winner: undefined, reasons };
}

export function claimOwner({ provider, object }: Claim): Owner {
  return { provider, object };
}

export function ownerText({ provider, object }: Owner): string {
  return `${object} (${provider})`;
}

/** Validates the value of a claim against a schema. */
export function readShape<T>(schema: TSchema, value: unknown): Attempt<T> {
  const errors = new ErrorCollector();
  const shaped = checkShape(schema, value ?? {}, errors) as T;
  return errors.any ? rejected(errors.all()) : { value: shaped };
}

/** `prefix` is removed from the start of the paths. */
export function rejected(errors: readonly ErrorDetail[], prefix = /^/): { readonly reason: string } {
  const texts = errors.slice(0, REPORTED_ERRORS_MAX_COUNT).map(({ path, message }) => {
    const field = path.replace(prefix, '');
    return field === '' ? message : `${field}: ${message}`;
  });
  return { reason: texts.join('; ').slice(0, TEXT_MAX_CHARS) };
}
