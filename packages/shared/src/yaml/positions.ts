/**
 * Finds the line and column of a value in YAML or JSON text. It parses the text a second time, so that documents
 * without errors do not pay for positions.
 */
import type { Event } from 'js-yaml';
import { blankJsonComments } from './json-comments.ts';
import { jsYaml, MERGE_KEY } from './libraries.ts';

/** Both numbers start at 1. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

/** A field name or a list index. */
export type Step = string | number;

interface Node {
  /** Negative for an empty value. */
  readonly offset: number;
  /** The items of a list, or the keys and values of a map in turn. */
  readonly children: Node[];
  readonly isMap?: boolean;
  readonly text?: string;
}

export class Positions {
  readonly #root: Node | undefined;
  readonly #lineStarts: readonly number[];

  constructor(text: string) {
    this.#root = treeOf(blankJsonComments(text));
    this.#lineStarts = [0, ...Array.from(text.matchAll(/\r\n?|\n/g), (found) => found.index + found[0].length)];
  }

  /**
   * Returns the position of a field's key or of a list item. For a value that comes from an alias, it is that of the
   * anchor. For a missing value, it is that of the closest parent.
   */
  of(steps: readonly Step[]): Position {
    let node = this.#root;
    let offset = Math.max(0, node?.offset ?? 0);
    for (const step of steps) {
      if (node === undefined) break;
      const item = typeof step === 'number' && node.isMap !== true ? node.children[step] : undefined;
      const [key, value] = typeof step === 'string' ? (fieldOf(node, step, new Set()) ?? []) : [item, item];
      if (key !== undefined && key.offset >= 0) offset = key.offset;
      node = value;
    }
    let [line, end] = [0, this.#lineStarts.length];
    while (end - line > 1) {
      const middle = (line + end) >>> 1;
      if ((this.#lineStarts[middle] ?? 0) <= offset) line = middle;
      else end = middle;
    }
    return { line: line + 1, column: offset - (this.#lineStarts[line] ?? 0) + 1 };
  }
}

/** Returns the key and the value. `searched` prevents exponential work in nested merges. */
function fieldOf(map: Node, name: string, searched: Set<Node>): readonly Node[] | null {
  if (map.isMap !== true || searched.has(map)) return null;
  searched.add(map);
  const { children } = map;
  const at = children.findIndex(({ text }, index) => index % 2 === 0 && text === name);
  if (at >= 0) return children.slice(at, at + 2);
  const merged = children.filter((_, index) => index % 2 === 1 && children[index - 1]?.text === MERGE_KEY);
  for (const source of merged.flatMap((node) => (node.isMap === true ? [node] : node.children))) {
    const field = fieldOf(source, name, searched);
    if (field !== null) return field;
  }
  return null;
}

function treeOf(text: string): Node | undefined {
  const { EVENT_ID, getScalarValue, SCALAR_STYLE } = jsYaml();
  const stream: Node = { offset: 0, children: [] };
  const open = [stream];
  const anchors = new Map<string, Node>();
  for (const event of eventsOf(text)) {
    if (event.type === EVENT_ID.DOCUMENT) continue;
    if (event.type === EVENT_ID.POP) {
      open.pop();
      continue;
    }
    const siblings = open.at(-1)?.children ?? [];
    const anchor = text.slice(event.anchorStart, event.anchorEnd);
    if (event.type === EVENT_ID.ALIAS) {
      siblings.push(anchors.get(anchor) ?? { offset: event.anchorStart, children: [] });
      continue;
    }
    let node: Node;
    if (event.type === EVENT_ID.SCALAR) {
      const isQuoted = event.style === SCALAR_STYLE.SINGLE_QUOTED || event.style === SCALAR_STYLE.DOUBLE_QUOTED;
      node = { offset: event.valueStart - Number(isQuoted), children: [], text: getScalarValue(text, event) };
    } else open.push((node = { offset: event.start, children: [], isMap: event.type === EVENT_ID.MAPPING }));
    siblings.push(node);
    if (anchor !== '') anchors.set(anchor, node);
  }
  return stream.children[0];
}

function eventsOf(text: string): readonly Event[] {
  try {
    return jsYaml().parseEvents(text, {});
  } catch {
    // Small documents are read by the other library, which is more tolerant. All positions are then the first line.
    return [];
  }
}
