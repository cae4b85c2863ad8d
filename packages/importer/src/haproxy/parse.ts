/** Parses HAProxy configuration files into sections, and determines which `defaults` apply to each. */
import type { ImportContext } from '../translation/context.ts';
import type { SourceFile } from '../input/files.ts';
import type { Directive } from '../translation/report.ts';
import { ASSUMED_VERSION, evaluate } from './conditionals.ts';
import { expandAddress, splitLine } from './words.ts';

export interface Statement extends Directive {
  /** The keyword and its arguments, without quotes and escapes, and with variables expanded. */
  readonly words: string[];
}

export interface Section {
  /** The keyword that starts the section, such as `frontend`, `listen` or `userlist`. */
  readonly kind: string;
  readonly name: string;
  readonly header: Statement;
  readonly statements: Statement[];
  /** The statements of the applicable `defaults` sections. Later ones override earlier ones. */
  readonly inherited: Statement[];
}

export interface Parsed {
  readonly sections: Section[];
  /** The statements whose words are incomplete because of a syntax error or an unset variable, with the advice. */
  readonly damaged: Map<Statement, string>;
  /** The statements before the first known section. */
  readonly strays: Statement[];
}

const PROXY_KINDS = new Set(['frontend', 'backend', 'listen']);
const SECTION_KINDS = new Set([
  ...PROXY_KINDS,
  ...'global defaults userlist peers resolvers mailers cache program http-errors ring log-forward'.split(' '),
  ...'fcgi-app crt-store traces acme log-profile http-hardening'.split(' '),
]);
/** The position of the address among the words of a statement. */
const ADDRESS_AT: ReadonlyMap<string, number> = new Map([
  ['bind', 1],
  ['server', 2],
  ['nameserver', 2],
  ['server-template', 3],
]);
const UNDECIDED = 'The condition of `.if` cannot be evaluated. Replace it by 1 or 0 and import again.';
const PASSWORDS = [
  /^(stats auth [^:]*:)(?:\\.|\S)+/,
  /^(user .*?password )(?:"[^"]*"|'[^']*'|\\.|\S)+/,
  /^((?:pre)?setenv \S+ |dynamic-cookie-key ).+/,
  /^(tcp-check send(?:-lf)? ["']?AUTH\\? ).+/i,
  /^((?:http-check send|option httpchk) .*?(?:authorization|token|key|cookie)[\w-]*(?::\\? ?| )).+/i,
  /(\b(?:Basic|Bearer)\\? )[\w+/=.~-]{4,}/g,
];

function printable(code: string): string {
  return PASSWORDS.reduce((text, pattern) => text.replace(pattern, '$1***'), code.replace(/\s+/g, ' '));
}

interface Block {
  readonly start: Statement;
  active: boolean;
  /** Whether the remaining branches are skipped. */
  done: boolean;
  /** If a condition cannot be evaluated, all later branches are read, and their statements count as damaged. */
  undecided: boolean;
}

class Parser implements Parsed {
  readonly sections: Section[] = [];
  readonly damaged = new Map<Statement, string>();
  readonly strays: Statement[] = [];
  readonly #context: ImportContext;
  readonly #environment: Map<string, string | undefined>;
  readonly #defaults: Section[] = [];
  #blocks: Block[] = [];

  constructor(context: ImportContext) {
    this.#context = context;
    this.#environment = new Map(Object.entries(context.environment));
  }

  readonly #variable = (name: string): string | undefined => this.#environment.get(name);

  read({ path, text }: SourceFile): void {
    this.#blocks = [];
    this.#environment.set('.FILE', path);
    for (const [index, line] of text.split('\n').entries()) {
      this.#environment.set('.LINE', String(index + 1));
      const { words, code, unset, error } = splitLine(line, this.#variable);
      const [keyword] = words;
      if (keyword === undefined) continue;
      const at = ADDRESS_AT.get(keyword) ?? words.length;
      if (words[at] !== undefined) words[at] = expandAddress(words[at], this.#variable, unset);
      const statement = { file: path, line: index + 1, text: printable(code), words };
      this.#context.report.expect(statement);
      if (/^\.(if|elif|else|endif)$/.test(keyword)) this.#branch(statement, unset);
      else if (this.#blocks.at(-1)?.active === false) this.#context.report.notNeeded(statement, 'Its `.if` is false.');
      else {
        const names = [...new Set(unset)].join(', ');
        const problem = error ?? (names === '' ? null : `The environment lacks ${names}. Set it and import again.`);
        if (problem !== null || this.#blocks.at(-1)?.undecided) this.damaged.set(statement, problem ?? UNDECIDED);
        this.#add(statement);
      }
    }
    for (const { start } of this.#blocks) this.#context.report.unsupported(start, 'Add the missing `.endif`.');
  }

  #branch(statement: Statement, unset: readonly string[]): void {
    const { report, haproxyVersion: version = ASSUMED_VERSION } = this.#context;
    const [keyword, ...rest] = statement.words;
    if (keyword === '.if') {
      const { active = true, undecided = false } = this.#blocks.at(-1) ?? {};
      this.#blocks.push({ start: statement, active: false, done: !active, undecided });
    }
    const block = keyword === '.endif' ? this.#blocks.pop() : this.#blocks.at(-1);
    if (block === undefined) {
      report.unsupported(statement, 'It has no `.if`. Correct the file and import again.');
      return;
    }
    report.translated(statement);
    const evaluated = !block.done && (keyword === '.if' || keyword === '.elif');
    const value = evaluated ? evaluate(rest.join(' '), this.#variable, version) : !block.done;
    block.active = value !== false;
    block.done ||= value === true;
    block.undecided ||= value === null;
    if (value === null) {
      report.unsupported(statement, UNDECIDED);
    } else if (evaluated && (unset.length > 0 || /defined|version_/.test(statement.text))) {
      report.different(statement, `It is ${value} in the environment of this command, for HAProxy ${version}.`);
    }
  }

  #add(statement: Statement): void {
    const { report } = this.#context;
    const [keyword = '', name = '', value = ''] = statement.words;
    const section = this.sections.at(-1);
    if (SECTION_KINDS.has(keyword)) this.#open(statement);
    else if (/^\.(diag|notice|warning|alert)$/.test(keyword)) report.notNeeded(statement, 'It only prints a message.');
    else if (section === undefined) {
      report.unsupported(statement, 'It is outside any section. Correct the file.');
      this.strays.push(statement);
    } else if (section.kind === 'global' && /^(set|preset|unset|reset)env$/.test(keyword)) {
      const listed = statement.words.slice(1);
      if (keyword === 'setenv' || keyword === 'presetenv') {
        const known = this.damaged.has(statement) ? undefined : value;
        this.#environment.set(name, keyword === 'setenv' ? known : (this.#variable(name) ?? known));
      } else {
        for (const key of this.#environment.keys()) {
          if (!key.startsWith('.') && listed.includes(key) === (keyword === 'unsetenv')) this.#environment.delete(key);
        }
      }
      report.translated(statement);
    } else section.statements.push(statement);
  }

  #open(header: Statement): void {
    const [kind = '', ...rest] = header.words;
    const fromAt = rest.indexOf('from', kind === 'defaults' && rest.length === 2 ? 0 : 1);
    const name = fromAt === 0 ? '' : (rest[0] ?? '');
    let parent = PROXY_KINDS.has(kind) ? this.#defaults.at(-1) : undefined;
    if (fromAt >= 0 && kind !== 'http-hardening') {
      parent = this.#defaults.findLast((defaults) => defaults.name === rest[fromAt + 1]);
      if (parent === undefined) this.damaged.set(header, 'Its `defaults` section is missing. Import that file first.');
    }
    const inheritedDamage = parent && this.damaged.get(parent.header);
    if (inheritedDamage !== undefined) this.damaged.set(header, inheritedDamage);
    const inherited = parent === undefined ? [] : [...parent.inherited, ...parent.statements];
    const section = { kind, name, header, statements: [], inherited };
    this.sections.push(section);
    if (kind === 'defaults') this.#defaults.push(section);
    this.#environment.set('.SECTION', name || kind);
  }
}

/** Registers every statement with the report. Like HAProxy, it reads the files as if they were one. */
export function parse(sources: readonly SourceFile[], context: ImportContext): Parsed {
  const parser = new Parser(context);
  for (const source of sources) parser.read(source);
  return parser;
}

function startsWith(statement: Statement, prefix: readonly string[]): boolean {
  return prefix.every((word, index) => statement.words[index] === word);
}

/** Returns the inherited and own statements that start with these words, in that order. */
export function allOf(section: Section, ...prefix: string[]): Statement[] {
  return [...section.inherited, ...section.statements].filter((statement) => startsWith(statement, prefix));
}

/** Returns the effective statement that starts with these words, or null if there is none or `no …` turns it off. */
export function lastOf(section: Section, ...prefix: string[]): Statement | null {
  const negations = [
    ['no', ...prefix],
    ['default', ...prefix],
  ];
  const concerns = (statement: Statement): boolean =>
    startsWith(statement, prefix) || negations.some((negation) => startsWith(statement, negation));
  const last = section.statements.findLast(concerns) ?? section.inherited.findLast(concerns);
  return last !== undefined && startsWith(last, prefix) ? last : null;
}
