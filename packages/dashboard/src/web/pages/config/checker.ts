/** Validates a draft with a dry run, so that its errors and its diff are those that applying it would give. */
import type { DryRunResponse } from '@flotilla/shared/api';
import type { ChangeDesc } from '@codemirror/state';
import { batch, signal } from '@preact/signals';
import { ApiError, errorText, request } from '../../api/client.ts';
import { conflictProblems, type Problem, rejectedSyntax, spanOfPath, syntaxProblems } from './text/problems.ts';

/** Parsing a longer text after each pause in typing would freeze the page. */
const SYNTAX_MAX_CHARS = 2_000_000;

/** Replaces the errors for all the fields that only an app has. */
const APP_FILE = {
  path: 'app',
  message:
    'belongs in the file of an app, but this editor changes the whole cluster. Apply that file with: flotilla apply FILE',
};

export type CheckState =
  /** There is nothing to check. */
  | { readonly kind: 'unedited' }
  /** The text has changed since the last check. */
  | { readonly kind: 'pending' }
  | { readonly kind: 'checking' }
  /** The text is too large to be sent to the node without a request. */
  | { readonly kind: 'unchecked' }
  | { readonly kind: 'invalid' }
  | { readonly kind: 'valid'; readonly result: DryRunResponse }
  /** The node has not judged the text. */
  | { readonly kind: 'failed'; readonly reason: string; readonly isTemporary: boolean };

type Outcome = readonly [CheckState, readonly Problem[]];

const located = (text: string, details: DryRunResponse['warnings'], severity: Problem['severity']): Problem[] =>
  details.map(({ path, message }) => ({ ...spanOfPath(text, path), severity, path, message }));

function rejection(text: string, error: unknown): Outcome {
  const { code, status = 0, details = [], message = '' } = error instanceof ApiError ? error : {};
  if (details.some(({ path }) => path === 'app')) return [{ kind: 'invalid' }, located(text, [APP_FILE], 'error')];
  if (details.length > 0 && status < 500) return [{ kind: 'invalid' }, located(text, details, 'error')];
  if (code === 'BAD_REQUEST') return [{ kind: 'invalid' }, [rejectedSyntax(text, message)]];
  return [
    { kind: 'failed', reason: errorText(error), isTemporary: [0, 401].includes(status) || status >= 500 },
    syntaxProblems(text),
  ];
}

async function dryRun(text: string): Promise<Outcome> {
  try {
    const result = await request('PUT /v1/config', { yaml: text, query: { dryRun: true, changeApps: '*' } });
    if (!('diff' in result)) throw new Error('the response is not the result of a dry run');
    return [{ kind: 'valid', result }, located(text, result.warnings, 'warning')];
  } catch (error) {
    return rejection(text, error);
  }
}

export class Checker {
  readonly verdict = signal<CheckState>({ kind: 'unedited' });
  /** In the order of the text, with errors first. */
  readonly problems = signal<readonly Problem[]>([]);
  /** The result of the last valid text. It stays visible while the next one is typed. */
  readonly preview = signal<DryRunResponse | null>(null);
  readonly #onProblems: (problems: readonly Problem[]) => void;
  /** Increases whenever a result that is on its way becomes obsolete. */
  #turn = 0;
  #request: Promise<unknown> = Promise.resolve();

  constructor(onProblems: (problems: readonly Problem[]) => void) {
    this.#onProblems = onProblems;
  }

  /** Problems move with the text. Those whose text was edited may be fixed, so they are hidden until the next check. */
  invalidate(changes?: ChangeDesc): void {
    this.#turn++;
    if (this.verdict.peek().kind !== 'pending') this.verdict.value = { kind: 'pending' };
    if (changes === undefined || this.problems.peek().length === 0) return;
    this.problems.value = this.problems
      .peek()
      .filter(({ from, to }) => changes.touchesRange(from, to) === false)
      .map((problem) => ({ ...problem, from: changes.mapPos(problem.from), to: changes.mapPos(problem.to) }));
  }

  clear(): void {
    this.#turn++;
    this.#publish([{ kind: 'unedited' }, []]);
  }

  /** Checks only the syntax, and keeps the findings of the last dry run in lines that have not been edited. */
  checkLocally(text: string): void {
    this.#turn++;
    const conflicts = conflictProblems(text);
    const found = conflicts.length > 0 || text.length > SYNTAX_MAX_CHARS ? conflicts : syntaxProblems(text);
    const earlier = this.problems.peek().filter(({ path }) => path !== '');
    this.preview.value = null;
    this.#publish([{ kind: found.length > 0 ? 'invalid' : 'unchecked' }, [...found, ...earlier]]);
  }

  /** Resolves to null unless the text is valid and still current. Only one request is on its way at a time. */
  async check(text: string): Promise<DryRunResponse | null> {
    const turn = ++this.#turn;
    const conflicts = conflictProblems(text);
    if (conflicts.length > 0) return this.#publish([{ kind: 'invalid' }, conflicts]);
    this.verdict.value = { kind: 'checking' };
    const pending = this.#request.then(() => (turn === this.#turn ? dryRun(text) : null));
    this.#request = pending;
    const outcome = await pending;
    return outcome !== null && turn === this.#turn ? this.#publish(outcome) : null;
  }

  #publish([verdict, problems]: Outcome): DryRunResponse | null {
    const result = verdict.kind === 'valid' ? verdict.result : null;
    const sorted = problems.toSorted((a, b) => a.severity.localeCompare(b.severity) || a.from - b.from);
    batch(() => {
      this.verdict.value = verdict;
      this.problems.value = sorted;
      if (result !== null || verdict.kind === 'unedited') this.preview.value = result;
    });
    this.#onProblems(sorted);
    return result;
  }
}
