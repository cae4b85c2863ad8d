/** Keeps the addresses of Services, Ingresses and Gateways away from nodes that do not reach the pods. */
import type { ReadonlyState } from '../../../state/state.ts';
import { allocatedIp } from '../../configuration/state/index.ts';

interface Node {
  readonly id: string;
  /** Names of the addresses that it can hold. */
  readonly can: ReadonlySet<string>;
}

/** Returns the allocated addresses that one of `nodes` can hold while it reaches the pods. */
export function servedWithPods(state: ReadonlyState, nodes: readonly Node[]): Set<string> {
  const names = new Set(nodes.flatMap(({ id, can }) => (state.steerers.get(id)?.pods === 'reached' ? [...can] : [])));
  return new Set(names.values().filter((name) => allocatedIp(state, name) !== undefined));
}

/** A node loses an address only to one that is known to do better, so every address keeps a candidate. */
export function limitToPodNetwork<T extends Node>(state: ReadonlyState, nodes: T[]): T[] {
  const lacksPods = ({ id }: Node): boolean => state.steerers.get(id)?.pods === 'unreached';
  if (!nodes.some(lacksPods)) return nodes;
  const served = servedWithPods(state, nodes);
  return nodes.map((node) => (lacksPods(node) ? { ...node, can: node.can.difference(served) } : node));
}
