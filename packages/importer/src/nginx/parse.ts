/**
 * Parses nginx's syntax with the rules of its own tokenizer (`ngx_conf_read_token`). For example, `#` and quotes are
 * special only at the start of a word, and `}` does not end a word.
 */
import type { Directive } from '../translation/report.ts';

export interface Statement extends Directive {
  readonly name: string;
  readonly args: readonly string[];
  /** The content of the block, or null if the statement ends with a semicolon. */
  children: Statement[] | null;
  /** The directory to which paths in the arguments are relative. It is absolute, or relative to `file`. */
  readonly base: string;
}

export interface Origin {
  readonly file: string;
  readonly base: string;
  readonly firstLine: number;
}

const DEPTH_MAX_COUNT = 100;
const TEXT_MAX_CHARS = 200;
const SPACE = /(?:\s+|#[^\n]*)/y;
const WORD = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|(?!["'])(?:\\.?|\$\{|[^\s;{\\])+/sy;
/** Braces in Lua's long brackets, comments and strings do not count. */
const LUA_TOKEN = /(?:--)?\[(=*)\[.*?\]\1\]|--[^\n]*|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|[{}]/gs;
const ESCAPES: Readonly<Record<string, string>> = { t: '\t', r: '\r', n: '\n' };
const CREDENTIAL = /authorization|secret|password|token|api[-_]?key/i;

export class ParseError extends Error {
  readonly line: number;

  constructor(message: string, line: number) {
    super(message);
    this.line = line;
  }
}

/** Throws a `ParseError` if nginx would reject the syntax. */
export function parse(text: string, origin: Origin): Statement[] {
  return new Parser(text, origin).block(0);
}

class Parser {
  readonly #text: string;
  readonly #origin: Origin;
  #at = 0;
  #line: number;

  constructor(text: string, origin: Origin) {
    this.#text = text;
    this.#origin = origin;
    this.#line = origin.firstLine;
  }

  block(depth: number): Statement[] {
    const opened = this.#line;
    if (depth > DEPTH_MAX_COUNT) throw new ParseError('blocks are nested too deeply', opened);
    const statements: Statement[] = [];
    for (let next = this.#peek(); next !== '}'; next = this.#peek()) {
      if (next === undefined && depth === 0) return statements;
      if (next === undefined) throw new ParseError('this block has no closing "}"', opened);
      statements.push(this.#statement(depth));
    }
    if (depth === 0) throw new ParseError('unexpected "}"', this.#line);
    this.#at += 1;
    return statements;
  }

  #statement(depth: number): Statement {
    const line = this.#line;
    const words: string[] = [];
    let next = this.#peek();
    for (; next !== ';' && next !== '{'; next = this.#peek()) {
      if (next === undefined || next === '}') throw new ParseError('this directive has no closing ";"', line);
      const word = this.#take(WORD);
      if (word === null) throw new ParseError('this string has no closing quote', this.#line);
      words.push(word);
    }
    const [name, ...args] = words.map(unquote);
    if (name === undefined) throw new ParseError(`unexpected "${next}"`, line);
    this.#at += 1;
    let children: Statement[] | null = null;
    if (next === '{' && name.endsWith('_by_lua_block')) this.#skipLua();
    else if (next === '{') children = this.block(depth + 1);
    const { file, base } = this.#origin;
    return { file, line, text: displayText(words), name, args, children, base };
  }

  #skipLua(): void {
    let depth = 1;
    LUA_TOKEN.lastIndex = this.#at;
    while (depth > 0) {
      const [token] = LUA_TOKEN.exec(this.#text) ?? [];
      if (token === undefined) throw new ParseError('this Lua block has no closing "}"', this.#line);
      if (token === '{') depth += 1;
      else if (token === '}') depth -= 1;
    }
    this.#advance(this.#text.slice(this.#at, LUA_TOKEN.lastIndex));
  }

  /** Returns the next character that is not whitespace or part of a comment. */
  #peek(): string | undefined {
    while (this.#take(SPACE) !== null);
    return this.#text[this.#at];
  }

  #take(pattern: RegExp): string | null {
    pattern.lastIndex = this.#at;
    const [found = null] = pattern.exec(this.#text) ?? [];
    if (found !== null) this.#advance(found);
    return found;
  }

  #advance(text: string): void {
    this.#at += text.length;
    for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) this.#line += 1;
  }
}

function unquote(word: string): string {
  const inner = /^["']/.test(word) ? word.slice(1, -1) : word;
  return inner.replace(/\\(["'\\trn])/g, (_, character: string) => ESCAPES[character] ?? character);
}

function displayText(words: readonly string[]): string {
  const [name = '', first = ''] = words;
  const hasCredential = /^(?:\w+_set_header|set|if)$/.test(name) && CREDENTIAL.test(first);
  const shown = hasCredential ? [name, first, '***'] : name.startsWith('secure_link_') ? [name, '***'] : words;
  const text = shown.join(' ').replace(/\s+/g, ' ');
  return text.length > TEXT_MAX_CHARS ? `${text.slice(0, TEXT_MAX_CHARS)}…` : text;
}

/** Returns a statement and all statements in it. */
export const subtree = (root: Statement): Statement[] => [root, ...(root.children ?? []).flatMap(subtree)];
