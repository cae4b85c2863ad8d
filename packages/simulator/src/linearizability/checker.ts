/**
 * Checks whether a history is linearizable. It uses Wing and Gong's search ("Testing and verifying concurrent objects",
 * 1993), Lowe's memoization of (completed operations, state) pairs, and Porcupine's partitioning by key and doubly
 * linked list of calls and returns.
 *
 * The search walks the calls and returns in time order. Any call before the first return may take effect next. Choosing
 * one removes its call and return from the list, and restarts at the front. Reaching a return means that its operation
 * should have taken effect already, so the search backtracks.
 */
import type { Model, Operation } from './history.ts';

export type Linearizability = 'linearizable' | 'not-linearizable' | 'undecided';

export interface KeyResult<TInput, TOutput> {
  readonly key: string;
  readonly verdict: Linearizability;
  readonly operations: readonly Operation<TInput, TOutput>[];
  /** The longest valid order that the search found, as indexes into `operations`. */
  readonly longestOrder: readonly number[];
}

export interface CheckResult<TInput, TOutput> {
  /** The worst verdict of any key. */
  readonly verdict: Linearizability;
  readonly keys: readonly KeyResult<TInput, TOutput>[];
}

export interface CheckLimits {
  /** Maximum search steps per key. If it is reached, the verdict is `undecided`. */
  readonly maxSteps: number;
}

const DEFAULT_LIMITS: CheckLimits = { maxSteps: 20_000_000 };

/** Checks each key of a history separately. A malformed history does not make it throw. */
export function checkHistory<TState, TInput, TOutput>(
  model: Model<TState, TInput, TOutput>,
  history: readonly Operation<TInput, TOutput>[],
  limits: CheckLimits = DEFAULT_LIMITS,
): CheckResult<TInput, TOutput> {
  const byKey = Map.groupBy(history, ({ input }) => model.keyOf(input));
  const keys = [...byKey].map(([key, operations]) => checkKey(model, key, operations, limits));
  const worst = (verdict: Linearizability): boolean => keys.some((result) => result.verdict === verdict);
  const verdict = worst('not-linearizable') ? 'not-linearizable' : worst('undecided') ? 'undecided' : 'linearizable';
  return { verdict, keys };
}

/** A list node for a call or a return. A call's `match` is its return, and a return's is null. */
interface Node {
  readonly id: number;
  match: Node | null;
  previous: Node | null;
  next: Node | null;
}

function checkKey<TState, TInput, TOutput>(
  model: Model<TState, TInput, TOutput>,
  key: string,
  operations: readonly Operation<TInput, TOutput>[],
  limits: CheckLimits,
): KeyResult<TInput, TOutput> {
  const head = listOf(operations);
  const seen = new Set<string>();
  const done = new Uint8Array(operations.length);
  const order: { readonly node: Node; readonly before: TState }[] = [];
  let state = model.initial(key);
  let longest: number[] = [];
  let node = head.next;
  const result = (verdict: Linearizability): KeyResult<TInput, TOutput> => ({
    key,
    verdict,
    operations,
    longestOrder: longest,
  });

  for (let steps = 0; head.next !== null; steps += 1) {
    if (steps >= limits.maxSteps) return result('undecided');
    if (node !== null && node.match !== null) {
      const operation = operations[node.id];
      const after = operation && model.step(state, operation.input, operation.output);
      if (after !== undefined && remember(seen, done, node.id, model.fingerprint(after))) {
        order.push({ node, before: state });
        if (order.length > longest.length) longest = order.map((item) => item.node.id);
        state = after;
        done[node.id] = 1;
        lift(node);
        node = head.next;
      } else {
        node = node.next;
      }
      continue;
    }
    // This is a return whose operation has not taken effect. Undo the last choice and continue after it.
    const last = order.pop();
    if (last === undefined) return result('not-linearizable');
    state = last.before;
    done[last.node.id] = 0;
    unlift(last.node);
    node = last.node.next;
  }
  return result('linearizable');
}

/** Memoizes a set of completed operations with its resulting state. Returns false if that pair was already explored. */
function remember(seen: Set<string>, done: Uint8Array, id: number, state: string): boolean {
  done[id] = 1;
  const fingerprint = `${packBits(done)}|${state}`;
  done[id] = 0;
  if (seen.has(fingerprint)) return false;
  seen.add(fingerprint);
  return true;
}

function packBits(bits: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bits.length; at += 16) {
    let word = 0;
    for (let bit = 0; bit < 16; bit += 1) word |= (bits[at + bit] ?? 0) << bit;
    text += String.fromCharCode(word);
  }
  return text;
}

/**
 * Links calls and returns in time order after a sentinel. At equal times calls come first, so the operations overlap.
 */
function listOf(operations: readonly Operation<unknown, unknown>[]): Node {
  const ends: { readonly at: number; readonly isReturn: boolean; readonly node: Node }[] = [];
  for (const [id, operation] of operations.entries()) {
    const returned: Node = { id, match: null, previous: null, next: null };
    const called: Node = { id, match: returned, previous: null, next: null };
    ends.push({ at: operation.calledAt, isReturn: false, node: called });
    ends.push({ at: operation.returnedAt, isReturn: true, node: returned });
  }
  ends.sort((a, b) => (a.at === b.at ? Number(a.isReturn) - Number(b.isReturn) : a.at - b.at));
  const head: Node = { id: -1, match: null, previous: null, next: null };
  let last = head;
  for (const { node } of ends) {
    last.next = node;
    node.previous = last;
    last = node;
  }
  return head;
}

function lift(called: Node): void {
  unlink(called);
  if (called.match !== null) unlink(called.match);
}

function unlift(called: Node): void {
  if (called.match !== null) relink(called.match);
  relink(called);
}

function unlink(node: Node): void {
  if (node.previous !== null) node.previous.next = node.next;
  if (node.next !== null) node.next.previous = node.previous;
}

function relink(node: Node): void {
  if (node.previous !== null) node.previous.next = node;
  if (node.next !== null) node.next.previous = node;
}
