/** What belongs to a set of apps at one moment: their hosts, pools, certificates, secrets and requests. */
import type { AccessRecord, TokenScope } from '@flotilla/shared';
import { siteOf, widerHosts } from '@flotilla/shared/apps';
import { callHooks } from '../../../state/feature.ts';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { matchesAny } from '../../tokens/index.ts';
import { ownerBefore, type TokenPeriod, tokenPeriods } from '../../tokens/state/index.ts';
import { serverNames } from '../resources/certificate-choice.ts';
import { gainingVersion, liveApps, namesIn } from '../state/rows.ts';
import type { AppRow } from '../state/tables.ts';
import { Uses } from '../planning/uses.ts';
import { appOf } from '../resources/versions.ts';

export type ItemKind = 'host' | 'pool' | 'certificate' | 'secret';

export class Holdings {
  readonly state: ReadonlyState;
  readonly #scope: Pick<TokenScope, 'apps' | 'hosts'>;
  readonly #uses: Uses;
  /** The hosts that have routes, by listener. */
  readonly #routed = new Map<string, ReadonlySet<string>>();
  #periods: readonly TokenPeriod[] | undefined;

  constructor(state: ReadonlyState, { apps, hosts = [] }: Pick<TokenScope, 'apps'> & Partial<TokenScope>) {
    this.state = state;
    this.#scope = { apps, hosts };
    this.#uses = new Uses(state);
  }

  hasApp(name: string | undefined): boolean {
    return name !== undefined && matchesAny(this.#scope.apps, name);
  }

  /** A secret or an upload belongs to the apps that use it. Only while none does, it matters who has stored it. */
  has(kind: ItemKind, name: string): boolean {
    const app = this.state.appClaims.get(`${kind}/${name}`);
    if (app !== undefined || kind === 'host' || kind === 'pool') return this.hasApp(app);
    const { own, others } = this.usersOf(kind, name);
    if (this.hasStored(kind, name)) return own.length > 0 || others.length === 0;
    return others.length === 0 && (kind === 'secret' ? own.length > 0 : this.#isMeantForApps(name, own.length > 0));
  }

  hasStored(kind: ItemKind, name: string): boolean {
    return this.#includes(this.state.scopedItems.get(`${kind}/${name}`));
  }

  /** Whether a guard may still give the secret a value that somebody else has stored. */
  mayLoseSecret(name: string): boolean {
    const revisions = callHooks(this.state, 'undoableRevisions', this.state, name).flat();
    return revisions.some((revision) => !this.#includes(ownerBefore(this.state, name, revision)));
  }

  /** A host that gets a certificate only until its own is issued must not keep the owner from renewing it. */
  usersOf(kind: ItemKind, name: string): Record<'own' | 'others', readonly string[]> {
    const users = [
      ...this.#uses.referrers(`${kind}/${name}`),
      ...(kind === 'secret' ? [] : this.#uses.ofCertificate(name, [false])),
    ];
    const isOwn = (user: string): boolean => this.hasApp(this.state.appClaims.get(user));
    return { own: users.filter(isOwn), others: users.filter((user) => !isOwn(user)) };
  }

  /** Any app below a wildcard of the cluster gets that certificate, which must not make it the app's. */
  #isMeantForApps(name: string, isUsed: boolean): boolean {
    const row = this.state.certificates.get(name);
    const names = serverNames(row);
    if (row?.acme !== undefined || !names.every((host) => matchesAny(this.#scope.hosts, host))) return false;
    // An upload that the file no longer names has left the listener, but a rollback needs it.
    const isNamed = ({ name: app, versions }: AppRow): boolean =>
      this.hasApp(app) && versions.some((version) => appOf(version).certificate === name);
    if (isUsed && names.every((host) => this.has('host', host))) return true;
    return names.length > 0 && liveApps(this.state).some(isNamed);
  }

  namesOf(kind: 'host' | 'pool'): string[] {
    return namesIn(this.state.appClaims.keys(), kind).filter((name) => this.has(kind, name));
  }

  /** Whether a change came from a token that has no other apps than these. A token's name can be used again. */
  hasAuthor(author: string | null | undefined, atMs: number): boolean {
    this.#periods ??= tokenPeriods(this.state).filter(({ apps }) => this.#includes(apps));
    return this.#periods.some(({ actor, fromMs, untilMs }) => actor === author && fromMs <= atMs && atMs <= untilMs);
  }

  /** Whether a revision has given one of the apps a new version, whoever made it. */
  hasRevision(revision: number, owners: readonly string[] = []): boolean {
    // What precedes the stored files may be of an earlier app with the same name.
    const isVersion = ({ name, versions }: AppRow): boolean =>
      versions.some(
        (each) => each.revision === revision || (each.revision < revision && owners.includes(`app/${name}`)),
      );
    return [...this.state.apps.entries()].some(([name, row]) => this.hasApp(name) && isVersion(row));
  }

  hasToken(name: string): boolean {
    return this.#includes(this.state.apiTokens.get(name)?.scope?.apps);
  }

  /** The most specific host with routes gets a request, so an app's wildcard may not be the one. */
  hasRequest({ listener, host = '' }: Pick<AccessRecord, 'listener' | 'host'>, atMs = Infinity): boolean {
    const name = host.toLowerCase().replace(/\.?(:\d*)?$/, '');
    const routed = this.#routed.getOrInsertComputed(
      listener,
      () => new Set(this.state.listeners.get(listener)?.routes.map(siteOf)),
    );
    const site = [name, ...widerHosts(name)].find((each) => routed.has(each));
    return site !== undefined && this.has('host', site) && atMs >= this.#ownedSinceMs(`host/${site}`);
  }

  /** The requests from before an app had a host are those of its previous owner. */
  #ownedSinceMs(key: string): number {
    const row = this.state.apps.get(this.state.appClaims.get(key) ?? '');
    return (row && gainingVersion(row, key)?.at) ?? 0;
  }

  #includes(apps: readonly string[] | undefined): boolean {
    return apps?.every((app) => this.hasApp(app)) === true;
  }
}
