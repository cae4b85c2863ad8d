/**
 * Reads the `spec` of ListenerSettings and RouteFilters. The API server does not validate it, so the status holds the
 * last valid one, where every leader finds it after an invalid edit.
 */
import { isDeepStrictEqual } from 'node:util';
import { findContentErrors } from '@flotilla/controlplane/content-checks';
import { type ErrorDetail, isObject } from '@flotilla/shared';
import { ListenerSchema, RouteSchema } from '@flotilla/shared/schema';
import { canonicalize } from '@flotilla/shared/yaml';
import type { Condition } from './gateway/types.ts';
import type { KubernetesObject } from './translator.ts';

export type Spec = Readonly<Record<string, unknown>>;

export interface OwnObject extends KubernetesObject {
  readonly spec?: Spec;
  readonly status?: { readonly conditions?: readonly Condition[]; readonly lastValidSpec?: Spec };
}

export interface SpecRules<T> {
  /** The part of the configuration whose fields the spec has. */
  readonly kind: keyof typeof SCHEMAS;
  /** Validates a canonical spec. Returns the errors as text if it is invalid. */
  readonly check: (spec: Spec) => T | string;
  /** Returns the parts of a spec, valid or not, that may decide about access. */
  readonly accessOf: (spec: Spec) => Spec;
}

export interface Reading<T> {
  /** The errors as text if nothing can be used. */
  readonly result: T | string;
  /** The errors of the spec if `result` comes from the last valid one. */
  readonly ignoredEdit: string | null;
  readonly lastValidSpec: Spec | undefined;
}

const SCHEMAS = { listener: ListenerSchema, route: RouteSchema };
const ERRORS_SHOWN_COUNT = 5;

export function readSpec<T extends object>(object: OwnObject, { kind, check, accessOf }: SpecRules<T>): Reading<T> {
  const read = (given: Spec): { readonly spec: Spec; readonly result: T | string } => {
    const { value, errors: refused } = canonicalize(SCHEMAS[kind], given);
    const spec = value as Spec;
    // These errors come first, because the others can quote a misplaced key.
    const errors = [...findContentErrors({ kind, value: spec }), ...refused];
    return { spec, result: errors.length > 0 ? describeErrors(errors) : check(spec) };
  };
  const { spec, result } = read(object.spec ?? {});
  if (typeof result !== 'string') return { result, ignoredEdit: null, lastValidSpec: spec };
  const lastValidSpec = object.status?.lastValidSpec;
  // No part of an invalid edit applies, because wrong indentation can make a restriction look removed.
  const keepsAccess = lastValidSpec !== undefined && isDeepStrictEqual(accessOf(spec), accessOf(lastValidSpec));
  // Flotilla may not be the only writer of the status, so its content is validated too.
  const used = keepsAccess ? read(lastValidSpec).result : result;
  if (typeof used === 'string') return { result, ignoredEdit: null, lastValidSpec };
  const ignoredEdit = `${result.replace(/\.$/, '')}. The last valid settings stay in use.`;
  return { result: used, ignoredEdit, lastValidSpec };
}

export function describeErrors(errors: readonly ErrorDetail[]): string {
  return errors
    .slice(0, ERRORS_SHOWN_COUNT)
    .map(({ path, message }) => `spec.${path.replace(/^(listeners\[0](\.routes\[0])?)?\./, '')}: ${message}`)
    .join('; ');
}

/** Backends may rely on the headers of requests for access, and an unknown type may be a misspelled restriction. */
export const changesOnlyResponses = (filter: unknown): boolean =>
  isObject(filter) && (filter['type'] === 'compress' || (filter['type'] === 'headers' && !('request' in filter)));
