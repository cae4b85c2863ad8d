/** Shortens the findings of a large cluster, in which hundreds of passed checks would hide a failure. */
import { LISTED_NODES_COUNT } from '../output/index.ts';
import type { CheckResult } from './check-result.ts';

/** Merges what many nodes have in common. Warnings and failures keep the names of their nodes, and come last. */
export function condense(found: readonly CheckResult[]): readonly CheckResult[] {
  const nodesOf = (group: readonly CheckResult[]): string[] => [...new Set(group.flatMap(({ node }) => node ?? []))];
  if (nodesOf(found).length <= LISTED_NODES_COUNT) return found;
  const problems = found.filter(({ fix }) => fix !== null);
  // A check can have several findings for a node, and has passed there only if none of them is a problem.
  const troubled = new Set(problems.map(({ check, node }) => `${check} ${node}`));
  const others = found.filter(
    ({ check, node, fix }) => fix === null && (node === null || !troubled.has(`${check} ${node}`)),
  );
  const groups = Map.groupBy([...others, ...problems], ({ status, check, node, message, fix }) =>
    JSON.stringify([status, check, node === null, fix, status === 'ok' && node !== null ? '' : message]),
  );
  return [...groups.values()].flatMap((group) => {
    const [first] = group;
    const nodes = nodesOf(group);
    if (first === undefined || nodes.length < 2) return group;
    if (first.status === 'ok') return { ...first, node: null, message: `passed on ${nodes.length} nodes` };
    return { ...first, node: null, message: `${first.message} (on ${nodes.join(', ')})` };
  });
}
