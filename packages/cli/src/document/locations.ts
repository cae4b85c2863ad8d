/**
 * Translates the paths in errors and warnings to the file, line and column where the value is written.
 *
 * @entry It loads the YAML libraries, which most commands do not need.
 */
import { isDeepStrictEqual } from 'node:util';
import { type ErrorDetail, isObject } from '@flotilla/shared';
import { FILE_FIELDS, invisibleCause, pathOf, Positions, type Step, stepsOf } from '@flotilla/shared/yaml';

export interface SourceFile {
  /** The name for messages. */
  readonly name: string;
  readonly text: string;
  readonly value: unknown;
}

export interface Located extends ErrorDetail {
  readonly file?: string;
  readonly line?: number;
  readonly column?: number;
}

/** Each error costs a pass over the text. Larger files are generated, so nothing was pasted into them. */
const EXPLAINED_MAX_CHARS = 262_144;
/** A reference to another item, as in `is already the name of pools[0]`. */
const MENTION = /(?<= )(?:listeners|pools|certificates|secrets|steering(?:\.\w+)+)\[\d+\](?:\.\w+|\[\d+\])*/g;

/** Formats the location like a compiler, so that editors and terminals can open it. */
export function locationText({ file, line, column, path }: Located): string {
  const location = [file, line, column].filter((part) => part !== undefined).join(':');
  return [location, path].filter((part) => part !== '').join(': ');
}

export const withLocation = (detail: Located): ErrorDetail => ({ path: locationText(detail), message: detail.message });

function child(value: unknown, step: Step): unknown {
  if (typeof step === 'number') return Array.isArray(value) ? value[step] : undefined;
  return isObject(value) && Object.hasOwn(value, step) ? value[step] : undefined;
}

export const valueAt = (document: unknown, path: string): unknown => stepsOf(path).reduce(child, document);

const nameOf = (item: unknown): unknown => child(item, 'name') ?? child(item, 'id') ?? null;

const positions = new WeakMap<SourceFile, Positions>();

export function locateIn(file: SourceFile, steps: readonly Step[], message: string): Located {
  const found = positions.get(file) ?? new Positions(file.text);
  positions.set(file, found);
  const located: Located = { path: pathOf(steps), message, file: file.name, ...found.of(steps) };
  if (located.line === undefined || message === '' || file.text.length > EXPLAINED_MAX_CHARS) return located;
  return { ...located, message: message + invisibleCause(file.text, [located.line]) };
}

/** `files` are the parts of the document, whose lists were concatenated in this order. */
export function locate(files: readonly SourceFile[], { path, message }: ErrorDetail): Located {
  const mentioned = message.replace(MENTION, (other) => {
    const found = find(files, other, '');
    return found.file === undefined ? other : `${found.path} (${locationText({ ...found, path: '' })})`;
  });
  return find(files, path, mentioned);
}

function find(files: readonly SourceFile[], path: string, message: string): Located {
  if (path === '') return { path, message };
  let parts = files.map((file) => ({ file, value: file.value }));
  const steps = stepsOf(path);
  for (const [at, step] of steps.entries()) {
    if (typeof step === 'number') {
      // Lists are concatenated, so skip the files whose items come earlier.
      let index = step;
      while (parts.length > 1 && Array.isArray(parts[0]?.value) && index >= parts[0].value.length) {
        index -= parts[0].value.length;
        parts = parts.slice(1);
      }
      parts = parts.slice(0, 1);
      steps[at] = index;
    }
    const fileField = Object.entries(FILE_FIELDS).find(([, pem]) => pem === step)?.[0];
    if (fileField !== undefined && child(parts[0]?.value, fileField) !== undefined) steps[at] = fileField;
    const inner = parts.map(({ file, value }) => ({ file, value: child(value, steps[at] ?? step) }));
    if (inner.every(({ value }) => value === undefined)) break;
    parts = inner.filter(({ value }) => value !== undefined);
  }
  const isSame = steps.join() === stepsOf(path).join();
  const located = parts[0] === undefined ? { path, message } : locateIn(parts[0].file, steps, message);
  return isSame ? { ...located, path } : located;
}

/**
 * Converts a path in `merged`, which includes the changes of others, to the path of the same item in `own`. Returns
 * null if only `merged` has the item.
 */
export function ownPath(path: string, merged: unknown, own: unknown): string | null {
  const steps = stepsOf(path);
  let [theirs, yours] = [merged, own];
  for (const [at, step] of steps.entries()) {
    theirs = child(theirs, step);
    const isRoute = steps[at - 1] === 'routes';
    const name = typeof step === 'number' && !isRoute ? nameOf(theirs) : null;
    const items = [yours].flat();
    let ownStep = name === null ? step : items.findIndex((item) => nameOf(item) === name);
    // Routes are merged by their conditions, and their names can repeat.
    const isSameRoute = (item: unknown): boolean => isDeepStrictEqual(child(item, 'match'), child(theirs, 'match'));
    if (isRoute && !isSameRoute(child(yours, step)) && items.some(isSameRoute)) ownStep = items.findIndex(isSameRoute);
    if (ownStep === -1) return null;
    steps[at] = ownStep;
    yours = child(yours, ownStep);
  }
  return pathOf(steps);
}
