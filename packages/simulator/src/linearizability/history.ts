/**
 * Histories of concurrent operations, and the sequential models that they are checked against. A history records what
 * clients observed: when each operation was called, when it returned, and its result.
 */

/** One operation of one client. All clients' times must come from the same monotonic clock, in any unit. */
export interface Operation<TInput, TOutput> {
  readonly client: number;
  readonly input: TInput;
  /**
   * Null if the outcome is unknown, as after a timeout. The operation may have taken effect at any later time,
   * or never.
   */
  readonly output: TOutput | null;
  readonly calledAt: number;
  /** Infinity if the outcome is unknown. */
  readonly returnedAt: number;
}

/** The sequential specification of an object. */
export interface Model<TState, TInput, TOutput> {
  /**
   * Returns the key of an operation. Keys are independent and checked separately (locality: Herlihy and Wing,
   * theorem 1).
   */
  keyOf(input: TInput): string;
  initial(key: string): TState;
  /**
   * Returns the next state, or undefined if a correct object could not return `output`.
   * A null `output` matches any result.
   */
  step(state: TState, input: TInput, output: TOutput | null): TState | undefined;
  /** Serializes a state. Equal states must give equal strings. */
  fingerprint(state: TState): string;
  describe(input: TInput, output: TOutput | null): string;
}

/** An operation on a versioned register, which models a resource with If-Match. Every write increases the version. */
export type RegisterInput =
  | { readonly op: 'read'; readonly key: string }
  | { readonly op: 'write'; readonly key: string; readonly value: number }
  | { readonly op: 'compare-and-set'; readonly key: string; readonly expected: number; readonly value: number };

/** The result of a register operation. `mismatch`: a compare-and-set failed because the version differed. */
export type RegisterOutput =
  | { readonly value: number; readonly version: number }
  | { readonly version: number }
  | { readonly mismatch: true };

export interface RegisterState {
  readonly value: number;
  /** Null after a write with an unknown outcome took effect, until a later result reveals the version. */
  readonly version: number | null;
  /** Lower bound of the version. */
  readonly floor: number;
}

function versionFits(state: RegisterState, version: number): boolean {
  return state.version === null ? version > state.floor : version === state.version;
}

function written(state: RegisterState, value: number, output: RegisterOutput | null): RegisterState | undefined {
  if (output === null) return { value, version: null, floor: state.floor };
  if (!('version' in output) || output.version <= state.floor) return undefined;
  return { value, version: output.version, floor: output.version };
}

/** Returns the model of registers that start with the given value and version. */
export function registerModel(start: {
  readonly value: number;
  readonly version: number;
}): Model<RegisterState, RegisterInput, RegisterOutput> {
  return {
    keyOf: (input) => input.key,
    initial: () => ({ value: start.value, version: start.version, floor: start.version }),
    step(state, input, output) {
      if (input.op === 'write') return written(state, input.value, output);
      if (input.op === 'read') {
        if (output === null) return state;
        if (!('value' in output) || output.value !== state.value || !versionFits(state, output.version))
          return undefined;
        return { value: state.value, version: output.version, floor: output.version };
      }
      if (output !== null && 'mismatch' in output) {
        return state.version !== null && state.version === input.expected ? undefined : state;
      }
      const matches = versionFits(state, input.expected);
      if (!matches) return output === null ? state : undefined;
      return written({ ...state, floor: input.expected }, input.value, output);
    },
    fingerprint: (state) => `${state.value}@${state.version ?? `>${state.floor}`}`,
    describe(input, output) {
      const result = output === null ? '?' : JSON.stringify(output);
      if (input.op === 'read') return `read ${input.key} → ${result}`;
      if (input.op === 'write') return `${input.key} := ${input.value} → ${result}`;
      return `${input.key}: ${input.expected} ⇒ ${input.value} → ${result}`;
    },
  };
}

/** An operation on a counter. Additions are not idempotent, so one that is applied twice is detected. */
export type CounterInput =
  | { readonly op: 'read'; readonly key: string }
  | { readonly op: 'add'; readonly key: string; readonly amount: number };

/** The value after the operation. */
export type CounterOutput = { readonly value: number };

export const counterModel: Model<number, CounterInput, CounterOutput> = {
  keyOf: (input) => input.key,
  initial: () => 0,
  step(state, input, output) {
    const next = input.op === 'add' ? state + input.amount : state;
    return output === null || output.value === next ? next : undefined;
  },
  fingerprint: (state) => String(state),
  describe(input, output) {
    const result = output === null ? '?' : output.value;
    return input.op === 'read' ? `read ${input.key} → ${result}` : `${input.key} += ${input.amount} → ${result}`;
  },
};
