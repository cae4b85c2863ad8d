/** The state of the translation of one proxy as a frontend or as a backend, including whether it must be closed. */
import type { ImportContext } from '../translation/context.ts';
import type { Report } from '../translation/report.ts';
import type { Hardening, Proxy } from './model.ts';
import { allOf, lastOf, type Section, type Statement } from './parse.ts';
import { clamp, DAY_MS, durationMs } from './values.ts';

const CONNECTIONS_MAX_COUNT = 1_000_000;
const OLD_TIMEOUTS: Readonly<Record<string, string>> = {
  client: 'clitimeout',
  connect: 'contimeout',
  server: 'srvtimeout',
};

/** The parts of the configuration that all proxies share. */
export interface Shared {
  readonly context: ImportContext;
  /** The statements of all `global` sections. */
  readonly global: Section;
  /** Returns a section that is not a proxy, such as `resolvers`. */
  readonly section: (kind: string, name: string) => Section | undefined;
  readonly backends: ReadonlyMap<string, Proxy>;
  /** Whether the destination of a connection can be another machine. */
  readonly isTransparent: boolean;
  /** The statements with syntax errors or unset variables, and the advice for each. */
  readonly damaged: ReadonlyMap<Statement, string>;
  /** The unknown statements in `global` and outside any section. Each could apply to every frontend. */
  readonly unknown: readonly Statement[];
  readonly hardening: Hardening;
}

export class Scope {
  readonly shared: Shared;
  readonly proxy: Proxy;
  readonly report: Report;
  readonly #side: 'frontend' | 'backend';
  closed = false;

  constructor(shared: Shared, proxy: Proxy, side: 'frontend' | 'backend') {
    this.shared = shared;
    this.proxy = proxy;
    this.report = shared.context.report;
    this.#side = side;
  }

  all(...prefix: string[]): Statement[] {
    return allOf(this.proxy.section, ...prefix);
  }

  /** Returns the effective statement, and records it as translated. */
  use(...prefix: string[]): Statement | null {
    const statement = lastOf(this.proxy.section, ...prefix);
    if (statement !== null) this.report.translated(statement);
    return statement;
  }

  /** Like `use`, for the `global` section. */
  useGlobal(keyword: string): Statement | null {
    const statement = lastOf(this.shared.global, keyword);
    return statement && this.#used(statement);
  }

  /** Like `useGlobal`, for a keyword whose lines add up. */
  useAllGlobal(keyword: string): Statement[] {
    return allOf(this.shared.global, keyword).map((statement) => this.#used(statement));
  }

  #used(statement: Statement): Statement {
    const damage = this.shared.damaged.get(statement);
    if (damage !== undefined) this.close(statement, damage);
    this.report.translated(statement);
    return statement;
  }

  /** Records a restriction that has no translation. The caller closes the listener or pool if `closed` is set. */
  close(statement: Statement, advice: string): void {
    this.closed = true;
    const effect =
      this.#side === 'frontend'
        ? `The listener of ${this.proxy.name} denies all clients until you change its \`deny\`.`
        : `The backends of ${this.proxy.name} are in maintenance until you change their \`state\`.`;
    this.report.unsafe(statement, `${advice} ${effect}`);
  }

  /** Returns a duration within Flotilla's range, or undefined if it is invalid. */
  duration(statement: Statement, word: string | undefined, minMs = 10): number | undefined {
    const value = durationMs(word);
    if (value === null) {
      this.report.unsupported(statement, `"${word ?? ''}" is not a duration. Correct it and import again.`);
      return undefined;
    }
    const allowed = clamp(value, minMs, DAY_MS);
    if (allowed !== value) this.report.different(statement, `Flotilla allows ${minMs} ms to one day.`);
    return allowed;
  }

  /** Returns the effective `timeout NAME` or its spelling before HAProxy 1.5. The value 0 means no timeout. */
  timeout(name: string): { readonly ms: number; readonly statement: Statement } | null {
    const old = OLD_TIMEOUTS[name];
    const { inherited, statements } = this.proxy.section;
    const matches = ({ words: [first, second] }: Statement): boolean =>
      first === 'timeout' ? second === name || (old !== undefined && second === old) : first === old;
    const statement = statements.findLast(matches) ?? inherited.findLast(matches);
    if (statement === undefined) return null;
    this.report.translated(statement);
    const word = statement.words[statement.words[0] === 'timeout' ? 2 : 1];
    const ms = durationMs(word) === 0 ? undefined : this.duration(statement, word);
    return ms === undefined ? null : { ms, statement };
  }

  /** Returns a number of connections within Flotilla's range, or undefined for 0 and invalid ones. */
  connections(statement: Statement, word: string | undefined): number | undefined {
    if (!/^\d+$/.test(word ?? '')) this.report.unsupported(statement, `"${word ?? ''}" is not a number. Correct it.`);
    else if (Number(word) > CONNECTIONS_MAX_COUNT) this.report.different(statement, 'The limit is one million.');
    return Number(word) >= 1 ? Math.min(Math.floor(Number(word)), CONNECTIONS_MAX_COUNT) : undefined;
  }
}
