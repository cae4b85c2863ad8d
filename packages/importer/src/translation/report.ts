/** Records what became of each directive of the imported files. */

export interface Location {
  readonly file: string;
  readonly line: number;
}

/** One statement of a source file. Translators extend it with their syntax. */
export interface Directive extends Location {
  /** The statement on one line, without comments. Passwords are replaced by `***`. */
  readonly text: string;
}

/**
 * In ascending order of severity. `different` is translated with a difference. `unsafe` is an unsupported restriction:
 * the translator must also close the affected routes. The command fails for both, so `unsupported` is wrong for a
 * directive that cannot change what clients get.
 */
export const OUTCOMES = ['not-needed', 'translated', 'different', 'unsupported', 'unsafe'] as const;
export type Outcome = (typeof OUTCOMES)[number];

export interface DirectiveReport {
  readonly directive: Directive;
  readonly outcome: Outcome;
  readonly messages: readonly string[];
}

export class Report {
  readonly #findings = new Map<Directive, { outcome: Outcome | null; messages: Set<string> }>();
  /** The servers, addresses and index files that the result lacks. */
  readonly omissions = new Set<Directive>();
  /** The messages that were recorded with `general`. */
  readonly generalRemarks = new Set<string>();

  /** Registers a parsed directive, so that it is listed even if no translator handles it. */
  expect(directive: Directive): void {
    if (!this.#findings.has(directive)) this.#findings.set(directive, { outcome: null, messages: new Set() });
  }

  translated(directive: Directive): void {
    this.#record(directive, 'translated');
  }

  different(directive: Directive, difference: string): void {
    this.#record(directive, 'different', difference);
  }

  /** Like `different`, for a difference between the two programs that does not depend on the directive's values. */
  general(directive: Directive, difference: string): void {
    this.generalRemarks.add(difference);
    this.different(directive, difference);
  }

  notNeeded(directive: Directive, reason: string): void {
    this.#record(directive, 'not-needed', reason);
  }

  unsupported(directive: Directive, advice: string): void {
    this.#record(directive, 'unsupported', advice);
  }

  /** Like `unsupported`, for a server or address that is not imported at all. */
  omitted(directive: Directive, advice: string): void {
    this.omissions.add(directive);
    this.unsupported(directive, advice);
  }

  /** `advice` names what was closed, and how to restore it. */
  unsafe(directive: Directive, advice: string): void {
    this.#record(directive, 'unsafe', advice);
  }

  /** The directives that were registered, but have no outcome yet. */
  unhandled(): Directive[] {
    return [...this.#findings].filter(([, { outcome }]) => outcome === null).map(([directive]) => directive);
  }

  /** Returns one finding per directive, in the order of parsing. */
  findings(): DirectiveReport[] {
    return [...this.#findings].map(([directive, { outcome, messages }]) =>
      outcome === null
        ? { directive, outcome: 'unsupported', messages: ['This directive is not known. Check whether you need it.'] }
        : { directive, outcome, messages: [...messages] },
    );
  }

  /** An inherited directive is translated once per section that uses it. Its most severe outcome counts. */
  #record(directive: Directive, outcome: Outcome, message?: string): void {
    let finding = this.#findings.get(directive);
    const rise = OUTCOMES.indexOf(outcome) - (finding?.outcome ? OUTCOMES.indexOf(finding.outcome) : -1);
    if (rise < 0) return;
    if (finding === undefined || rise > 0) this.#findings.set(directive, (finding = { outcome, messages: new Set() }));
    if (message !== undefined) finding.messages.add(message);
  }
}
