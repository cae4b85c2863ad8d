/**
 * Reads and writes configuration documents as YAML, in time proportional to their size.
 *
 * The library `yaml` defines what released versions accept, and has the better error messages. It needs more than a
 * second and 70 MB per megabyte, six times as much as `js-yaml`, so documents beyond the limit of those versions go to
 * that library. Both implement YAML 1.2, and `yaml.test.ts` checks that they agree.
 */
import type * as Yaml from 'yaml';
import { errorText, FlotillaError } from '../errors.ts';
import { escapeControlCharacters, hasControlCharacters } from '../control-characters.ts';
import { DEPTH_MAX_COUNT, DOCUMENT_MAX_BYTES, VALUES_MAX_COUNT } from '../schema/limits.ts';
import { isObject } from '../is-object.ts';
import { COLON_ADVICE } from '../remedies/index.ts';
import { hasCrLineEnds, invisibleCause } from './invisible.ts';
import { blankJsonComments } from './json-comments.ts';
import { jsYaml, MERGE_KEY, yaml } from './libraries.ts';
import type { Position } from './positions.ts';

export * from '../short-forms/index.ts';
export { omitDefaults } from '../traversal.ts';
export { readCertificateFiles } from './certificate-files.ts';
export { invisibleCause } from './invisible.ts';
export { blankJsonComments } from './json-comments.ts';
export { yaml } from './libraries.ts';
export { pathOf, stepsOf } from './paths.ts';
export { type Position, Positions, type Step } from './positions.ts';

const LARGE_CHARS = 1_048_576;
const SECRET_FIELD = /\bvalue["']?\s*:(?! \(kept\))|PRIVATE KEY/;
/** Makes the library quote the words that YAML 1.1 tools, such as PyYAML and Ansible, read as booleans. */
export const YAML_1_1_BOOLEANS: Yaml.Tags = [
  { tag: 'tag:yaml.org,2002:bool', default: true, test: /^(?:y|n|yes|no|on|off)$/i, resolve: (text: string) => text },
];

/** A syntax error. Its `reason` never quotes the source, which may contain secrets. */
export class YamlSyntaxError extends FlotillaError {
  readonly reason: string;
  readonly position: Position | null;

  constructor(error: unknown, text: string) {
    const [first = ''] = errorText(error).split('\n', 1);
    const found = / at line (\d+), column (\d+)| \((\d+):(\d+)\)$/.exec(first);
    const where = found?.[0] ?? '';
    const reason = first
      .replace(where, '')
      .split(/(?<! ):|[!\\]|(?<!closing )"/, 1)
      .join('')
      .trim();
    const position = found && { line: Number(found[1] ?? found[3]), column: Number(found[2] ?? found[4]) };
    const cause =
      invisibleCause(text, position === null ? [] : [position.line, position.line - 1, position.line + 1]) ||
      syntaxAdvice(reason, position === null ? '' : (text.split('\n', position.line).at(-1) ?? ''));
    const message = SECRET_FIELD.test(text) || cause !== '' ? reason + where + cause : errorText(error);
    super('BAD_REQUEST', `invalid YAML: ${message}`);
    this.reason = reason + cause;
    this.position = position;
  }
}

/** Returns the remedy for a common mistake in the line of a syntax error, or ''. */
function syntaxAdvice(reason: string, line: string): string {
  if (/^\s*(```|~~~)/.test(line)) return '; remove the lines of the Markdown fence, such as ```yaml';
  if (/alias/i.test(reason) && /[\s[,]\*(?![\w-])/.test(line)) return '; a value that begins with * needs quotes';
  if (reason.startsWith('Plain value cannot start')) return '; such a value needs quotes';
  return /^[\s-]*[a-z]+:(?!\/\/)\S/i.test(line) ? `; ${COLON_ADVICE}` : '';
}

export class YamlSizeError extends FlotillaError {
  /** The field in which the limit was reached. */
  readonly path: string;

  constructor(path: string) {
    super('BAD_REQUEST', 'the YAML is too large when its aliases are expanded');
    this.path = path;
  }
}

/** Parses YAML, or JSON with comments, and resolves aliases and merge keys. Throws BAD_REQUEST. */
export function parseYaml(source: string, maxChars = DOCUMENT_MAX_BYTES): unknown {
  let text = source;
  let value: unknown;
  try {
    text = blankJsonComments(source);
    value = text.length > LARGE_CHARS ? parseLarge(text) : parseSmall(text);
    // The library reads such a file as one line, and therefore as one comment if it starts with one.
    if (value === null && hasCrLineEnds(text) && /\r[ \t]*[^\s#]/.test(text)) throw new Error('No content was found');
  } catch (error) {
    throw new YamlSyntaxError(error, text);
  }
  checkExpandedSize(value, maxChars);
  return value;
}

function parseLarge(text: string): unknown {
  const json = /^\s*\{\s*"/.test(text) ? parseJson(text) : null;
  if (json !== null) return json;
  const { CORE_SCHEMA, load, mergeTag } = jsYaml();
  return load(text, { schema: CORE_SCHEMA.withTags(mergeTag), maxTotalMergeKeys: VALUES_MAX_COUNT });
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // It may be a flow mapping.
    return null;
  }
}

function parseSmall(text: string): unknown {
  const { isAlias, isMap, isScalar, LineCounter, parseDocument, visit } = yaml();
  const lineCounter = new LineCounter();
  const fail = (reason: string, node: Yaml.Node, detail = ''): never => {
    const { line, col } = lineCounter.linePos(node.range?.[0] ?? 0);
    throw new Error(`${reason} at line ${line}, column ${col}${detail === '' ? '' : `: ${detail.slice(0, 64)}`}`);
  };
  // The library's own check for duplicates compares every key with every other one.
  const document = parseDocument(text, { uniqueKeys: false, lineCounter, logLevel: 'error' });
  const [error] = document.errors;
  if (error?.code === 'MULTIPLE_DOCS')
    throw new Error(`Only one document is allowed, but another starts at line ${error.linePos?.[0].line}, column 1`);
  if (error !== undefined) throw error;
  const anchors = new Map<string | undefined, Anchored>();
  const merges = { count: 0 };
  visit(document, {
    Node(_key, node) {
      if (isAlias(node)) {
        const source = anchors.get(node.source);
        bindAlias(node, source ?? fail('This alias has no anchor before it in the same file', node, node.source));
      } else anchors.set(node.anchor, node);
      if (!isMap(node)) return;
      const seen = new Set<unknown>();
      for (const { key } of node.items) {
        if (!isScalar(key)) continue;
        if (key.value === MERGE_KEY && key.type === 'PLAIN') key.addToJSMap = merger(merges, (why) => fail(why, key));
        else if (seen.has(key.value)) fail('Map keys must be unique', key, String(key.value));
        else seen.add(key.value);
      }
    },
  });
  return document.toJS({ maxAliasCount: -1 });
}

type Anchored = Yaml.Scalar | Yaml.YAMLMap | Yaml.YAMLSeq;

/** The library searches all earlier aliases for the anchor of each one, which takes quadratic time. This leaves it one candidate. */
function bindAlias(alias: Yaml.Alias, source: Anchored): void {
  const resolve = alias.resolve.bind(alias);
  alias.resolve = (document, context) => {
    if (context !== undefined) context.aliasResolveCache = [source];
    return resolve(document, context);
  };
}

/**
 * Implements the merge key. The library's own version converts the source again for each use, which takes exponential
 * time if merges are nested.
 */
function merger(merges: { count: number }, fail: (reason: string) => never): NonNullable<Yaml.Scalar['addToJSMap']> {
  return (context, map, node) => {
    const value = (node as Yaml.Alias | null)?.toJSON(null, context);
    for (const source of Array.isArray(value) ? (value as unknown[]) : [value]) {
      if (!isObject(source)) return fail('Only maps can be merged');
      const keys = Object.keys(source);
      merges.count += keys.length + 1;
      if (merges.count > VALUES_MAX_COUNT) fail('Too many keys are merged');
      for (const key of keys.filter((name) => !Object.hasOwn(map, name)))
        Object.defineProperty(map, key, { value: source[key], writable: true, enumerable: true, configurable: true });
    }
  };
}

/** Limits the expanded size, because aliases let a small input describe an arbitrarily large document. */
function checkExpandedSize(root: unknown, maxChars: number): void {
  let [count, chars] = [0, 0];
  let field = '';
  const visit = (value: unknown, depth: number): void => {
    if (typeof value === 'string') chars += value.length;
    if (++count > VALUES_MAX_COUNT || chars > maxChars) throw new YamlSizeError(field);
    if (typeof value === 'number' && !Number.isFinite(value))
      throw new FlotillaError('BAD_REQUEST', `invalid YAML: ${value} is not allowed as a number`);
    if (typeof value !== 'object' || value === null) return;
    if (depth > DEPTH_MAX_COUNT)
      throw new FlotillaError('BAD_REQUEST', `the body has more than ${DEPTH_MAX_COUNT} nested levels`);
    // `for…in` would create a string for each index, which makes it many times slower.
    if (Array.isArray(value)) {
      chars += value.length;
      for (const item of value) visit(item, depth + 1);
      return;
    }
    for (const key in value) {
      if (depth === 0) field = key;
      chars += key.length;
      visit((value as Record<string, unknown>)[key], depth + 1);
    }
  };
  visit(root, 0);
}

/** Serializes a value many times as fast as `yamlText`, but leaves control characters as they are. */
export const longYamlText = (value: unknown): string => jsYaml().dump(value, { lineWidth: -1, noRefs: true });

/** Serializes a value as YAML, escaping terminal control characters. */
export function yamlText(value: unknown): string {
  if (JSON.stringify(value ?? null).length > LARGE_CHARS) {
    const text = longYamlText(value);
    if (!hasControlCharacters(text)) return text;
  }
  const { Document, stringify, visit } = yaml();
  const options = { lineWidth: 0, aliasDuplicateObjects: false, compat: YAML_1_1_BOOLEANS };
  const text = stringify(value, options);
  const mayHaveBlankBlock = /\n[ \t]+\n/.test(text);
  if (!hasControlCharacters(text) && !text.includes(`${MERGE_KEY}:`) && !mayHaveBlankBlock) return text;
  const document = new Document(value, options);
  // Only double-quoted scalars support escapes, and a quoted merge key is an ordinary key.
  visit(document, {
    Scalar: (_key, node) => {
      if (typeof node.value !== 'string') return;
      // A whitespace-only string would lose its spaces as a block scalar.
      const isBlank = node.value.trim() === '';
      if (node.value === MERGE_KEY || isBlank || hasControlCharacters(node.value)) node.type = 'QUOTE_DOUBLE';
    },
  });
  return escapeControlCharacters(document.toString(options));
}
