/** Converts text with nginx variables into Flotilla's templates. */
import { NGINX_VARIABLES } from '@flotilla/shared';
import { RESPONSE_VARIABLES } from './differences.ts';
import { type Statement, subtree } from './parse.ts';
import type { Branch, Site } from './site.ts';

const VARIABLE = /\$(?:\{(\w+)\}|(\d|\w+))/g;
const RESPONSE_VARIABLE = new RegExp(`^(?:${RESPONSE_VARIABLES})$`);

export const isConstant = (template: string): boolean => !/(?<!%)%\{/.test(template);

export const variablesIn = (text: string): string[] =>
  [...text.matchAll(VARIABLE)].map(([, braced, bare]) => (braced ?? bare ?? '').toLowerCase());

/** Returns null if Flotilla cannot compute one of the variables. */
export function template(text: string, branch: Branch, site: Site): string | null {
  let isKnown = true;
  const result = text
    .replaceAll('%{', '%%{')
    // Flotilla drops a question mark at the end of a URL.
    .replace(/\$\{?is_args\}?(?=\$\{?(?:args|query_string)\b)/, '?')
    .replace(VARIABLE, (_, braced?: string, bare?: string) => {
      const value = valueOf(braced ?? bare ?? '', branch, site);
      isKnown &&= value !== null;
      return value ?? '';
    });
  return isKnown ? result : null;
}

function valueOf(spelling: string, { variables, path, scope }: Branch, site: Site): string | null {
  const name = spelling.toLowerCase();
  const assigned = variables.get(name);
  if (assigned !== undefined) return assigned;
  switch (name) {
    case 'scheme':
      return site.isTls ? 'https' : 'http';
    case 'https':
      return site.isTls ? 'on' : '';
    case 'server_port':
      return String(site.port);
    case 'server_name':
      return site.server.own('server_name')[0]?.args[0]?.replace(/^\./, '') ?? '';
    case 'uri':
    case 'document_uri':
      return path?.replace(/\?.*/, '') ?? '%{path}';
    case 'args':
    case 'query_string':
      return path?.split(/\?(.*)/s)[1] ?? '%{query}';
    case 'content_type':
      return '%{header.content-type}';
    case 'proxy_protocol_addr':
      return scope.value('real_ip_header') === 'proxy_protocol' ? '%{clientIp}' : null;
    default: {
      if (site.maps.has(name)) return null;
      if (RESPONSE_VARIABLE.test(name)) return '';
      const [, kind, key = ''] = /^(http|arg|cookie)_(.+)/.exec(spelling) ?? [];
      const builtIn = NGINX_VARIABLES.get(name);
      if (builtIn !== undefined || kind === undefined) return builtIn ?? null;
      if (kind === 'arg') return argumentOf(key, path);
      if (kind === 'http') return `%{header.${key.replaceAll('_', '-')}}`;
      return `%{cookie.${key}}`;
    }
  }
}

/** A `rewrite` can put other parameters before those of the client, or drop them. */
function argumentOf(name: string, path: string | null): string | null {
  for (const parameter of (path?.split('?')[1] ?? '%{query}').split('&')) {
    if (parameter === '%{query}') return `%{query.${name}}`;
    const [key = '', value] = parameter.split(/=(.*)/s);
    if (!isConstant(key)) return null;
    if (value !== undefined && key.toLowerCase() === name.toLowerCase()) return value;
  }
  return '';
}

/** Returns the variables after a regular expression has matched. `groups` is null if it did not match the path. */
export function withGroups(branch: Branch, groups: ReadonlyMap<string, number> | null): Branch['variables'] {
  const variables = new Map(branch.variables);
  for (const [name, value] of variables) {
    // The route has only one expression, so the groups of the previous one are lost.
    if (/^\d$/.test(name) || (groups !== null && /%\{\d\}/.test(value ?? ''))) variables.set(name, null);
  }
  if (groups === null) return variables;
  for (let index = 1; index <= 9; index++) variables.set(String(index), `%{${index}}`);
  for (const [name, index] of groups) variables.set(name.toLowerCase(), index <= 9 ? `%{${index}}` : null);
  return variables;
}

/** The names of the groups in the expressions of a statement. */
export const groupNamesIn = ({ name, args, children }: Statement): string[] =>
  [
    ...[name, ...args, ...(name === 'map' ? (children ?? []).map((entry) => entry.name) : [])]
      .join(' ')
      .matchAll(/\(\?P?[<'](\w+)/g),
  ].map(([, group = '']) => group.toLowerCase());

/** A variable that `set` or `auth_request_set` defines is empty until it is assigned. */
export function initialVariables(site: Site): Branch['variables'] {
  const statements = subtree(site.server.statement);
  const groups = new Set(statements.flatMap(groupNamesIn));
  const blank: Branch = { match: {}, scope: site.server, variables: new Map(), path: null, redirects: 0 };
  const names = statements
    .filter(({ name }) => name === 'set' || name === 'auth_request_set')
    .flatMap(({ args }) => variablesIn(args[0] ?? ''))
    .filter((name) => !groups.has(name) && !site.maps.has(name) && valueOf(name, blank, site) === null);
  return new Map(names.map((name) => [name, '']));
}
