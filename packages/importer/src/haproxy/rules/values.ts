/** Tests and converts the values of sample expressions. */
import { escapeRegex } from '../../regex/pcre.ts';
import { isHiddenHeader } from '../../translation/forwarding-headers.ts';
import { clientTest, hostTest, methodTest, nameTest, pathTest, serverNameTest } from './atoms.ts';
import { choose, type Formula, or, substitute, Untranslatable } from './formula.ts';
import { cookieTest, headerTest, parameterTest } from './lists.ts';
import { coversMappedForms, parseNetwork } from './networks.ts';
import { matches, type Test } from './patterns.ts';
import { type Case, differs, readEntries, type RequestValue, type Site, unknown, type Value } from './scope.ts';

/** Testing overlapping cases nests the formula once per case. */
const OVERLAPPING_CASES_MAX_COUNT = 200;

export const constant = (text: string | null): Value => ({ kind: 'constant', text });

export const request = (subject: RequestValue['subject'], name = ''): Value => ({ kind: 'request', subject, name });

export function derived(test: (test: Test) => Formula, template: string | null = null): Value {
  return { kind: 'derived', test, template };
}

/** A value that cannot be tested. */
export function opaque(reason: string, template: string | null = null): Value {
  return derived(() => {
    throw new Untranslatable(reason);
  }, template);
}

export function firstOf(all: readonly Case[], otherwise: Value, isDisjoint = false): Value {
  const last = all.findIndex(([condition]) => condition === true);
  const cases = (last < 0 ? all : all.slice(0, last)).filter(([condition]) => condition !== false);
  const rest = all[last]?.[1] ?? otherwise;
  return cases.length === 0 ? rest : { kind: 'cases', cases, otherwise: rest, isDisjoint };
}

/** Marks a value of which HAProxy takes one occurrence, as it does outside ACLs. */
export function single(value: Value): Value {
  if (value.kind === 'request') return { ...value, isSingle: true };
  if (value.kind === 'derived') return derived((test) => value.test({ ...test, isSingle: true }), value.template);
  return value.kind === 'cases' ? { ...value, otherwise: single(value.otherwise) } : value;
}

/** Whether a value is present. A missing Host header is ignored, because no key of a map matches it. */
export function isPresent(value: Value, site: Site): Formula {
  const found = testValue(value, { method: 'found', patterns: [], ignoresCase: false }, site);
  return substitute(found, (leaf) => (leaf.kind === 'atom' && leaf.fields.hostRegex === '.' ? true : leaf));
}

function testRequest(value: RequestValue, test: Test, site: Site): Formula {
  switch (value.subject) {
    case 'host':
      return hostTest(test, site);
    case 'name':
      return nameTest(test);
    case 'sni':
      return serverNameTest(test, site);
    case 'path':
      return pathTest(test);
    case 'method':
      return methodTest(test, site);
    case 'client':
      return clientTest(test, site);
    case 'header':
    case 'line':
      if (isHiddenHeader(value.name, site.scope.trustedProxies)) return unknown(site, hiddenHeaderText(value.name));
      if (value.subject === 'line' && !/^(found|sub)$/.test(test.method))
        differs(site, `Several lines of ${value.name} are tested as one, joined by commas.`);
      return headerTest(value, test);
    case 'query':
    case 'decoded':
      return parameterTest(value, test);
    case 'cookie':
      return cookieTest(value, test);
  }
}

export function testValue(value: Value, test: Test, site: Site): Formula {
  if (value.kind === 'constant') return matches(test, value.text);
  if (value.kind === 'derived') return value.test(test);
  if (value.kind === 'request')
    return testRequest(test.isSingle === true ? { ...value, isSingle: true } : value, test, site);
  const results = value.cases.map(([condition, each]) => [condition, testValue(each, test, site)] as const);
  const otherwise = testValue(value.otherwise, test, site);
  const [[, first] = [false, false]] = results;
  const where = (result: Formula): Formula => or(results.flatMap(([when, own]) => (own === result ? [when] : [])));
  if (results.every(([, result]) => result === first)) return choose(where(first), first, otherwise);
  if (value.isDisjoint && typeof otherwise === 'boolean') return choose(where(!otherwise), !otherwise, otherwise);
  if (results.length > OVERLAPPING_CASES_MAX_COUNT) throw new Untranslatable('The map has too many entries to test.');
  return results.reduceRight<Formula>((rest, [condition, result]) => choose(condition, result, rest), otherwise);
}

/** Looks a value up in a map file. `method` is how its keys match. */
function lookUp(input: Value, method: string, [path = '', fallback]: readonly string[], site: Site): Value {
  const entries = new Map<string, string>();
  for (const line of readEntries(site, path)) {
    const [, key = '', text = ''] = /^(\S+)\s*(.*)$/.exec(line.trim()) ?? [];
    if (!entries.has(key)) entries.set(key, text);
  }
  // Prefixes and networks are kept in a tree, in which the longest one wins. Other keys are tried in order.
  const length = (key: string): number =>
    method === 'ip' ? Number(parseNetwork(key)?.split('/')[1] ?? 128) : method === 'beg' ? key.length : 0;
  const sorted = [...entries].sort(([a], [b]) => length(b) - length(a));
  const casesOf = (listed: typeof sorted, test: Partial<Test> = {}): Case[] =>
    listed.map(([key, text]) => [
      testValue(single(input), { method, patterns: [key], ignoresCase: false, ...test }, site),
      constant(text),
    ]);
  const { ipv4 = [], other = [] } = Object.groupBy(sorted, ([key]) =>
    method === 'ip' && parseNetwork(key)?.includes(':') === false ? 'ipv4' : 'other',
  );
  // Each address family has its own tree. A client is looked up in the other one only if its own has no match.
  const embedded = casesOf(ipv4, { forms: 'embedded' }).filter(([condition]) => condition !== false);
  // Where IPv6 clients can connect, an IPv4 client may arrive in either form, and so start in either tree.
  if (embedded.length > 0 && other.some(([key]) => coversMappedForms(key)))
    throw new Untranslatable('IPv4 clients match both IPv4 and IPv6 keys of the map. Use `2000::/3` for IPv6 clients.');
  const cases = [...casesOf(ipv4, { forms: 'own' }), ...casesOf(other), ...embedded];
  const otherwise = fallback === undefined ? constant(null) : constant(fallback);
  return firstOf([[isPresent(input, site), firstOf(cases, otherwise, method === 'str')]], constant(null));
}

function inCase(input: Value, convert: (text: string) => string, site: Site): Value {
  if (input.kind === 'constant') return constant(input.text === null ? null : convert(input.text));
  const isName = input.kind === 'request' && /^(host|name)$/.test(input.subject) && convert('a') === 'a';
  const template = isName ? (input.subject === 'host' ? '%{authority}' : '%{host}') : null;
  return derived((test) => {
    const canMatch = (text: string): boolean => test.ignoresCase || test.method === 'reg' || convert(text) === text;
    const literals = test.patterns.join('').replace(/\\.|\[[^\]]*\]|\(\?\w+/g, '');
    if (test.method === 'reg' && !test.ignoresCase && convert(literals) !== literals)
      differs(site, 'The expression ignores case, so letters that the converter rules out can match.');
    return testValue(input, { ...test, patterns: test.patterns.filter(canMatch), ignoresCase: true }, site);
  }, template);
}

/** The first label of a host, or the first segment of a path. */
function firstPart(input: Value, [before, delimiter]: readonly [string, string], site: Site): Value {
  return derived((test) => {
    if (test.method === 'found') return true;
    if (test.method !== 'str') throw new Untranslatable('A part of a host or path can only be matched exactly.');
    const parts = test.patterns.filter((text) => !text.includes(delimiter));
    const patterns = parts.map((text) => `^${before}${escapeRegex(text)}(?:${escapeRegex(delimiter)}|$)`);
    return testValue(input, { ...test, method: 'reg', patterns }, site);
  });
}

export function convert(input: Value, name: string, args: readonly string[], site: Site): Value {
  const map = /^map(?:_(str|beg|end|sub|dir|dom|reg|ip))?(?:_(?:int|ip))?$/.exec(name);
  if (map !== null) return lookUp(input, map[1] ?? 'str', args, site);
  if (input.kind === 'cases') {
    const cases = input.cases.map(([condition, value]): Case => [condition, convert(value, name, args, site)]);
    return { ...input, cases, otherwise: convert(input.otherwise, name, args, site) };
  }
  if (name === 'iif' && input.kind === 'constant')
    return constant(input.text === null ? null : (args[input.text === '0' ? 1 : 0] ?? ''));
  if (name === 'lower') return inCase(input, (text) => text.toLowerCase(), site);
  if (name === 'upper') return inCase(input, (text) => text.toUpperCase(), site);
  const call = `${name}(${args.join()})`;
  const template = input.kind === 'derived' ? input.template : null;
  const subject =
    input.kind === 'request' ? input.subject : { '%{authority}': 'host', '%{host}': 'name' }[template ?? ''];
  const isHost = subject === 'host' || subject === 'name';
  if (isHost && /^regsub\(:\d+\$?,\)$/.test(call)) differs(site, 'Any port is removed, not only this one.');
  if (isHost && /^((field|word)\(1,:\)|host_only\(\)|regsub\(:.*,\))$/.test(call)) return request('name');
  if (isHost && /^(field|word)\(1,\.\)$/.test(call)) return firstPart(request('name'), ['', '.'], site);
  if (subject === 'path' && /^(field\(2|word\(1),\/\)$/.test(call)) return firstPart(input, ['/', '/'], site);
  if (name === 'url_dec' && subject === 'path') return input;
  if (name === 'url_dec' && input.kind === 'request' && subject === 'query') {
    if (!Number(args[0])) differs(site, 'A `+` is decoded as a space, as with `url_dec(1)`.');
    return { ...input, subject: 'decoded' };
  }
  throw new Untranslatable(`Flotilla has no equivalent of the converter \`${name}\` here.`);
}

function hiddenHeaderText(name: string): string {
  if (/^x-forwarded-client-cert$/i.test(name))
    return `Conditions never see a received ${name}. Make the proxy in front use another header name.`;
  return `Conditions see a received ${name} only if a trusted proxy has sent it. Name the proxy in a first rule \`http-request set-src hdr(x-forwarded-for) if { src ADDRESS }\`, and import again.`;
}
