/** Finds the places in the text to which errors and warnings refer. */
import { CORE_SCHEMA, load, mergeTag, YAMLException } from 'js-yaml';
import { type Conflict, conflictsIn } from './lines.ts';
import { type Entry, lineEnd, lineStart, outline, type Span, type YamlNode } from './outline.ts';

export interface Problem extends Span {
  readonly severity: 'error' | 'warning';
  /** The path of the field as the API reports it, or ''. */
  readonly path: string;
  readonly message: string;
  readonly choices?: Conflict['choices'];
}

const SYNTAX_CONTEXT_CHARS = 80;

/** Returns the entry that the start of a path such as `.pools[0]["x.y"]` selects, and the rest of the path. */
function stepInto({ kind, entries }: YamlNode, path: string): readonly [Entry | undefined, string] {
  const index = /^\[(\d+)\]/.exec(path);
  if (index !== null) return [kind === 'list' ? entries[Number(index[1])] : undefined, path.slice(index[0].length)];
  for (const entry of kind === 'map' ? entries : []) {
    const step = [`.${entry.key}`, `[${JSON.stringify(entry.key)}]`].find((form) => path.startsWith(form));
    if (step !== undefined && /^($|[.[])/.test(path.slice(step.length))) return [entry, path.slice(step.length)];
  }
  return [undefined, path];
}

/** Returns the first line of the field with this path, or of its closest parent if the text does not have it. */
export function spanOfPath(text: string, path: string): Span {
  let node = outline(text);
  let span: Span = { from: node?.from ?? 0, to: node?.to ?? 0 };
  for (let rest = `.${path}`; node !== null && rest !== ''; ) {
    const [entry, next] = stepInto(node, rest);
    if (entry === undefined) break;
    [span, node, rest] = [entry, entry.value, next];
  }
  return { from: span.from, to: Math.min(span.to, lineEnd(text, span.from)) };
}

/** Marks the whole line unless it is long, because parsers notice an error only some characters after its cause. */
function syntaxError(text: string, position: number, reason: string): Problem {
  const at = Math.min(position, Math.max(0, text.trimEnd().length - 1));
  const [start, to] = [lineStart(text, at), lineEnd(text, at)];
  const from = Math.max(start + text.slice(start, to).search(/[^ ]|$/), at - SYNTAX_CONTEXT_CHARS);
  return { from, to, severity: 'error', path: '', message: `Invalid YAML: ${reason}` };
}

/**
 * Locates the error in a document that a node could not parse. The node's message is the second choice, because for a line
 * that is indented too far, it names the line before.
 */
export function rejectedSyntax(text: string, message: string): Problem {
  const [local] = syntaxProblems(text);
  if (local !== undefined) return local;
  const [first = ''] = message.replace(/^invalid YAML: /, '').split('\n', 1);
  const found = / at line (\d+), column (\d+)| \((\d+):(\d+)\)$/.exec(first);
  const [line, column] = [Number(found?.[1] ?? found?.[3] ?? 1), Number(found?.[2] ?? found?.[4] ?? 1)];
  const start = text.split('\n', line - 1).reduce((sum, { length }) => sum + length + 1, 0);
  return syntaxError(text, start + column - 1, first.replace(found?.[0] ?? '', '').replace(/:$/, ''));
}

/** Checks the syntax without the node, with the library that nodes use for large documents. */
export function syntaxProblems(text: string): Problem[] {
  try {
    load(text, { schema: CORE_SCHEMA.withTags(mergeTag) });
    return [];
  } catch (error) {
    if (!(error instanceof YAMLException)) throw error;
    return [syntaxError(text, error.mark?.position ?? 0, error.reason)];
  }
}

export const conflictProblems = (text: string): Problem[] =>
  conflictsIn(text).map((conflict) => ({
    ...conflict,
    severity: 'error',
    path: '',
    message: 'These lines were changed both in your draft and in the cluster.',
  }));
