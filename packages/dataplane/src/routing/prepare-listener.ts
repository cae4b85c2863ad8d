/**
 * Parses the long network lists and compiles the regular expressions of a listener in small steps, before the table that
 * needs them is built. Routes that are still encoded do this on first use instead.
 */
import type { ConditionsConfig, ListenerSpec, RouteSpec } from '@flotilla/shared';
import { prepareCidrs } from './cidr.ts';
import { prepareRegex } from './conditions.ts';

export function* prepareListener({ allow, deny, filters = [], routes }: ListenerSpec): Generator<void> {
  for (const list of [allow, deny]) if (list !== undefined) yield* prepareCidrs(list);
  for (const { match } of routes) yield* prepareConditions(match);
  for (const { when } of [...filters, ...routes.flatMap((route) => route.filters ?? [])])
    if (when !== undefined) yield* prepareConditions(when);
}

function* prepareConditions(conditions: ConditionsConfig | RouteSpec['match']): Generator<void> {
  const {
    clientIp,
    hostRegex,
    pathRegex,
    headerRegex,
    queryRegex,
    queryStringRegex = [],
    cookieRegex,
    not = [],
  } = conditions;
  if (clientIp !== undefined) yield* prepareCidrs(clientIp);
  const named = [headerRegex, queryRegex, cookieRegex].flatMap((patterns) => Object.values(patterns ?? {}));
  for (const pattern of [hostRegex, pathRegex, ...queryStringRegex, ...named])
    if (pattern !== undefined && prepareRegex(pattern)) yield;
  for (const negated of not) yield* prepareConditions(negated);
}
