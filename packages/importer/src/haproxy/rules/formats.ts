/** Translates HAProxy's log format, in which rules write header values, URLs and backend names. */
import { allOf } from '../parse.ts';
import { isEdited } from './doubts.ts';
import { and, type Formula, Untranslatable } from './formula.ts';
import { evaluate, parseExpression } from './samples.ts';
import { differs, type RequestValue, type Site, type Value } from './scope.ts';
import { constant, derived, opaque, single, testValue } from './values.ts';

const PART = /%%|%(?:\{[^}]*\})?(?:\[((?:\([^)]*\)|[^\]])*)\]|([A-Za-z]+))/g;
const ALIASES: Readonly<Record<string, string>> = {
  ci: 'src',
  fp: 'dst_port',
  f: 'fe_name',
  HM: 'method',
  HU: 'capture.req.uri',
  HP: 'path',
  HPO: 'path',
  ID: 'unique-id',
};
const VARIABLES: Readonly<Record<RequestValue['subject'], string>> = {
  host: 'authority',
  name: 'host',
  sni: 'host',
  path: 'path',
  method: 'method',
  client: 'clientIp',
  header: 'header.',
  line: 'header.',
  query: 'query.',
  decoded: 'query.',
  cookie: 'cookie.',
};

export const literal = (text: string): string => text.replaceAll('%{', '%%{');

/** Reports how the variable for a value differs from the text that HAProxy writes. */
function reportCopy(value: Value, expression: string, site: Site): void {
  if (expression.startsWith('path,url_dec')) differs(site, 'The path is copied without decoding.');
  if (/hdr\(host\),lower$/i.test(expression)) differs(site, 'The Host header is copied in its original case.');
  if (value.kind !== 'request') return;
  const { subject, name } = value;
  if (subject === 'query' || subject === 'decoded')
    differs(site, `The parameter ${name} is decoded, and encoded again in a URL. Only \`&\` ends it.`);
  if (subject === 'name' && !/lower|host_only/.test(expression)) differs(site, 'The name is copied in lower case.');
  if (subject === 'cookie') differs(site, `The first cookie ${name} is used instead of the last, without its quotes.`);
  if (subject === 'line') differs(site, `If ${name} has several lines, they are joined.`);
}

/** The response rules of a frontend run after those of a backend, whose values must not reach the client. */
function isOverwritten({ subject, name }: RequestValue, site: Site): boolean {
  const { isResponse, proxy, frontend, proxies } = site.scope;
  if (isEdited(`${subject.replace('line', 'header')} ${name}`, site)) return true;
  if (isResponse !== true || proxy !== frontend || !/^(header|line|cookie)$/.test(subject)) return false;
  const header = subject === 'cookie' ? subject : name;
  return proxies.backends
    .values()
    .flatMap(({ section }) => allOf(section, 'http-request'))
    .some(
      ({ words: [, action = '', edited] }) => /^(set|add|replace)-/.test(action) && edited?.toLowerCase() === header,
    );
}

/** With `isLive`, a header that a rule has changed is read when the request is handled, as filters do. */
export function parseFormat(format: string, site: Site, isLive = false): Value[] {
  const values: Value[] = [];
  let end = 0;
  for (const { 0: text, 1: sample, 2: alias = '', index } of format.matchAll(PART)) {
    values.push(constant(format.slice(end, index)));
    end = index + text.length;
    const expression = sample ?? (Object.hasOwn(ALIASES, alias) ? ALIASES[alias] : undefined);
    const header = /^(?:req\.)?f?hdr\(([\w-]+)\)$/.exec(expression ?? '')?.[1]?.toLowerCase();
    if (header !== undefined && header !== 'host' && !text.includes('fhdr('))
      differs(site, `If ${header} has several values, all are used instead of the last one.`);
    if (text === '%%') values.push(constant('%'));
    else if (isLive && site.scope.values.has(`header ${header}`)) values.push(opaque(text, `%{header.${header}}`));
    else if (expression === undefined) throw new Untranslatable(`Flotilla has no variable for \`${text}\`.`);
    else {
      // Unlike the fetches, aliases such as %HP also work for responses.
      const own = sample === undefined ? { ...site, scope: { ...site.scope, isResponse: false } } : site;
      const value = single(evaluate(parseExpression(expression), own));
      if (site.statement.words[0] !== 'use_backend') reportCopy(value, expression, site);
      // Templates read the current headers, so the previous value of an edited one can only be tested.
      const isLost = value.kind === 'request' && isOverwritten(value, site);
      values.push(isLost ? derived((test) => testValue(value, test, site)) : value);
    }
  }
  values.push(constant(format.slice(end)));
  return values.filter((value) => value.kind !== 'constant' || value.text !== '');
}

export function templateOf(values: readonly Value[]): string {
  const parts = values.map((value) => {
    if (value.kind === 'constant') return literal(value.text ?? '');
    if (value.kind === 'request') return `%{${VARIABLES[value.subject]}${value.name}}`;
    if (value.kind === 'derived' && value.template !== null) return value.template;
    throw new Untranslatable('Flotilla has no variable for a part of this value.');
  });
  return parts.join('');
}

/** Resolves the values that have several cases. The first alternative whose condition holds applies. */
export function alternativesOf(values: readonly Value[], condition: Formula): [Formula, readonly Value[]][] {
  const at = values.findIndex(({ kind }) => kind === 'cases');
  const value = values[at];
  if (value?.kind !== 'cases') return condition === false ? [] : [[condition, values]];
  if (values.findLastIndex(({ kind }) => kind === 'cases') !== at) {
    throw new Untranslatable('More than one part of this value depends on a map or a condition.');
  }
  return [...value.cases, [true, value.otherwise] as const].flatMap(([when, each]) =>
    alternativesOf(values.with(at, each), and(condition, when)),
  );
}

/** Returns the text if it is the same for all requests. */
export function textOf(values: readonly Value[]): string | null {
  const texts = values.map((value) => (value.kind === 'constant' ? (value.text ?? '') : null));
  return texts.includes(null) ? null : texts.join('');
}

/** Returns the value that later rules see. */
export function joinValues(values: readonly Value[], reason: string): Value {
  const [first] = values;
  const text = textOf(values);
  return text !== null ? constant(text) : values.length === 1 && first !== undefined ? first : opaque(reason);
}
