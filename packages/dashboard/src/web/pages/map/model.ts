/** Combines the graph, its readings and the user's choices into what the map shows. */
import { type Box, type BoxOptions, chooseBoxes } from './boxes.ts';
import { connect, type Edge } from './edges.ts';
import { type Graph, type Part, pathsThrough } from './graph.ts';
import { problems } from './narrowing.ts';

/** The parts on the path of a URL. */
export interface TracedPath {
  readonly parts: ReadonlySet<Part>;
  /** Those that need a box of their own. This leaves out the many backends that a pool can choose from. */
  readonly pinned: readonly Part[];
}

export interface ModelOptions extends Pick<BoxOptions, 'read' | 'grouping' | 'opened' | 'previous'> {
  /** Each set narrows the map to its parts. Null has no effect. */
  readonly scopes: readonly (ReadonlySet<Part> | null)[];
  readonly hasOnlyProblems: boolean;
  readonly selectedId: string;
  readonly traced: TracedPath | null;
}

export interface Model {
  readonly boxes: readonly Box[];
  readonly edges: readonly Edge[];
  readonly selected: Box | null;
  /** The boxes on the paths through the selected box, or else on the path of the URL. Null if there is neither. */
  readonly lit: ReadonlySet<Box> | null;
  /** The number of routes that pass the filters. */
  readonly routeCount: number;
  /** To be passed as `previous` to the next update. */
  readonly weights: ReadonlyMap<string, number>;
}

/** A route needs the boxes of its listener and its pools, and a backend that of its pool. */
function withContext(part: Part | undefined): readonly Part[] {
  if (part === undefined) return [];
  if (part.subject.kind === 'route') return [...part.inputs, part, ...part.outputs];
  return part.subject.kind === 'backend' ? [...part.inputs, part] : [part];
}

export function buildModel(graph: Graph, options: ModelOptions): Model {
  const { read, scopes, hasOnlyProblems, selectedId, traced } = options;
  const [first, ...others] = [...scopes, hasOnlyProblems ? problems(graph, read) : null].filter((set) => set !== null);
  const matching = first && others.reduce((all, set) => all.intersection(set), first);
  // The path of a URL is shown even if the filters exclude it.
  const kept = (traced === null ? matching : matching?.union(traced.parts)) ?? null;
  const pinned = new Set([...withContext(graph.byId.get(selectedId)), ...(traced?.pinned ?? [])]);
  const chosen = chooseBoxes(graph, { ...options, kept, pinned });
  const { boxes, boxOf, weights } = chosen;

  const selected = boxes.find(({ id }) => id === selectedId) ?? null;
  const litParts = selected === null ? traced?.parts : pathsThrough(selected.parts);
  const lit = new Set(selected === null ? [] : [selected]);
  for (const { index } of litParts ?? []) {
    const box = boxOf[index];
    if (box !== undefined) lit.add(box);
  }
  for (const box of boxes) if (box.column === 'filters' && box.parent !== null && lit.has(box.parent)) lit.add(box);
  const routeCount = graph.byKind.route.reduce((sum, { index }) => sum + Number(boxOf[index] !== undefined), 0);
  return { boxes, edges: connect(graph, chosen, read), selected, lit: litParts ? lit : null, routeCount, weights };
}
