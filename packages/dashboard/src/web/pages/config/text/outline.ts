/**
 * Finds the maps, lists and scalars of a YAML text, with their positions. YAML libraries reject the whole text at its
 * first error, and text that is being typed nearly always has one. This parser skips the lines that it cannot place. It
 * never decides whether a document is valid.
 */

export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface YamlNode extends Span {
  readonly kind: 'map' | 'list' | 'scalar';
  readonly isFlow: boolean;
  /** The node has an anchor or a tag, so its content may be used elsewhere or have another meaning. */
  readonly isMarked?: boolean;
  readonly entries: readonly Entry[];
}

/** A field of a map, or an item of a list. */
export interface Entry extends Span {
  /** Null for an item. */
  readonly key: string | null;
  /** The end of the key or of the dash. */
  readonly keyTo: number;
  readonly value: YamlNode | null;
}

const DEPTH_MAX_COUNT = 64;
const BLANK = /\s*(?:#[^\n]*\s*)*/y;
const DOCUMENT_START = /(?:%.*\n)*---(?=\s)/y;
const REST_OF_LINE = /[^\n]+/y;
const DASH = /-(?=\s|$)/y;
const KEY = /(?!-\s)(?:"[^"\n]*"|'[^'\n]*'|[^\s#'"[{|>](?:[^\n#]|(?<=\S)#){0,256}?)(?=[ \t]*:(?:\s|$))/y;
const COLON = /[ \t]*:/y;
const ANCHOR_OR_TAG = /[&!][^\s,[\]{}]*/y;
const QUOTED = /"[^"\\]*(?:\\[^][^"\\]*)*"|'[^']*(?:''[^']*)*'/y;
const PLAIN = /\S+(?:[ \t]+[^\s#]\S*)*/y;
const FLOW_PLAIN = /(?:[^\s,[\]{}:]+|:(?=[^\s,[\]{}])|[ \t]+(?=[^\s,[\]{}:#]|:[^\s,[\]{}]))+/y;
const NEXT_LINE = /[^\n]*\n(?:[ \t]*\n)*( *)(?=[^\n])/y;
const BLANK_LINES = /(?:\n[ \t]*(?=\n))+/y;

const unquoted = (text: string): string => (/^["']/.test(text) ? text.slice(1, -1) : text);

const NO_ENTRIES: readonly Entry[] = [];

class Parser {
  readonly #text: string;
  #at = 0;
  #lineStart = 0;

  constructor(text: string) {
    this.#text = text;
  }

  document(): YamlNode | null {
    this.#skip();
    this.#take(DOCUMENT_START);
    return this.#block(-1, false, 0);
  }

  get #column(): number {
    return this.#at - this.#lineStart;
  }

  #sees(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    return pattern.test(this.#text);
  }

  #take(pattern: RegExp): boolean {
    const isFound = this.#sees(pattern);
    if (isFound) this.#at = pattern.lastIndex;
    return isFound;
  }

  /** Skips spaces and comments. Returns false at the end of the text. */
  #skip(): boolean {
    const from = this.#at;
    this.#take(BLANK);
    let at = this.#at;
    while (at > from && this.#text[at - 1] !== '\n') at--;
    if (at > from) this.#lineStart = at;
    return this.#at < this.#text.length;
  }

  /** Parses the value that follows a key or a dash in the column `parent`. */
  #block(parent: number, isAfterKey: boolean, depth: number): YamlNode | null {
    const start = this.#at;
    if (!this.#skip() || depth > DEPTH_MAX_COUNT) return null;
    // The dashes of a list may be in the column of its key.
    if (this.#column <= parent - Number(isAfterKey && this.#sees(DASH))) return null;
    if (this.#take(ANCHOR_OR_TAG)) return marked(this.#block(parent, isAfterKey, depth + 1));
    if (!isAfterKey || this.#lineStart > start) {
      if (this.#sees(DASH)) return this.#collection('list', depth);
      if (this.#sees(KEY)) return this.#collection('map', depth);
    }
    return this.#flow(parent, depth) ?? this.#scalar(parent);
  }

  #collection(kind: 'map' | 'list', depth: number): YamlNode {
    const [start, column] = [this.#at, this.#column];
    const entries: Entry[] = [];
    while (this.#skip() && this.#column >= column) {
      const [from, isAligned] = [this.#at, this.#column === column];
      if (isAligned && this.#take(kind === 'map' ? KEY : DASH)) {
        const keyTo = this.#at;
        const key = kind === 'map' && this.#take(COLON) ? unquoted(this.#text.slice(from, keyTo)) : null;
        const end = this.#at;
        const value = this.#block(column, kind === 'map', depth + 1);
        entries.push({ from, to: value?.to ?? end, key, keyTo, value });
      } else if (isAligned && kind === 'list') break;
      else this.#take(REST_OF_LINE);
    }
    return { kind, from: start, to: entries.at(-1)?.to ?? start, isFlow: false, entries };
  }

  #scalar(parent: number): YamlNode {
    const from = this.#at;
    const isLiteral = '|>'.includes(this.#text.charAt(from));
    if (!this.#take(QUOTED)) {
      this.#take(PLAIN);
      const keepsBlankLines = isLiteral && this.#text.slice(from, this.#at).includes('+');
      for (;;) {
        NEXT_LINE.lastIndex = this.#at;
        const indentation = NEXT_LINE.exec(this.#text)?.[1]?.length ?? -1;
        if (indentation <= parent || (!isLiteral && this.#text[NEXT_LINE.lastIndex] === '#')) break;
        this.#at = NEXT_LINE.lastIndex;
        this.#take(REST_OF_LINE);
      }
      if (keepsBlankLines) this.#take(BLANK_LINES);
    }
    return { kind: 'scalar', from, to: this.#at, isFlow: false, entries: NO_ENTRIES };
  }

  /** Returns null if no bracket follows. Without a closing bracket, the node ends where the indentation does. */
  #flow(parent: number, depth: number): YamlNode | null {
    const start = this.#at;
    const opening = this.#text[start];
    if (opening !== '{' && opening !== '[') return null;
    const kind = opening === '{' ? 'map' : 'list';
    const entries: Entry[] = [];
    let end = ++this.#at;
    while (this.#skip()) {
      const from = this.#at;
      if ('}]'.includes(this.#text.charAt(from))) {
        end = ++this.#at;
        break;
      }
      if (this.#column <= parent) break;
      const first = this.#flowValue(parent, depth + 1);
      if (first === null) {
        if (this.#at === from) this.#at++;
        continue;
      }
      const hasColon = this.#take(COLON);
      const afterKey = this.#at;
      const value = hasColon ? this.#flowValue(parent, depth + 1) : null;
      end = value?.to ?? afterKey;
      const key = kind === 'map' ? unquoted(this.#text.slice(from, first.to)) : null;
      entries.push({ from, to: end, key, keyTo: key === null ? from : first.to, value: key === null ? first : value });
    }
    return { kind, from: start, to: end, isFlow: true, entries };
  }

  #flowValue(parent: number, depth: number): YamlNode | null {
    if (!this.#skip() || this.#column <= parent || depth > DEPTH_MAX_COUNT) return null;
    if (this.#take(ANCHOR_OR_TAG)) return marked(this.#flowValue(parent, depth + 1));
    const from = this.#at;
    if (!this.#take(QUOTED) && !this.#take(FLOW_PLAIN)) return this.#flow(parent, depth);
    return { kind: 'scalar', from, to: this.#at, isFlow: true, entries: NO_ENTRIES };
  }
}

const marked = (node: YamlNode | null): YamlNode | null => node && { ...node, isMarked: true };

let last: { readonly text: string; readonly root: YamlNode | null } | null = null;

/** Returns null for an empty text. The last result is cached, because several features need it after each edit. */
export function outline(text: string): YamlNode | null {
  if (last?.text !== text) last = { text, root: new Parser(text).document() };
  return last.root;
}

export const field = (node: YamlNode | null | undefined, key: string): Entry | undefined =>
  node?.entries.find((entry) => entry.key === key);

/** Returns the text of a scalar without its quotes, or '' for other nodes. */
export const scalarText = (text: string, node: YamlNode | null | undefined): string =>
  node?.kind === 'scalar' ? unquoted(text.slice(node.from, node.to)) : '';

export const lineStart = (text: string, at: number): number => (at === 0 ? 0 : text.lastIndexOf('\n', at - 1) + 1);

export function lineEnd(text: string, at: number): number {
  const end = text.indexOf('\n', at);
  return end < 0 ? text.length : end;
}

/** Replaces a range of the document. */
export interface Edit extends Span {
  readonly insert: string;
}

/** The edits must be in ascending order and must not overlap. */
export function edited(text: string, edits: readonly Edit[]): string {
  const parts = edits.map(({ from, insert }, index) => text.slice(edits[index - 1]?.to ?? 0, from) + insert);
  return parts.join('') + text.slice(edits.at(-1)?.to ?? 0);
}
