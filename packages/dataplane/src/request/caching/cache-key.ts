/**
 * Decides which requests may share a response. Whatever the backend could act on must be in the key, be named in `Vary`, or
 * make the request personal.
 */
import { type HeaderField, isIgnoredPair, withoutParameters } from '@flotilla/shared';
import { AUDIENCE, type Audience, type CacheConfig } from '../../cache/policy.ts';
import { KIND, kindOf, withoutCookies } from '../../cache/request-headers.ts';
import { foldName } from '../../message/field-names.ts';
import { type Field, fieldOf } from '../../message/field.ts';
import type { OutgoingRequest } from '../../message/head.ts';
import { FIELD } from '../../message/known-fields.ts';
import type { Pool } from '../../routing/table.ts';
import type { CacheRoute } from './cache-route.ts';
import type { Exchange } from '../exchange.ts';
import { routeEdits } from '../headers/route-edits.ts';

const CLIENT_PARAMETERS = /\b(for|by)=("[^"]*"|[^;,]*)/gi;
/** Matches the default affinity cookies by their form, because browsers also send them to pools that cannot verify them. */
const DEFAULT_AFFINITY_COOKIE = /^FLOTILLA(_[^=]+)?=[a-z0-9-]+\.[a-z0-9]+\.[\w-]{22}$/;
const LISTED_NAME = /^accept(-encoding|-language|-charset)?$/;

const isRemovedByRoute = ({ route }: Exchange, folded: string): boolean =>
  route !== null && routeEdits(route.spec).request.drop.includes(folded);

const isRemovedByFilter = ({ view }: Exchange, folded: string): boolean =>
  view?.headers.dropped.includes(folded) === true;

const isIgnoredCookie = (pair: string, { ignoreCookies }: CacheConfig): boolean =>
  (ignoreCookies !== undefined && isIgnoredPair(pair, ignoreCookies)) || DEFAULT_AFFINITY_COOKIE.test(pair);

/** Returns the cookies that the backend would get, except for the ignored ones. */
function relevantCookies(exchange: Exchange, config: CacheConfig): string {
  if (!exchange.head.has(FIELD.cookie) || isRemovedByRoute(exchange, 'cookie')) return '';
  const sent =
    (isRemovedByFilter(exchange, 'cookie') ? exchange.header('cookie') : exchange.head.field('cookie')) ?? '';
  if (config.ignoreCookies === undefined && !sent.includes('FLOTILLA')) return sent;
  return withoutCookies(sent, (pair) => isIgnoredCookie(pair, config));
}

/** Whether the only cookie is the pool's affinity cookie. The application may have one with that name, but cannot sign it. */
function isAffinityCookie(cookies: string, exchange: Exchange, pool: Pool): boolean {
  const { affinity } = pool.spec;
  if (affinity?.type !== 'cookie' || !cookies.startsWith(`${affinity.name}=`) || /[;,\s]/.test(cookies)) return false;
  const client = { pick: exchange.selector, affinityKey: exchange.engine.context.affinityKey() };
  return exchange.engine.affinity.sessionIn(pool, affinity, client).backendId !== null;
}

/** What the cache has to know about a request. */
export class CacheKey {
  readonly text: string;
  /** The client's target without the ignored parameters. */
  readonly target: string;
  /** This describes the request as the backend gets it, except that a login counts even if the backend learns nothing of it. */
  audience: Audience;
  hasConditions = false;
  /** False if no stored response may be used, and the response must not be stored. */
  isCacheable: boolean;
  readonly #config: CacheConfig;
  readonly #cookies: string;
  /** The pool's affinity cookie if it has a name of its own and is the only cookie, or else ''. */
  readonly #affinityCookie: string;
  #keyed = '';
  #kept: readonly HeaderField[] | null = null;

  constructor(exchange: Exchange, route: CacheRoute, pool: Pool, config: CacheConfig) {
    const { head, client, view, filters } = exchange;
    // The backend would not get a field that `Connection` names, although `Vary` would count it.
    this.isCacheable = !head.hasBody && !exchange.upgradeRequested && head.connectionNames === null;
    this.#config = config;
    const cookies = relevantCookies(exchange, config);
    this.#affinityCookie = cookies !== '' && isAffinityCookie(cookies, exchange, pool) ? cookies : '';
    this.#cookies = this.#affinityCookie === '' ? cookies : '';
    this.audience = this.#cookies === '' ? AUDIENCE.anonymous : AUDIENCE.cookies;
    if (client.certificateField !== null || exchange.own !== null || filters?.hasLogin === true)
      this.audience = AUDIENCE.credentials;
    for (const name of route.personalHeaders)
      if (exchange.headerLines(name).length > 0) this.audience = AUDIENCE.credentials;
    for (const field of head.fields) this.#read(field, exchange);
    let target = (this.target = withoutParameters(head.target, config.ignoreQuery));
    if (view !== null && view.newTarget !== null) target += ` ${withoutParameters(view.newTarget, config.ignoreQuery)}`;
    let shape = route.digest;
    for (const each of route.conditional) shape += filters?.hasAppliedItself(each) === true ? '+' : '-';
    // No part can contain a line break, so different requests cannot form the same text.
    this.text = `${shape}\n${pool.spec.name}\n${client.scheme}\n${head.host}\n${target}${this.#keyed}`;
  }

  #read(field: Field, exchange: Exchange): void {
    switch (field.id) {
      case FIELD.authorization:
        return this.#readCredential(field, exchange);
      // Only a trusted proxy's forwarding headers are left, but it may have passed them on from its client.
      case FIELD.forwardedProto:
      case FIELD.forwardedHost:
      case FIELD.forwardedOther:
      case FIELD.underscored:
      case FIELD.other:
        return this.#readOther(field, exchange);
    }
  }

  #readOther(field: Field, exchange: Exchange): void {
    const kind = kindOf(field.name);
    if (kind === KIND.plain) return;
    if (kind === KIND.credential) this.#readCredential(field, exchange);
    else if (kind === KIND.condition) this.hasConditions = true;
    else if (kind === KIND.keyed) {
      const value = field.isNamed('forwarded') ? field.value.replace(CLIENT_PARAMETERS, '') : field.value;
      this.#keyed += `\n${field.name.toLowerCase()}: ${value}`;
    } else if (kind === KIND.accept) this.isCacheable &&= !field.hasValue('text/event-stream');
    else this.isCacheable &&= kind === KIND.cacheControl && !/no-store/i.test(field.value);
  }

  /** A proxy in front may send an identity header without a value for each anonymous client. */
  #readCredential({ name, value }: Field, exchange: Exchange): void {
    const folded = foldName(name);
    if (value !== '' && !isRemovedByRoute(exchange, folded) && !isRemovedByFilter(exchange, folded))
      this.audience = AUDIENCE.credentials;
  }

  /** Removes what the key ignores from a request that can fill the cache, so that the response cannot depend on it. */
  withoutIgnored({ method, target, fields }: OutgoingRequest): OutgoingRequest {
    const isRemoved = (pair: string): boolean => pair === this.#affinityCookie || isIgnoredCookie(pair, this.#config);
    const kept = fields.flatMap((field) => {
      if (field.id !== FIELD.cookie) return [field];
      const cookies = withoutCookies(field.value, isRemoved);
      return cookies === '' ? [] : [fieldOf(field.name, cookies)];
    });
    return { method, target: withoutParameters(target, this.#config.ignoreQuery), fields: kept };
  }

  /** Copies the headers as the filters have left them, for a fetch that outlasts the request. */
  keepHeaders({ view }: Exchange): void {
    this.#kept = view?.headers.entries() ?? null;
  }

  /** Returns the key of the response for this request's values of the headers in `Vary`. */
  variant(exchange: Exchange, vary: readonly string[]): string {
    let key = `${this.text}\n`;
    for (const name of vary) {
      key += `\n${name}`;
      if (name === 'cookie') {
        key += `\r${this.#cookies}`;
        continue;
      }
      // Other spellings count too, because CGI and PHP read `Accept_Language` as `Accept-Language`.
      let previous = '';
      for (const [sent, value] of this.#kept?.filter(([other]) => foldName(other) === foldName(name)) ??
        exchange.headerLines(name)) {
        const spelling = sent.toLowerCase();
        key += spelling === previous ? ',' : `\r${spelling === name ? '' : spelling}:`;
        key += LISTED_NAME.test(name)
          ? value.toLowerCase().replace(/[ \t]*,[ \t]*/g, ',')
          : value.replaceAll(', ', ',');
        previous = spelling;
      }
    }
    return key;
  }
}
