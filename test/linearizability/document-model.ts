/**
 * Models the configuration as one versioned object: the weights of several backends and their shared revision. It
 * cannot be checked key by key, because writing one weight changes the revision that a compare-and-set on another
 * expects.
 *
 * Each weight is a register (`write`, `read`) with compare-and-set (If-Match), and one is a counter (`add`). Increments
 * are not idempotent, which exposes any that is applied twice, or applied although it was reported as rejected.
 */
import type { Model } from '@flotilla/simulator';

export type DocumentInput =
  | { readonly op: 'read'; readonly key: string }
  | { readonly op: 'write'; readonly key: string; readonly value: number }
  | { readonly op: 'compare-and-set'; readonly key: string; readonly expected: number; readonly value: number }
  | { readonly op: 'add'; readonly key: string };

/** `mismatch` means that the expected revision was not current. `add` returns the new value. */
export type DocumentOutput =
  | { readonly value: number; readonly revision: number }
  | { readonly revision: number }
  | { readonly mismatch: true };

export interface DocumentState {
  readonly weights: Readonly<Record<string, number>>;
  /** Null after an indeterminate write has taken effect, until the next response reveals the revision. */
  readonly revision: number | null;
  /** Lower bound of the revision. */
  readonly floor: number;
}

function fits(state: DocumentState, revision: number): boolean {
  return state.revision === null ? revision > state.floor : revision === state.revision;
}

function at(state: DocumentState, revision: number): DocumentState {
  return { weights: state.weights, revision, floor: revision };
}

function written(
  state: DocumentState,
  change: { readonly key: string; readonly value: number },
  output: DocumentOutput | null,
): DocumentState | undefined {
  const weights = { ...state.weights, [change.key]: change.value };
  if (output === null) return { weights, revision: null, floor: state.floor };
  if (!('revision' in output) || output.revision <= state.floor) return undefined;
  return { weights, revision: output.revision, floor: output.revision };
}

/** Creates the model with the given initial weights and revision. */
export function documentModel(start: {
  readonly weights: Readonly<Record<string, number>>;
  readonly revision: number;
}): Model<DocumentState, DocumentInput, DocumentOutput> {
  return {
    keyOf: () => 'document',
    initial: () => ({ weights: start.weights, revision: start.revision, floor: start.revision }),
    step(state, input, output) {
      switch (input.op) {
        case 'write':
          return written(state, input, output);
        case 'add': {
          const value = (state.weights[input.key] ?? 0) + 1;
          if (output !== null && (!('value' in output) || output.value !== value)) return undefined;
          return written(state, { key: input.key, value }, output);
        }
        case 'read':
          if (output === null) return state;
          if (!('value' in output) || output.value !== state.weights[input.key]) return undefined;
          return fits(state, output.revision) ? at(state, output.revision) : undefined;
        case 'compare-and-set':
          return compareAndSet(state, input, output);
      }
    },
    fingerprint: ({ weights, revision, floor }) =>
      `${Object.values(weights).join(',')}@${revision === null ? `>${floor}` : revision}`,
    describe(input, output) {
      const result = output === null ? '?' : JSON.stringify(output);
      if (input.op === 'read') return `read ${input.key} → ${result}`;
      if (input.op === 'write') return `${input.key} := ${input.value} → ${result}`;
      if (input.op === 'add') return `${input.key} += 1 → ${result}`;
      return `${input.key} := ${input.value} if ${input.expected} → ${result}`;
    },
  };
}

function compareAndSet(
  state: DocumentState,
  input: DocumentInput & { readonly op: 'compare-and-set' },
  output: DocumentOutput | null,
): DocumentState | undefined {
  if (output !== null && 'mismatch' in output) return state.revision === input.expected ? undefined : state;
  if (!fits(state, input.expected)) return output === null ? state : undefined;
  return written(at(state, input.expected), input, output);
}
