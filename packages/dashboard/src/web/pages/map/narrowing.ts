/** Narrows the map to the paths that match a search or have a problem. */
import { type Graph, type Part, reachable } from './graph.ts';
import { type Readings, severity } from './readings.ts';

/** Each word of a search is one bit of a small integer. */
const WORDS_MAX_COUNT = 30;

const textsByGraph = new WeakMap<Graph, readonly string[]>();

function searchText({ subject, title, note, owner }: Part): string {
  const source = owner === undefined ? 'cluster' : `${owner.provider} ${owner.object}`;
  switch (subject.kind) {
    case 'address':
      return `${title} ${subject.dnsNames.join(' ')} ${subject.virtual?.name ?? ''}`;
    case 'listener':
      return `${title} ${note} ${subject.listener.filters.join(' ')} ${owner === undefined ? '' : source}`;
    case 'route': {
      const { name = '', conditions, filters, action, response } = subject.route;
      const outcome = response === '' ? '' : `${action} ${response}`;
      return `${title} ${name} ${conditions.join(' ')} ${filters.join(' ')} ${outcome} ${source}`;
    }
    case 'pool':
      return `${title} ${source}`;
    case 'backend':
      return `${subject.backend.id} ${subject.backend.address} ${owner === undefined ? '' : source}`;
  }
}

/** Returns the parts of all paths on which each word occurs somewhere, such as one in a route and one in a backend. */
export function search(graph: Graph, query: string): Set<Part> | null {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean).slice(0, WORDS_MAX_COUNT);
  if (words.length === 0) return null;
  const texts = textsByGraph.get(graph) ?? graph.parts.map((part) => searchText(part).toLowerCase());
  textsByGraph.set(graph, texts);
  const all = 2 ** words.length - 1;
  const own = texts.map((text) => words.reduce((bits, word, at) => (text.includes(word) ? bits | (1 << at) : bits), 0));
  const union = (bits: readonly number[], parts: readonly Part[]): number =>
    parts.reduce((sum, { index }) => sum | (bits[index] ?? 0), 0);

  const below = [...own];
  const reversed = graph.parts.toReversed();
  for (const { index, outputs } of reversed) below[index] = (own[index] ?? 0) | union(below, outputs);
  // A part passes words downstream only if one of its paths can still match. Otherwise a pool would match because
  // one of its routes has the first word and another has the second.
  const above = own.map(() => 0);
  for (const { index, inputs } of graph.parts) {
    const bits = (own[index] ?? 0) | union(above, inputs);
    if ((bits | (below[index] ?? 0)) === all) above[index] = bits;
  }
  const found = new Set<Part>();
  for (const part of reversed) {
    const bits = above[part.index] ?? 0;
    const canMatch = (bits | (below[part.index] ?? 0)) === all;
    if (bits === all || (canMatch && part.outputs.some((next) => found.has(next)))) found.add(part);
  }
  return found;
}

/** Returns the parts that have a problem and what leads to them. A route keeps its pools, or it would seem to end. */
export function problems(graph: Graph, read: Readings): Set<Part> {
  const troubled = graph.parts.filter((part) => severity(read(part)) > 0);
  const found = reachable(troubled, 'inputs');
  for (const { subject, outputs } of troubled)
    if (subject.kind === 'route') for (const pool of outputs) found.add(pool);
  return found;
}
