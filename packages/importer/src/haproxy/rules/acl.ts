/** Compiles the conditions of rules, with their named, anonymous and predefined ACLs. */
import { allOf, type Section, type Statement } from '../parse.ts';
import { and, type Formula, not, or, unknownsOf, Untranslatable } from './formula.ts';
import type { Test } from './patterns.ts';
import { evaluate, isIdentity, parseExpression } from './samples.ts';
import { attempt, readEntries, type Site, unknown } from './scope.ts';
import { testValue } from './values.ts';

const PREDEFINED: ReadonlyMap<string, string> = new Map([
  ['TRUE', 'always_true'],
  ['FALSE', 'always_false'],
  ['HTTP', 'req.proto_http'],
  ['WAIT_END', 'wait_end'],
  ['HTTP_URL_SLASH', 'url_beg /'],
  ['LOCALHOST', 'src 127.0.0.0/8 ::1'],
  ['METH_GET', 'method GET HEAD'],
  ...'CONNECT DELETE HEAD OPTIONS POST PUT TRACE'.split(' ').map((name) => [`METH_${name}`, `method ${name}`] as const),
]);
/** Keywords such as `path_beg` name a fetch and a method. */
const WITH_METHOD = /^(path|url|base|hdr|cook|urlp|ssl_fc_sni)_(beg|end|sub|dir|dom|reg|len)$/;
const BOOLEAN = /^(always_\w+|wait_end|req[._]proto_http|ssl_fc|http_auth|bool)$/;
const STANDARD_METHOD = /^(CONNECT|DELETE|GET|HEAD|OPTIONS|POST|PUT|TRACE)$/i;
const INTEGER = /^(dst_port|status|nbsrv|int|req[._]ssl_hello_type|.*_(cnt|rate|cur)|map\w*_int)$/;

function parseTests(words: readonly string[], usualMethod: string, site: Site): Test[] {
  let [method, ignoresCase, at] = [usualMethod, false, 0];
  let patterns: string[] = [];
  // `-i` does not apply to the files before it.
  const earlier: string[][] = [];
  for (let isMap = false; words[at]?.startsWith('-') === true; ) {
    const flag = words[at++];
    if (flag === '--') break;
    if (flag === '-i') {
      if (!ignoresCase && patterns.length > 0) earlier.push(patterns.splice(0));
      ignoresCase = true;
    } else if (flag === '-M') isMap = true;
    else if (flag === '-m') method = words[at++] ?? '';
    else if (flag === '-u') at++;
    else if (flag === '-f') {
      const entries = readEntries(site, words[at++] ?? '');
      patterns = patterns.concat(entries.map((entry) => (isMap ? entry.replace(/\s.*/, '') : entry.trimEnd())));
    } else if (flag !== '-n') throw new Untranslatable(`The flag \`${flag}\` is not known.`);
  }
  patterns = patterns.concat(words.slice(at));
  if (method !== 'len')
    return [
      ...earlier.map((own) => ({ method, patterns: own, ignoresCase: false })),
      { method, patterns, ignoresCase },
    ];
  // A length becomes a regular expression, so that it needs no support from each kind of value.
  const [operator, length] = patterns.length === 1 ? ['eq', Number(patterns[0])] : [patterns[0], Number(patterns[1])];
  const counts = { eq: `${length}`, ge: `${length},`, gt: `${length + 1},`, le: `0,${length}`, lt: `0,${length - 1}` };
  const count = patterns.length > 2 ? undefined : new Map(Object.entries(counts)).get(operator ?? '');
  if (count === undefined || !/^[\d,]+$/.test(count)) throw new Untranslatable('Flotilla cannot test this length.');
  return [{ method: 'reg', patterns: [`^.{${count}}$`], ignoresCase }];
}

/** Without `-m`, HAProxy compares the standard methods by number, so `-i` applies only to the others. */
function methodTests(test: Test): Test[] {
  if (!test.ignoresCase) return [test];
  return [
    { ...test, patterns: test.patterns.filter((name) => STANDARD_METHOD.test(name)), ignoresCase: false },
    { ...test, patterns: test.patterns.filter((name) => !STANDARD_METHOD.test(name)) },
  ];
}

/** `words` are an expression, its flags and its patterns. */
export function compileAcl([expression = '', ...rest]: readonly string[], site: Site): Formula {
  return attempt(
    () => {
      const [fetch = { name: '', args: [] }, ...converters] = parseExpression(expression);
      const [, name = fetch.name, suffix] = WITH_METHOD.exec(fetch.name) ?? [];
      const last = converters.at(-1)?.name ?? name;
      const usual =
        suffix ?? (BOOLEAN.test(last) ? 'bool' : INTEGER.test(last) ? 'int' : last === 'src' ? 'ip' : 'str');
      const given = parseTests(rest, usual, site);
      const tests = expression === 'method' && !rest.includes('-m') ? given.flatMap(methodTests) : given;
      const value = evaluate([{ name, args: fetch.args }, ...converters], site);
      return or(tests.map((test) => testValue(value, test, site)));
    },
    (reason) => unknown(site, reason, isIdentity(expression) ? 'identity' : 'other'),
  );
}

const definitions = new WeakMap<Section, Map<string | undefined, Statement[]>>();

function compileName(name: string, site: Site): Formula {
  const { scope } = site;
  const { section } = scope.proxy;
  const byName = definitions.get(section) ?? Map.groupBy(allOf(section, 'acl'), ({ words }) => words[1]);
  definitions.set(section, byName);
  const statements = byName.get(name);
  if (statements === undefined) {
    const predefined = PREDEFINED.get(name);
    if (predefined !== undefined) return compileAcl(predefined.split(' '), site);
    return unknown(site, `The ACL \`${name}\` is not defined in this section, or has no equivalent.`);
  }
  return or(
    statements.map((statement) => {
      const formula = compileAcl(statement.words.slice(2), { scope, statement });
      const isKnown = unknownsOf(formula).every(({ users, limit }) => users !== undefined || limit !== undefined);
      if (isKnown) scope.context.report.translated(statement);
      return formula;
    }),
  );
}

/** `words` begin with `if` or `unless`. Without any, the condition is true. */
export function compileCondition(words: readonly string[], site: Site): Formula {
  const alternatives: Formula[][] = [[]];
  let isNegated = false;
  for (let at = 1; at < words.length; at++) {
    const [, marks = '', word = ''] = /^(!*)(.*)$/s.exec(words[at] ?? '') ?? [];
    if (marks.length % 2 === 1) isNegated = !isNegated;
    if (/^(or|\|\|)$/i.test(word)) alternatives.push([]);
    else if (word !== '') {
      const end = word === '{' ? words.indexOf('}', at) : at;
      if (end < 0) return unknown(site, 'The condition lacks a `}`.');
      const formula = word === '{' ? compileAcl(words.slice(at + 1, end), site) : compileName(word, site);
      alternatives.at(-1)?.push(isNegated ? not(formula) : formula);
      [at, isNegated] = [end, false];
    }
  }
  const formula = or(alternatives.map((parts) => and(...parts)));
  return words[0] === 'unless' ? not(formula) : formula;
}
