/** Finds what refers to each secret, certificate and pool. */
import { servesHttp, siteOf } from '@flotilla/shared/apps';
import { namesUsedBy, poolOfRecord, secretOfDnsProvider, secretsOfPool } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { ownerOf, readSettings, steeringOf, type StoredRoute } from './state/index.ts';

/** The user that stands for a record of `steering.dns`. */
export const DNS_USER = 'DNS/record';

/**
 * Maps keys such as `secret/users` to users such as `host/shop.example.com`, `pool/db` and `settings`. It leaves out the
 * certificates that a configured HTTPS listener presents, because their users are the hosts that get them.
 */
export function itemUsers(state: ReadonlyState): Map<string, string[]> {
  const users = new Map<string, string[]>();
  const add = (
    user: string,
    kind: 'secret' | 'certificate' | 'pool',
    names: readonly (string | null | undefined)[],
  ): void => {
    for (const name of names) if (name) users.getOrInsert(`${kind}/${name}`, []).push(user);
  };
  const addFilters = (user: string, filters: StoredRoute['filters'] = [], poolUser = user): void => {
    for (const filter of filters) {
      add(user, 'secret', namesUsedBy(filter, 'secrets'));
      add(poolUser, 'pool', namesUsedBy(filter, 'pools'));
      if (filter.type === 'client-certificate') add(user, 'certificate', [filter.ca].flat());
    }
  };
  const addRoute = (user: string, { pool, split, filters }: StoredRoute, poolUser: string): void => {
    add(poolUser, 'pool', [pool, ...split.map((share) => share.pool)]);
    addFilters(user, filters, poolUser);
  };
  for (const [name, row] of state.listeners.entries()) {
    const isByHost = servesHttp(row) && ownerOf(state, { kind: 'listener', name }) === undefined;
    add(`listener/${name}`, 'certificate', [row.tls?.clientCa, ...(isByHost ? [] : (row.tls?.certificates ?? []))]);
    addFilters(`listener/${name}`, row.filters);
    for (const route of row.routes) {
      const user = `host/${siteOf(route)}`;
      addRoute(user, route, servesHttp(row) && route.passthrough !== true ? user : `listener/${name}`);
    }
  }
  for (const [name, { route }] of state.providedRoutes.entries())
    addRoute(`route/${name}`, route, route.match.host ? `host/${siteOf(route)}` : `route/${name}`);
  for (const { records } of steeringOf(state).dns?.zones ?? []) add(DNS_USER, 'pool', records.map(poolOfRecord));
  for (const [name, pool] of state.pools.entries()) {
    add(`pool/${name}`, 'secret', secretsOfPool(pool));
    for (const tls of [pool.upstream.tls, pool.health.tlsOptions])
      if (tls) add(`pool/${name}`, 'certificate', [tls.ca, tls.clientCertificate]);
  }
  for (const [name, { acme }] of state.certificates.entries()) {
    add(`certificate/${name}`, 'certificate', [acme?.ca]);
    add(`certificate/${name}`, 'secret', [acme?.eab?.secret]);
  }
  const { acme, dnsProviders = [], notify = [] } = readSettings(state);
  add('settings', 'certificate', [acme?.ca]);
  add('settings', 'secret', [
    acme?.eab?.secret,
    ...dnsProviders.map(secretOfDnsProvider),
    ...notify.map(({ urlSecret }) => urlSecret),
  ]);
  return users;
}
