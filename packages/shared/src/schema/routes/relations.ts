/** Validates the routes of a listener: their actions, and the conditions that each protocol supports. */
import { LEVEL_OF } from '../../feature-levels.ts';
import { parseTemplate } from '../../http/index.ts';
import { ACTION_DEFINITIONS, actionsOf, actionTemplates } from '../actions/index.ts';
import { EXTENDED_CONDITIONS } from './conditions.ts';
import type { ListenerConfig } from '../listeners/listener.ts';
import type { RelationContext } from '../language/relation-context.ts';
import { checkExtendedConditions, checkTemplate, isHostPattern } from './relations-conditions.ts';
import { checkFilters } from '../filters/relations.ts';
import { warnOfWildcards } from './path-wildcards.ts';
import type { RouteConfig } from './route.ts';

const CONDITION_NAMES = [...Object.keys(EXTENDED_CONDITIONS), 'not'];
/** Matches C0 controls except the tab, and DEL. */
const CONTROL_CHARACTER = /[^\t -~\u0080-\uffff]/;
const HTTP_ONLY = ['filters', 'timeouts', 'buffering', 'maxRequestBodyBytes', 'maxResponseBodyBytes'] as const;
/** Errors are stored, so those about the actions of the first release keep their conditions and their position. */
const FIRST_ACTIONS = ACTION_DEFINITIONS.filter(({ level }) => level === 1);

export function checkRoutes(listener: ListenerConfig, path: string, context: RelationContext): void {
  const http = listener.protocol === 'http' || listener.protocol === 'https';
  for (const [at, route] of listener.routes.entries()) {
    const routePath = `${path}[${at}]`;
    checkActions(route, routePath, context);
    if (route.passthrough === true) checkPassthrough(route, routePath, listener, context);
    else if (http) checkHttpRoute(route, routePath, context);
    else checkStreamRoute(route, routePath, listener, context);
  }
}

function checkPassthrough(route: RouteConfig, path: string, listener: ListenerConfig, context: RelationContext): void {
  const { errors, warnings } = context;
  if (listener.protocol !== 'https')
    errors.add(`${path}.passthrough`, `is for https listeners; this one is ${listener.protocol}`);
  else if (route.match.sni === null) errors.add(`${path}.match.sni`, 'is required for passthrough');
  else checkStreamRoute(route, path, { ...listener, protocol: 'tls' }, context);
  if (listener.filters !== undefined || (listener.tls?.clientCa ?? null) !== null)
    warnings.add(`${path}.passthrough`, "bypasses the listener's filters and client certificates");
}

function checkActions(route: RouteConfig, path: string, context: RelationContext): void {
  const { errors, level } = context;
  const actions = actionsOf(route);
  if (actions.length === 0 && !FIRST_ACTIONS.some(({ type }) => errors.has(`${path}.${type}`))) {
    const nouns = ACTION_DEFINITIONS.filter((action) => action.level <= Math.max(level, 1)).map(({ noun }) => noun);
    errors.add(path, `needs ${nouns.slice(0, -1).join(', ')} or ${nouns.at(-1)}`);
  }
  while (actions.length > 1) {
    const conflict = actions.pop()?.conflict?.(actions.map(({ type }) => type)) ?? null;
    if (conflict !== null) errors.add(path, conflict);
  }
  for (const action of ACTION_DEFINITIONS) action.check?.(route, path, context);
}

function checkHttpRoute(route: RouteConfig, path: string, context: RelationContext): void {
  const { errors } = context;
  const { match, rewrite } = route;
  if (match.sni !== null) errors.add(`${path}.match.sni`, 'is for tls listeners only; match on host');
  if (match.host !== null && !isHostPattern(match.host)) {
    errors.add(
      `${path}.match.host`,
      `must be a host name, or "*." and a host name, without a port; is "${match.host}"`,
    );
  }
  if (match.path !== null && match.pathPrefix !== null) {
    errors.add(`${path}.match`, 'has both path and pathPrefix; only one can be');
  }
  for (const name of ['path', 'pathPrefix'] as const) {
    const value = match[name];
    if (value !== null && !value.startsWith('/')) errors.add(`${path}.match.${name}`, 'must begin with "/"');
  }
  if (rewrite.pathPrefix !== null && match.pathPrefix === null) {
    errors.add(`${path}.rewrite.pathPrefix`, 'needs match.pathPrefix, which it replaces');
  }
  if (rewrite.pathPrefix !== null && !rewrite.pathPrefix.startsWith('/')) {
    errors.add(`${path}.rewrite.pathPrefix`, 'must begin with "/"');
  }
  checkHeaderText(route, path, context);
  checkExtendedConditions(match, `${path}.match`, errors);
  warnOfWildcards(match, `${path}.match`, context);
  checkTemplates(route, path, context);
  for (const action of ACTION_DEFINITIONS) action.checkHttp?.(route, path, context);
  if (route.filters !== undefined) {
    const pools = [route.pool, ...route.split.map(({ pool }) => pool)];
    checkFilters(route.filters, `${path}.filters`, { ...context, match }, pools);
  }
}

function checkTemplates(route: RouteConfig, path: string, { errors }: RelationContext): void {
  const { match, rewrite } = route;
  for (const [field, template] of [['rewrite.path', rewrite.path], ...actionTemplates(route)]) {
    if (typeof template !== 'string') continue;
    checkTemplate(template, `${path}.${field}`, errors);
    if (match.pathRegex === undefined) {
      if (parseTemplate(template).some(({ kind }) => kind === 'capture'))
        errors.add(`${path}.${field}`, 'refers to a group, but the route has no match.pathRegex');
    } else if (/[$\\]\d/.test(template)) errors.add(`${path}.${field}`, 'must refer to groups as %{1}, not $1 or \\1');
  }
  if (rewrite.path !== undefined) {
    if (rewrite.pathPrefix !== null) errors.add(`${path}.rewrite`, 'has both path and pathPrefix; remove one of them');
    if (!/^(\/|%\{)/.test(rewrite.path)) errors.add(`${path}.rewrite.path`, 'must begin with "/" or a variable');
  }
}

/** Rejects control characters, because a line break in a header value would inject another header. */
function checkHeaderText(route: RouteConfig, path: string, context: RelationContext): void {
  const sides = [
    [`${path}.headers.set`, route.headers.set],
    [`${path}.headers.response.set`, route.headers.response.set],
    [`${path}.match.header`, route.match.header],
  ] as const;
  for (const [at, fields] of sides) {
    for (const [field, value] of Object.entries(fields)) {
      if (CONTROL_CHARACTER.test(value))
        context.errors.add(`${at}[${JSON.stringify(field)}]`, 'must not have control characters');
    }
  }
}

function checkStreamRoute(
  route: RouteConfig,
  path: string,
  { protocol, tls }: ListenerConfig,
  context: RelationContext,
): void {
  const { errors } = context;
  const { match } = route;
  const refuse = (field: string): void =>
    errors.add(`${path}.${field}`, `is for http and https; this listener is ${protocol}`);
  for (const name of ['host', 'path', 'pathPrefix', 'method'] as const) {
    if (match[name] !== null) refuse(`match.${name}`);
  }
  if (Object.keys(match.header).length > 0) refuse('match.header');
  const hasServerName =
    protocol === 'tls' || (protocol === 'tcp' && tls !== null && context.level >= LEVEL_OF.tcpTermination);
  if (match.sni !== null && !hasServerName) {
    errors.add(`${path}.match.sni`, `is for tls listeners only; this one is ${protocol}`);
  } else if (match.sni !== null && !isHostPattern(match.sni)) {
    errors.add(`${path}.match.sni`, `must be a host name, or "*." and a host name; is "${match.sni}"`);
  }
  const { headers, rewrite } = route;
  const edits = [headers.set, headers.response.set, headers.remove, headers.response.remove];
  const edited = edits.some((edit) => Object.keys(edit).length > 0);
  const actions = actionsOf(route).filter(({ servesStreams }) => servesStreams !== true);
  for (const { type } of actions.filter((action) => FIRST_ACTIONS.includes(action))) refuse(type);
  if (rewrite.host !== null || rewrite.pathPrefix !== null || rewrite.path !== undefined) refuse('rewrite');
  if (edited) refuse('headers');
  const conditions = CONDITION_NAMES.filter((name) => name in match).map((name) => `match.${name}`);
  const later = actions.filter((action) => !FIRST_ACTIONS.includes(action)).map(({ type }) => type);
  for (const name of [...conditions, ...later, ...HTTP_ONLY.filter((field) => field in route)]) refuse(name);
}
