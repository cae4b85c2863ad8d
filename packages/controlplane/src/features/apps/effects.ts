/**
 * Compares what the visitors of apps get before and after a change: who gets their requests, the certificate, and the
 * logins and rules. It reads only the hosts that the change can concern, so its cost hardly depends on the other apps.
 */
import { isSame, spliceBetween, type StoredCertificate, type StoredListener } from '@flotilla/shared';
import { servesHttp, widerHosts } from '@flotilla/shared/apps';
import { certificateFacts } from '@flotilla/shared/runtime';
import { virtualIp } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { type ConfigPlan, stateAfter, type StoredRoute, virtualAddressesOf } from '../configuration/state/index.ts';
import { CertificateChoice, positionOn, serverNames, wildcardOf } from './certificate-choice.ts';
import { HostViews, listenerAt, listenersOn, OTHER_ADDRESSES, serverOf } from './host-views.ts';
import { listenerReferences, poolReferences, type Reference, routeReferences } from './references.ts';
import { originName, poolWithoutStates, readPool } from './site.ts';
import { keyOf, type KeyKind, namesIn } from './state/rows.ts';

export interface Effect {
  readonly app: string;
  /** A `renewal` keeps the hosts of a certificate, and a `rotation` the name of a secret or CA bundle. */
  readonly kind: 'change' | 'renewal' | 'rotation';
  readonly text: string;
}

type Found = Omit<Effect, 'app'>;

/** The listeners that get the connections to one port and address. */
interface Socket {
  readonly address: string;
  readonly before: StoredListener | undefined;
  readonly after: StoredListener | undefined;
}

const change = (text: string): Found => ({ kind: 'change', text });

/** The clock of a CA may be this far ahead. */
const CLOCK_SKEW_MS = 60_000;

/** Returns why clients refuse a certificate at this time, or null. */
function dateFault(row: StoredCertificate | undefined): string | null {
  const { notBeforeMs = 0, notAfterMs = Infinity } = certificateFacts(row?.certPem ?? '') ?? {};
  if (notAfterMs < Date.now()) return 'has expired';
  return notBeforeMs > Date.now() + CLOCK_SKEW_MS ? 'is not valid yet' : null;
}

/** The settings of a listener that decide who is let in. Timeouts and limits belong to the cluster. */
function rulesOf(row: StoredListener) {
  const { engine, proxyProtocol, allow, deny, trustedProxies, forwardedHeader, dropUnderscoreHeaders, filters } = row;
  const { clientCa, clientAuth } = row.tls ?? {};
  return {
    engine,
    proxyProtocol,
    allow,
    deny,
    trustedProxies,
    forwardedHeader,
    dropUnderscoreHeaders,
    filters,
    clientCa,
    clientAuth,
  };
}

function changedRules(before: StoredListener, after: StoredListener): string[] {
  const next: Record<string, unknown> = rulesOf(after);
  return Object.entries(rulesOf(before)).flatMap(([field, value]) => (isSame(value, next[field]) ? [] : field));
}

function changedItems<T>(before: readonly T[], after: readonly T[]): T[] {
  const { at, removedCount, added } = spliceBetween(before, after);
  return [...before.slice(at, at + removedCount), ...added];
}

class Comparison {
  readonly #before: ReadonlyState;
  readonly #after: ReadonlyState;
  readonly #plan: ConfigPlan;
  readonly #named: ReadonlySet<string>;
  readonly #choices: readonly [CertificateChoice, CertificateChoice];
  /** The secrets and certificates that get a new value under their name, as `secrets/NAME`. */
  readonly #replaced = new Set<string>();
  #allHosts: readonly string[] | undefined;

  constructor(state: ReadonlyState, plan: ConfigPlan, named: ReadonlySet<string>) {
    this.#before = state;
    this.#after = stateAfter(state, plan);
    this.#plan = plan;
    this.#named = named;
    const certificates = Object.keys(plan.certificates);
    this.#choices = [new CertificateChoice(state), new CertificateChoice(this.#after, state, certificates)];
    for (const list of ['secrets', 'certificates'] as const)
      for (const [name, row] of Object.entries(plan[list])) {
        const isOwn = list === 'certificates' && named.has(this.#ownerOf('certificate', name) ?? '');
        if (row !== null && state[list].has(name) && !isOwn) this.#replaced.add(`${list}/${name}`);
      }
  }

  *effects(): Generator<Effect> {
    for (const socket of this.#sockets()) yield* this.#effectsOn(socket);
    yield* this.#effectsOnItems();
  }

  #ownerOf(kind: KeyKind, name: string): string | undefined {
    return this.#before.appClaims.get(keyOf(kind, name));
  }

  #unnamedOwnerOf(kind: KeyKind, name: string): string | undefined {
    const owner = this.#ownerOf(kind, name);
    return owner === undefined || this.#named.has(owner) ? undefined : owner;
  }

  #sockets(): Socket[] {
    const states = [this.#before, this.#after];
    const rows = states.flatMap(({ listeners }) => Array.from(listeners.entries(), ([, row]) => row));
    const [known = [], all = []] = states.map((state) => virtualAddressesOf(state).map(virtualIp));
    const removed = known.filter((address) => !all.includes(address));
    return [...new Set(rows.filter(servesHttp).map(({ port }) => port))].flatMap((port) => {
      const [before, after] = [listenersOn(this.#before, port), listenersOn(this.#after, port)];
      return [...new Set([...before.keys(), ...after.keys(), ...removed])].map((address): Socket => {
        if (removed.includes(address)) return { address, before: listenerAt(before, address), after: undefined };
        // No client has used a virtual address that comes with the change.
        const isNew = all.includes(address) && !known.includes(address) && !before.has(address);
        return { address, before: isNew ? undefined : listenerAt(before, address), after: listenerAt(after, address) };
      });
    });
  }

  /** Returns the hosts whose visitors may notice a difference. It may include hosts of no app. */
  #hostsOn({ before, after }: Socket): string[] {
    const [oldTls, newTls] = [before?.tls, after?.tls];
    const [oldMap = {}, newMap = {}] = [oldTls?.certificateByName, newTls?.certificateByName];
    const certificates = [
      ...Object.keys(this.#plan.certificates),
      ...changedItems(oldTls?.certificates ?? [], newTls?.certificates ?? []),
    ];
    const isSameListener =
      before === undefined ||
      (after?.protocol === before.protocol &&
        changedRules(before, after).length === 0 &&
        oldTls?.certificates[0] === newTls?.certificates[0] &&
        (oldTls?.certificateByName === undefined) === (newTls?.certificateByName === undefined));
    const sites = new Set([
      ...(isSameListener && this.#replaced.size === 0 ? [] : ['*']),
      ...changedItems(before?.routes ?? [], after?.routes ?? []).map(serverOf),
      ...(oldTls ? certificates : []).flatMap((name) =>
        [this.#before, this.#after].flatMap((state) => serverNames(state.certificates.get(name))),
      ),
      ...Object.keys({ ...oldMap, ...newMap }).filter((host) => oldMap[host] !== newMap[host]),
    ]);
    if (!sites.values().some((site) => site.startsWith('*'))) return [...sites];
    this.#allHosts ??= namesIn(this.#before.appClaims.keys(), 'host');
    return [
      ...new Set([...sites, ...this.#allHosts.filter((host) => widerHosts(host).some((site) => sites.has(site)))]),
    ];
  }

  *#effectsOn(socket: Socket): Generator<Effect> {
    const { address, before, after } = socket;
    const mayBeOwned = (host: string): boolean =>
      (this.#ownerOf('host', host) === undefined ? widerHosts(host) : [host]).some(
        (site) => this.#unnamedOwnerOf('host', site) !== undefined,
      );
    const hosts = this.#hostsOn(socket).filter(mayBeOwned);
    if (hosts.length === 0) return;
    const viewsOf = (row?: StoredListener) => new HostViews(row && servesHttp(row) ? row.routes : [], hosts);
    const [oldViews, newViews] = [viewsOf(before), viewsOf(after)];
    const at = address === OTHER_ADDRESSES ? '' : ` at ${address}`;
    for (const host of hosts) {
      const [oldRoutes, newRoutes] = [oldViews.of(host), newViews.of(host)];
      const main = oldRoutes.at(-1);
      // A name without an app of its own belongs to the wildcard that gets its requests.
      const site = this.#ownerOf('host', host) === undefined && main !== undefined ? serverOf(main) : host;
      const app = this.#unnamedOwnerOf('host', site);
      const isForSite = (route: StoredRoute): boolean => serverOf(route) === site;
      if (app === undefined) continue;
      if (before !== undefined && oldRoutes.some(isForSite))
        for (const { kind, text } of this.#differences(host, { before, after, oldRoutes, newRoutes }))
          yield { app, kind, text: `${originName(host, before)}${at} ${text}` };
      else if (after !== undefined && newRoutes.some(isForSite) && !this.#wasServedBy(after.name, site))
        yield { app, ...change(`${originName(host, after)}${at} gets a route that the app does not have`) };
    }
  }

  /** A listener that gains an address serves the same routes there. */
  #wasServedBy(listener: string, site: string): boolean {
    const [before, after] = [this.#before, this.#after].map(({ listeners }) => listeners.get(listener));
    return before?.port === after?.port && before?.routes.some((route) => serverOf(route) === site) === true;
  }

  *#differences(
    host: string,
    sides: { before: StoredListener; after?: StoredListener | undefined } & Record<
      'oldRoutes' | 'newRoutes',
      StoredRoute[]
    >,
  ): Generator<Found> {
    const { before, after, oldRoutes, newRoutes } = sides;
    if (after?.protocol !== before.protocol || newRoutes.length === 0) return yield change('is no longer served');
    const withoutNames = (routes: readonly StoredRoute[]) => routes.map(({ name: _name, ...route }) => route);
    if (!isSame(withoutNames(oldRoutes), withoutNames(newRoutes))) yield change(routesText(oldRoutes, newRoutes));
    const rules = changedRules(before, after);
    if (rules.length > 0) yield change(`gets other values of ${rules.join(', ')} from listener ${after.name}`);
    if (before.tls !== null) yield* this.#certificateChange(host, before, after);
    yield* this.#rotations([...listenerReferences(before), ...oldRoutes.flatMap(routeReferences)]);
  }

  *#certificateChange(host: string, before: StoredListener, after: StoredListener): Generator<Found> {
    const [oldName = '', newName = ''] = [before, after].map(
      (row, at) => this.#choices[at]?.chosen(row.name, host) ?? row.tls?.certificates[0],
    );
    const [oldRow, newRow] = [this.#before.certificates.get(oldName), this.#after.certificates.get(newName)];
    if (oldRow?.certPem === newRow?.certPem && isSame(oldRow?.acme, newRow?.acme)) return;
    const [wasValid, isValid] = [oldRow, newRow].map((row) =>
      serverNames(row).some((name) => name === host || name === wildcardOf(host)),
    );
    if (wasValid && !isValid) return yield change(`gets certificate ${newName}, which is not valid for it`);
    const fault = dateFault(oldRow) === null ? dateFault(newRow) : null;
    if (fault !== null) return yield change(`gets certificate ${newName}, which ${fault}`);
    const isSuccessor =
      oldName === newName || (positionOn(after, oldName) === -1 && !this.#ownerOf('certificate', oldName));
    // An order at another CA, or under another name, has nothing to present until it is issued.
    const isReady =
      newRow?.acme === undefined || (oldName === newName && oldRow?.acme?.directory === newRow.acme.directory);
    if (isSuccessor && isReady) yield { kind: 'renewal', text: `gets a new certificate ${newName}` };
    else
      yield change(
        `gets ${oldName === newName ? 'another CA for' : `certificate ${newName} instead of`} certificate ${oldName}`,
      );
  }

  *#rotations(references: readonly Reference[]): Generator<Found> {
    for (const { list, name } of references)
      if (this.#replaced.has(`${list}/${name}`))
        yield { kind: 'rotation', text: `uses a new value of ${list.slice(0, -1)} ${name}` };
  }

  /** Any change to a pool or listener that an app owns affects the app. Shared pools of the cluster are not compared. */
  *#effectsOnItems(): Generator<Effect> {
    const { pools, backends, listeners } = this.#plan;
    const written = [...Object.keys(pools), ...Object.keys(backends).map((key) => key.slice(0, key.indexOf('/')))];
    for (const name of new Set(this.#replaced.size === 0 ? written : this.#before.pools.keys())) {
      const app = this.#unnamedOwnerOf('pool', name);
      const [before, after] = app === undefined ? [] : [readPool(this.#before, name), readPool(this.#after, name)];
      if (app === undefined || before === undefined) continue;
      for (const { kind, text } of this.#rotations(poolReferences(before)))
        yield { app, kind, text: `pool ${name} ${text}` };
      if (after === undefined) yield { app, ...change(`pool ${name} is deleted`) };
      else if (!isSame(before, after)) {
        const what = isSame(poolWithoutStates(before), poolWithoutStates(after))
          ? 'states of its backends'
          : 'backends or settings';
        yield { app, ...change(`pool ${name} gets other ${what}`) };
      }
    }
    for (const [name, row] of Object.entries(listeners)) {
      const [app, before] = [this.#unnamedOwnerOf('listener', name), this.#before.listeners.get(name)];
      const settingsOf = (item?: StoredListener | null) =>
        item && { ...item, routes: [], tls: { ...item.tls, certificates: [] } };
      if (app !== undefined && before !== undefined && !isSame(settingsOf(before), settingsOf(row)))
        yield { app, ...change(`listener ${name} ${row === null ? 'is deleted' : 'gets other settings'}`) };
    }
  }
}

function actionOf(route: StoredRoute | undefined): string {
  if (route?.pool) return `pool ${route.pool}`;
  return route?.redirect ? 'a redirect' : route?.files ? 'files' : 'a fixed response';
}

function routesText(before: readonly StoredRoute[], after: readonly StoredRoute[]): string {
  const [oldAction, newAction] = [actionOf(before.at(-1)), actionOf(after.at(-1))];
  const [oldFilters = [], newFilters = []] = [before, after].map((routes) =>
    routes.flatMap(({ filters = [] }) => filters.map(({ type }) => type)),
  );
  const lost = [...new Set(oldFilters)].filter((type) => !newFilters.includes(type));
  const parts = [
    ...(oldAction === newAction ? [] : [`gets ${newAction} instead of ${oldAction}`]),
    ...(lost.length === 0 ? [] : [`loses its filter ${lost.join(', ')}`]),
  ];
  return parts.join(', and ') || 'gets other routes or rules';
}

/** Returns what a plan changes for the apps that are not `named`. */
export function effectsOf(state: ReadonlyState, plan: ConfigPlan, named: ReadonlySet<string>): Effect[] {
  return state.appClaims.size === 0 ? [] : [...new Comparison(state, plan, named).effects()];
}
