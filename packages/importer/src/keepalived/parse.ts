/** Parses keepalived files into one tree of statements per machine. */
import type { ImportContext } from '../translation/context.ts';
import type { SourceFile } from '../input/files.ts';
import type { Directive } from '../translation/report.ts';
import { type Line, Preprocessor, syntaxError } from './lines.ts';

export interface Statement {
  /** Machines that share a line of a file also share this object, so the report lists it once. */
  readonly directive: Directive;
  readonly keyword: string;
  readonly args: readonly string[];
  readonly children: Statement[];
}

export interface Machine {
  /** The name in `@` conditions, or else the `router_id`. */
  readonly name: string | null;
  readonly statements: readonly Statement[];
}

/** Undefined parameters and the placeholders of templates are words, although they contain braces. */
const WORD = /(?:\$\{[^}]*\}|\{\{[^{}]*\}\}|"(?:\\.|[^"\\])*"|'[^']*'|[^\s{}])+|[{}]/g;
const SECRET_KEYWORD = /^(?:auth_?pass|password|key$)/;
/** The arguments of scripts often include passwords. */
const COMMAND_KEYWORD = /^(?:misc_path|notify(?!_priority)\w*|quorum_(?:up|down)|(?:\w+_)?(?<!track_|vrrp_)script)$/;
const BLOCK_KEYWORD = /^(?:vrrp_instance|virtual_server|virtual_ipaddress)$/;

/** A file with `@` conditions describes several machines. */
export function parseMachines(source: SourceFile, context: ImportContext): Machine[] {
  const directives = new Map<string, Directive>();
  const ids = new Set<string | null>([null]);
  const expanded = new Map<string | null, Line[]>();
  // The set grows during the loop if one machine includes a file with further conditions.
  for (const id of ids) {
    const preprocessor = new Preprocessor(id, context);
    preprocessor.read(source);
    expanded.set(id, preprocessor.lines);
    for (const tested of preprocessor.testedIds) ids.add(tested);
  }
  // If conditions name only one machine, its peer is the unnamed one.
  if (expanded.size > 2) expanded.delete(null);
  return [...expanded].map(([id, lines]) => {
    const statements = parseLines(lines, directives, context);
    const routerId = valueOf(
      statements.find(({ keyword }) => keyword === 'global_defs'),
      'router_id',
    );
    return { name: id ?? routerId ?? null, statements };
  });
}

function parseLines(
  lines: readonly Line[],
  directives: Map<string, Directive>,
  { report }: ImportContext,
): Statement[] {
  const register = ({ file, line }: Line, text: string): Directive => {
    const key = `${file}:${line}:${text}`;
    const directive = directives.getOrInsert(key, { file, line, text });
    report.expect(directive);
    return directive;
  };
  const top: Statement[] = [];
  const open: Statement[] = [];
  let previous: Statement | undefined;
  for (const line of lines) {
    if (line.isDone === true) report.translated(register(line, line.text));
    for (const part of line.isDone === true ? [] : splitAtBraces(line.text)) {
      if (part !== '{' && previous !== undefined && BLOCK_KEYWORD.test(previous.keyword))
        throw syntaxError(previous.directive, `"{" is missing after ${previous.keyword}`);
      const header = previous;
      previous = undefined;
      if (part === '{') {
        if (header === undefined) throw syntaxError(line, 'a keyword is missing before "{"');
        open.push(header);
      } else if (part === '}') {
        if (open.pop() === undefined)
          report.different(
            register(line, '}'),
            'This brace closes no block. Check the nesting of the lines around it.',
          );
      } else {
        const [keyword = '', ...args] = part.map(unquote);
        previous = { directive: register(line, displayText(part)), keyword, args, children: [] };
        (open.at(-1)?.children ?? top).push(previous);
      }
    }
  }
  // keepalived only warns, but it is unknown which of the following lines it has misread.
  if (open[0] !== undefined) throw syntaxError(open[0].directive, `a "}" is missing in this ${open[0].keyword}`);
  return top;
}

function splitAtBraces(text: string): (string[] | '{' | '}')[] {
  const parts: (string[] | '{' | '}')[] = [];
  for (const word of text.match(WORD) ?? []) {
    const last = parts.at(-1);
    if (word === '{' || word === '}') parts.push(word);
    else if (Array.isArray(last)) last.push(word);
    else parts.push([word]);
  }
  return parts;
}

const unquote = (word: string): string =>
  word.replace(/"((?:\\.|[^"\\])*)"|'([^']*)'/g, (_, double?: string, single = '') => double ?? (single as string));

function displayText(words: readonly string[]): string {
  const [keyword = '', ...args] = words;
  if (COMMAND_KEYWORD.test(keyword)) {
    const [program = '', ...rest] = args.map(unquote).join(' ').trim().split(/\s+/);
    return `${keyword} ${program.replace(/=.*/, '=***')}${rest.length > 0 ? ' …' : ''}`;
  }
  const secret = words.findIndex((word) => SECRET_KEYWORD.test(word));
  return (secret === -1 ? words : [...words.slice(0, secret + 1), '***']).join(' ');
}

export function childrenOf(parent: Statement | undefined, ...keywords: string[]): Statement[] {
  return parent?.children.filter(({ keyword }) => keywords.includes(keyword)) ?? [];
}

/** If a setting is repeated, the last one counts. */
export function childOf(parent: Statement | undefined, ...keywords: string[]): Statement | undefined {
  return childrenOf(parent, ...keywords).at(-1);
}

export function valueOf(parent: Statement | undefined, ...keywords: string[]): string | undefined {
  return childOf(parent, ...keywords)?.args[0];
}

/** Returns a statement and all statements in it. */
export function subtree(statement: Statement): Statement[] {
  return [statement, ...statement.children.flatMap(subtree)];
}

/** Finds a top-level block. The search extends to all machines, because the files may be fragments of one. */
export function definitionOf(machines: readonly Machine[], keyword: RegExp, name?: string): Statement | undefined {
  for (const { statements } of machines) {
    const found = statements.find((block) => keyword.test(block.keyword) && block.args[0] === name);
    if (found !== undefined) return found;
  }
  return undefined;
}

export function origin({ directive: { file, line, text } }: Statement): string {
  return `${file}:${line}: ${text}`;
}
