/** Evaluates conditions on a request of which some parts are unknown, such as one from an access log. */
import type { ConditionsConfig } from '@flotilla/shared';
import { Conditions } from '../routing/conditions.ts';
import type { Reading, RouteQuery } from '../routing/readings.ts';

/** A header is named in lower case. */
export type RequestPart = 'method' | 'path' | 'query' | 'clientIp' | 'sni' | `header:${string}`;

export interface PartialQuery extends RouteQuery {
  knows(part: RequestPart): boolean;
}

/** True, false, or an unknown part on which the result depends. */
export type Truth = boolean | RequestPart;

const PARTS: Record<Exclude<keyof ConditionsConfig, 'not' | 'header' | 'headerRegex'>, RequestPart> = {
  host: 'header:host',
  hostRegex: 'header:host',
  method: 'method',
  methods: 'method',
  path: 'path',
  pathPrefix: 'path',
  pathRegex: 'path',
  pathSuffix: 'path',
  query: 'query',
  queryRegex: 'query',
  queryStringRegex: 'query',
  cookie: 'header:cookie',
  cookieRegex: 'header:cookie',
  clientIp: 'clientIp',
};

/** Tests each condition separately, because one that is false decides the result even if others are unknown. */
export class PartialConditions {
  readonly #tests: (readonly [RequestPart, Conditions])[] = [];
  readonly #negated: readonly PartialConditions[];

  /** Null stands for an absent condition, as in the `match` of a route. */
  constructor(config: { readonly [Key in keyof ConditionsConfig]?: ConditionsConfig[Key] | null }) {
    for (const [field, part] of Object.entries(PARTS)) {
      const value = config[field as keyof typeof PARTS] ?? null;
      if (value !== null) this.#tests.push([part, new Conditions({ [field]: value })]);
    }
    for (const field of ['header', 'headerRegex'] as const)
      for (const [name, value] of Object.entries(config[field] ?? {}))
        this.#tests.push([`header:${name.toLowerCase()}`, new Conditions({ [field]: { [name]: value } })]);
    this.#negated = (config.not ?? []).map((entry) => new PartialConditions(entry));
  }

  /** `key` is the normalized path. */
  evaluate(request: PartialQuery, key: string, reading: Reading | null = null): Truth {
    let result: Truth = true;
    for (const [part, conditions] of this.#tests) {
      if (conditions.matchesAll) continue;
      if (!request.knows(part)) result = part;
      else if (!conditions.accepts(request, key, reading)) return false;
    }
    for (const negated of this.#negated) {
      const truth = negated.evaluate(request, key, reading);
      if (truth === true) return false;
      if (truth !== false) result = truth;
    }
    return result;
  }
}
