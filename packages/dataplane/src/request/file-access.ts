/**
 * Applies the access rules to a file that a route has chosen itself, such as an index file. The rules see a second
 * request, which has the client's original headers and the path of that file.
 */
import { isDeepStrictEqual } from 'node:util';
import { routeForwards } from '@flotilla/shared';
import type { ActionHandler, ChosenFile } from '../actions/action.ts';
import { BodyReader } from '../filter/body-reader.ts';
import type { FilterStep } from '../filter/instances.ts';
import { encodePathKey } from '../filter/template.ts';
import { RequestHead } from '../message/head.ts';
import type { Reply } from '../message/reply.ts';
import { Conditions } from '../routing/conditions.ts';
import { normalizedPath } from '../routing/path-normalization.ts';
import { isAccessRule } from '../routing/readings.ts';
import type { RouteTable } from '../routing/table.ts';
import { RequestSelector } from './choose-backend.ts';
import { Exchange } from './exchange.ts';
import { requestView, runBranch } from './filters.ts';
import { appliesToProbe } from './probe.ts';

type Result = ReturnType<ActionHandler>;

/** Returns the response of the rule that refuses the file, or null. `runAction` runs the action of a request's route. */
export function checkFile(exchange: Exchange, file: ChosenFile, runAction: (request: Exchange) => Result): Result {
  const { client, engine, listener, route, head, trusted, method, clientIp } = exchange;
  // This exchange has no pipeline, so its fields are set here.
  const second = new Exchange(client, engine, head, RequestSelector);
  Object.assign(second, { listener, trusted, clientIp, path: file.key });
  const found = listener.matchHttp(second);
  // If the other route matches the requested path too, the request's route was put before it as an exception.
  const other = found === route || found?.match.accepts(second, normalizedPath(head.path), null) ? null : found;
  second.route = other ?? route;
  second.path = encodePathKey(file.key);
  const steps = stepsFor(exchange, other);
  const responds =
    other !== null &&
    other.spec.action.type !== 'files' &&
    !routeForwards(other.spec) &&
    !(file.role === 'fallback' && hidesOnlyUrl(other, route) && !hasExemption(second, file.key, route));
  const isSubstitute = file.role === 'fallback' || file.role === 'copy';
  const dependsOnPath = other !== null || steps.some(({ when }) => when?.readsPath === true);
  const mayRefuse = ({ config, when }: FilterStep): boolean => {
    if (!isAccessRule(config)) return false;
    // An authentication server has its own rules for paths.
    if (exchange.filters?.hasApplied(config) === true) return config.type === 'forward-auth' && !isSubstitute;
    // Earlier filters can change the headers, so only the chain can evaluate a condition on them.
    return dependsOnPath && (when === null || when.conditions.readsHeaders || when.evaluate(second, null) !== false);
  };
  if (!responds && !steps.some(mayRefuse)) return null;

  const requested = requestView(exchange);
  const target = second.path + head.target.slice(head.path.length);
  const fileHead = Object.assign(new RequestHead(method, target, head.fields), head, { path: second.path, target });
  Object.assign(second, { head: fileHead, requestId: exchange.requestId, idField: exchange.idField });
  // A server that has allowed the request has allowed its substitute. It is asked again only for its identity headers.
  const passed = steps.filter(({ config }) => isSubstitute && exchange.filters?.hasAppliedItself(config) === true);
  const view = requestView(second);
  view.subjectFor = (config) => (passed.some((step) => isDeepStrictEqual(step.config, config)) ? requested : view);
  return runFilters(exchange, second, steps).then(async (refusal) => {
    if (refusal !== null || !responds) return refusal;
    const reply = await runAction(second);
    return reply === null || redirectsToSamePage(reply, second, requested.path) ? null : reply;
  });
}

/**
 * A 404 for every client of a route cannot be meant for that route's fallback, which could then never be served.
 * Stored configurations may have nginx's `internal` locations in this form.
 */
function hidesOnlyUrl({ spec: { action, match } }: RouteTable, serving: RouteTable | null): boolean {
  if (action.type !== 'respond' || action.status !== 404) return false;
  const { path: _path, pathPrefix: _prefix, pathRegex: _regex, pathSuffix: _suffix, ...conditions } = match;
  const shared: Record<string, unknown> = { ...serving?.spec.match };
  return Object.entries(conditions).every(([name, value]) =>
    [null, [], shared[name]].some((harmless) => isDeepStrictEqual(value, harmless)),
  );
}

/** Whether a route before that of `second` serves the file to other clients, which makes a 404 an access rule. */
function hasExemption(second: Exchange, key: string, serving: RouteTable | null): boolean {
  const own = serving?.spec.action;
  for (const route of second.listener.routes()) {
    if (route === second.route) break;
    const { action } = route.spec;
    if (route === serving || action.type !== 'files' || own?.type !== 'files' || action.root !== own.root) continue;
    if (urlConditionsOf(route).accepts(second, key, null)) return true;
  }
  return false;
}

const urlConditions = new WeakMap<RouteTable, Conditions>();

function urlConditionsOf(route: RouteTable): Conditions {
  let conditions = urlConditions.get(route);
  if (conditions === undefined) {
    const kept = Object.entries(route.spec.match).filter(
      ([name, value]) => value !== null && /^(host|path)/.test(name),
    );
    urlConditions.set(route, (conditions = new Conditions(Object.fromEntries(kept))));
  }
  return conditions;
}

function stepsFor({ client, engine, listener, route, filters }: Exchange, other: RouteTable | null): FilterStep[] {
  const { name, filters: shared } = listener.spec;
  const steps = shared === undefined ? [] : [...engine.filters.steps(shared, name, null)];
  for (const each of [route, other])
    if (each?.spec.filters !== undefined) steps.push(...engine.filters.steps(each.spec.filters, name, each.spec.match));
  // No request may be copied, counted or sampled twice. Filters that set headers run again, because rules read those.
  return steps.filter(({ config }) => {
    if (client.probe !== null && !appliesToProbe(client.probe, config)) return false;
    if (config.type === 'rate-limit' || config.type === 'deny') return filters?.hasApplied(config) !== true;
    return config.type === 'headers' || isAccessRule(config);
  });
}

/** The promise stays pending if the request ends first. */
function runFilters(exchange: Exchange, second: Exchange, steps: readonly FilterStep[]): Promise<Reply | null> {
  const { promise, resolve } = Promise.withResolvers<Reply | null>();
  runBranch(exchange, second, steps, { filtersDone: resolve, createBodyReader: emptyBody, requestBody() {} });
  return promise;
}

function emptyBody(maxBytes: number): BodyReader {
  const reader = new BodyReader(maxBytes);
  reader.end();
  return reader;
}

/** A redirect from `/a/index.html` to `/a/`, `/a` or `/a/index` refuses nothing, and sending it could cause a loop. */
function redirectsToSamePage({ fields }: Reply, second: Exchange, requested: string): boolean {
  const { host, path, head, listener } = second;
  const location = fields.find((field) => field.isNamed('location'))?.value;
  const url = location === undefined ? null : URL.parse(location, `http://${host}${path}`);
  if (url?.hostname !== host || (url.port !== '' && !head.host.endsWith(`:${url.port}`))) return false;
  const key = normalizedPath(url.pathname);
  const { method, clientIp } = second;
  const header = second.header.bind(second);
  const headerLines = second.headerLines.bind(second);
  const routeFor = (query: string) =>
    listener.matchHttp({ host, path: key, query, method, clientIp, header, headerLines });
  const next = routeFor(url.search.slice(1));
  // A query names another page, unless it is the client's own and selects no other route.
  const ownSearch = new URL(`?${second.query}`, url).search;
  if (url.search !== '' && (url.search !== ownSearch || next !== routeFor(''))) return false;
  // The page of a backend, such as its login form, is another page whatever its path.
  if (next !== null && next.spec.action.type !== 'files' && routeForwards(next.spec)) return false;
  const shorter = [/[^/]*$/, /\/[^/]*$/, /\.[^./]*$/].map((end) => normalizedPath(path).replace(end, ''));
  return [requested, ...shorter].includes(key);
}
