/** Checks how a planned change of apps affects other sites, and how those affect the apps. */
import { type ErrorDetail, KIND_OF, refusesAll } from '@flotilla/shared';
import { isConditional, type ListenerRef, siteOf, widerHosts, wildcardOf } from '@flotilla/shared/apps';
import { certificateFacts } from '@flotilla/shared/runtime';
import { acmeWarnings, answerableChallenges } from '@flotilla/shared/schema';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { type Delta, rowsOf, servedCertificate, readSettings, steeringOf } from '../configuration/state/index.ts';
import { type Batch, refuseConflicts } from './batch.ts';
import { positionOn, serverNames } from './certificate-choice.ts';
import { unpublishedWarnings } from './client-ports.ts';
import { certificatePath, itemPath, joinPath, within } from './file-paths.ts';
import { distinct, invalidApps } from './parse.ts';
import { originName } from './site.ts';
import { keyOf, type KeyKind } from './state/rows.ts';
import type { Target, TargetOrigin, Wish } from './target.ts';
import type { Uses } from './uses.ts';

/** Returns the app that owns a key after the change. */
export type OwnerOf = (key: string) => string | undefined;

/** Throws if two apps of the request want the same name, or if one refers to what is missing or belongs to another. */
export function checkNames(batch: Batch, wishes: readonly Wish[], targets: readonly Target[]): OwnerOf {
  const owners = new Map<string, string>();
  const conflicts: ErrorDetail[] = [];
  for (const { app, prefix, owns } of targets)
    for (const key of owns ?? []) {
      const owner = owners.getOrInsert(key, app.app);
      const path = joinPath(prefix, itemPath(app, key, '.name'));
      if (owner !== app.app) conflicts.push({ path, message: `${key.replace('/', ' ')} belongs to app ${owner}` });
    }
  const ownerOf: OwnerOf = (key) => owners.get(key) ?? batch.outsideOwner(key);
  const missing: ErrorDetail[] = [];
  for (const { app, prefix, references } of wishes)
    for (const { list, name, path } of references.filter((item) => !item.isOptional).map(within(prefix))) {
      const kind = KIND_OF[list];
      const owner = ownerOf(keyOf(kind as KeyKind, name));
      if (owner === undefined && rowsOf(batch.state, list).get(name) === undefined)
        missing.push({ path, message: `there is no ${kind} "${name}"` });
      else if (owner !== undefined && owner !== app.app)
        conflicts.push({
          path,
          message: `${kind} ${name} belongs to app ${owner}, which may change or delete it; define one for this app, or a shared one outside of apps`,
        });
    }
  refuseConflicts(distinct(conflicts));
  if (missing.length > 0) throw invalidApps(distinct(missing));
  return ownerOf;
}

export interface Review {
  readonly batch: Batch;
  readonly delta: Delta;
  readonly after: ReadonlyState;
  readonly uses: Uses;
  readonly ownerOf: OwnerOf;
}

/** Throws if a certificate would go to the wrong site. Returns warnings. */
export function reviewTargets(review: Review, targets: readonly Target[]): ErrorDetail[] {
  const ahead = routesAhead(review);
  const found = targets.map((target) => {
    const ofOrigins = target.origins.map((origin) => certificateFindings(review, target, origin));
    const warnings = [
      ...ofOrigins.flatMap((findings) => findings.warnings),
      ...orderWarnings(review, target),
      ...hostWarnings(review, target, ahead),
      ...listenerWarnings(review, target),
    ];
    const inRequest = (details: readonly ErrorDetail[]) => distinct(details).map(within(target.prefix));
    return { conflicts: inRequest(ofOrigins.flatMap(({ conflicts }) => conflicts)), warnings: inRequest(warnings) };
  });
  refuseConflicts(found.flatMap(({ conflicts }) => conflicts));
  return found.flatMap(({ warnings }) => warnings);
}

function certificateFindings(review: Review, target: Target, origin: TargetOrigin) {
  const { app } = target;
  const { host, listener, certificates } = origin;
  const conflicts = certificates.flatMap((name) =>
    displacedHosts(review, target, listener.name, name)
      .slice(0, 1)
      .map((other) => ({
        path: certificatePath(app, name, ''),
        message: `certificate ${name} would also be presented for ${other}, which is another site; use one without that name, or store it outside of apps`,
      })),
  );
  const chosen = certificates.length === 0 ? null : review.uses.choice.chosen(listener.name, host);
  if (chosen === null) return { conflicts, warnings: [] };
  if (certificates.includes(chosen)) {
    const factsOf = (name: string) => certificateFacts(review.after.certificates.get(name)?.certPem ?? '');
    const first = factsOf(chosen);
    const isHidden = (name: string): boolean =>
      name !== chosen &&
      factsOf(name)?.dnsNames.every((item) => first?.dnsNames.includes(item)) === true &&
      first !== null &&
      first.notAfterMs > Date.now() &&
      factsOf(name)?.keyAlgorithm === first.keyAlgorithm;
    const message = `no visitor of ${host} gets this certificate while ${chosen} is valid; put it first, or remove that one`;
    return {
      conflicts,
      warnings: certificates.filter(isHidden).map((name) => ({ path: certificatePath(app, name, ''), message })),
    };
  }
  const key = keyOf('certificate', chosen);
  const isPending = !certificates.some((name) => servedCertificate(review.after, name));
  if (isPending && target.leftovers.includes(key)) return { conflicts, warnings: [] };
  const [path, owner] = [`hosts[${app.hosts.indexOf(host)}]`, review.ownerOf(key)];
  if (owner === undefined && target.previous?.owns.includes(key)) {
    const message = `${host} would keep certificate ${chosen}, which other sites need; give the new one that name, or give those sites another`;
    return { conflicts: [...conflicts, { path, message }], warnings: [] };
  }
  if (owner !== undefined && owner !== app.app) {
    const message = `${host} would get certificate ${chosen} of app ${owner}; remove the name from that certificate, or store it outside of apps`;
    return { conflicts: [...conflicts, { path, message }], warnings: [] };
  }
  const message = `listener ${listener.name} prefers certificate ${chosen} for ${host}, so ${certificates.join(', ')} may not be presented`;
  return { conflicts, warnings: [{ path, message }] };
}

/** Returns the names of other sites whose certificate would be displaced by one that is new on the listener. */
function displacedHosts({ batch, after, uses }: Review, { owns }: Target, listener: string, name: string): string[] {
  const [row, rowBefore] = [after.listeners.get(listener), batch.state.listeners.get(listener)];
  const isOwn = (kind: KeyKind, item: string): boolean => owns?.has(keyOf(kind, item)) === true;
  const byName = row?.tls?.certificateByName;
  const entries = (map = {}) =>
    Object.entries(map).flatMap(([host, item]) => (item === name && isOwn('host', host) ? host : []));
  const namesIn = (state: ReadonlyState) =>
    byName ? entries(state.listeners.get(listener)?.tls?.certificateByName) : serverNames(state.certificates.get(name));
  const known = rowBefore !== undefined && positionOn(rowBefore, name) !== -1 ? namesIn(batch.state) : [];
  const added = namesIn(after).filter(
    (item) => !known.includes(item) && (item.startsWith('*') || !isOwn('host', item)),
  );
  if (added.length === 0) return [];
  const hosts = uses.hostsOn(listener);
  // A name without routes of its own belongs to the most specific wildcard that covers it.
  const ofWildcards = added.filter((item) => {
    const site = [item, ...widerHosts(item)].find((wider) => hosts.has(wider));
    return site !== undefined && site !== '*' && !isOwn('host', site);
  });
  const others = [...ofWildcards, ...uses.hostsNamed(listener, added).filter((host) => !isOwn('host', host))];
  return others.filter((host) => {
    const [before, now] = [batch.uses.choice.chosen(listener, host), uses.choice.chosen(listener, host)];
    if (!isOwn('certificate', name))
      return before !== null && now === name && before !== name && !batch.replaces(keyOf('host', host));
    // The order of the list decides only among valid certificates of one key type, so only an exact name is safe.
    const hasExact = host !== wildcardOf(host) && serverNames(after.certificates.get(now ?? '')).includes(host);
    return byName ? now === name : added.includes(host) || !hasExact;
  });
}

function orderWarnings({ after, batch }: Review, { app, certificates }: Target): ErrorDetail[] {
  return certificates.flatMap(({ name }) => {
    const acme = after.certificates.get(name)?.acme;
    if (acme === undefined) return [];
    const { dns } = steeringOf(after);
    const answerable = answerableChallenges(
      Array.from(after.listeners.entries(), ([, row]) => row),
      dns,
      readSettings(after),
    );
    const hook = batch.options.node.acmeDnsHook ? ({ 'dns-01': 'all' } as const) : {};
    return acmeWarnings(
      acme,
      certificatePath(app, name, '.acme'),
      { ...answerable, ...hook },
      { dns, level: clusterLevel(after) },
    );
  });
}

/** Finds, for each host whose routes change, a route for many hosts that comes first. Refusals are meant to. */
function routesAhead({ batch, delta, after }: Review): Map<string, string> {
  const [found, hosts] = [new Map<string, string>(), new Set(delta.hosts)];
  const hasWider = delta.hosts.some((host) => widerHosts(host).some((wider) => batch.routes.has(wider)));
  for (const [name, { routes }] of hasWider ? after.listeners.entries() : []) {
    const takers = new Map<string, number>();
    routes.forEach((route, at) => {
      const host = siteOf(route);
      const takerAt = hosts.has(host) ? widerHosts(host).flatMap((wider) => takers.get(wider) ?? [])[0] : undefined;
      if (takerAt !== undefined) found.set(host, `routes[${takerAt}] of listener ${name}`);
      const isTaker = host.startsWith('*') && !route.match.hostRegex && !(isConditional(route) && refusesAll(route));
      if (isTaker) takers.getOrInsert(host, at);
    });
  }
  return found;
}

function hostWarnings(
  review: Review,
  { app, previous, origins }: Target,
  ahead: ReadonlyMap<string, string>,
): ErrorDetail[] {
  const { batch, ownerOf } = review;
  return app.hosts.flatMap((host, at) => {
    const isNew = previous?.owns.includes(keyOf('host', host)) !== true;
    const wider = widerHosts(host).find((item) => ownerOf(keyOf('host', item)) !== undefined);
    const owner = wider !== undefined ? ownerOf(keyOf('host', wider)) : undefined;
    const isBelowOther = owner !== undefined && owner !== app.app;
    const own = origins.flatMap((origin) => (origin.host === host ? origin.listener : []));
    const wasOn = ({ name }: ListenerRef) => batch.routes.get(host)?.some(({ listener }) => listener.name === name);
    const left = (batch.routes.get(wider ?? '') ?? []).filter(
      ({ listener }) => isBelowOther && (isNew || wasOn(listener)) && !own.some(({ name }) => name === listener.name),
    );
    return [
      ...left.map(
        ({ listener }) =>
          `${originName(host, listener)} stays with app ${owner}, because this app does not use that port`,
      ),
      ...own.flatMap((listener) => (wasOn(listener) ? [] : gainedHosts(review, host, listener))),
      ...(ahead.has(host) ? [`${ahead.get(host)} comes first, and takes requests of ${host}`] : []),
    ].map((message) => ({ path: `hosts[${at}]`, message }));
  });
}

/** Describes the hosts of other apps whose requests a wildcard gets, because they have no routes on its listener. */
function gainedHosts({ after, uses, ownerOf }: Review, wildcard: string, listener: ListenerRef): string[] {
  if (!wildcard.startsWith('*')) return [];
  const [app, present] = [ownerOf(keyOf('host', wildcard)), uses.hostsOn(listener.name)];
  const all = new Set(Array.from(after.listeners.keys()).flatMap((name) => [...uses.hostsOn(name)]));
  return [...all].flatMap((host) => {
    const owner = ownerOf(keyOf('host', host)) ?? app;
    const isGained = owner !== app && [host, ...widerHosts(host)].find((site) => present.has(site)) === wildcard;
    return isGained
      ? `${originName(host, listener)} goes to this app, because app ${owner} does not use that port`
      : [];
  });
}

function listenerWarnings({ batch: { state, options } }: Review, { origins }: Target): ErrorDetail[] {
  const opened = origins.filter(({ listener }) => state.listeners.get(listener.name)?.port !== listener.port);
  return opened.flatMap(({ listener }) => unpublishedWarnings(options.node, listener));
}
