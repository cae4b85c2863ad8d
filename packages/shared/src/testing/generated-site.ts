/**
 * An invented shop with its visitors, and a release that is sound or broken. The test of the rule for releases plays it in
 * virtual time, and `bench/verdicts.ts` on real nodes.
 */
import { hash32 } from '../balancing/index.ts';

export const SOUND_RELEASES = [
  'nothing changes',
  'a page is removed',
  'a page is renamed',
  'a scanner arrives',
  'a bot provokes errors',
  'the database fails for 15 s',
  'it starts cold',
] as const;
export const BROKEN_RELEASES = [
  'all articles are lost',
  'members are sent to the login',
  'every token is denied',
  '60 % of API calls get 400',
  'the cart fails',
  'the cart hangs',
  'forms get 403',
  'WebSockets are refused',
  'a script is missing',
  'a fifth of all requests fail',
  'the only caller of an API is denied',
  'a webhook with one caller hangs',
] as const;
export type Release = (typeof SOUND_RELEASES)[number] | (typeof BROKEN_RELEASES)[number];

export interface Visitor {
  /** From 1 to 60,001. */
  readonly client: number;
  /** Any other cookie than that of the affinity, or null. */
  session: string | null;
  /** The affinity cookie, which the player sets. */
  pin: string | null;
}

export interface SiteRequest {
  readonly visitor: Visitor;
  readonly method: 'GET' | 'POST' | 'UPGRADE';
  readonly path: string;
}

export interface SiteResponse {
  readonly status: number;
  readonly delayMs?: number;
  readonly session?: string;
  /** The files that a page names. */
  readonly files?: readonly string[];
}

export interface SiteServer {
  readonly id: string;
  /** When it got the new release, or null. */
  installedMs: number | null;
}

/** The shares of the visits. The pages of a site with bursts add requests for their files. */
const VISITS = {
  home: 18,
  article: 38,
  promo: 2,
  pricing: 3,
  guest: 3,
  account: 12,
  cart: 6,
  api: 11,
  socket: 4,
  join: 3,
};
const THINK_MS = 20_000;
const MEMBER_RATIO = 0.33;
const BURST = { ratio: 0.1, filesCount: 12 };
const BOT = { client: 60_000, perSecond: 3, fromMs: 2_000, untilMs: 40_000 };
/** These sites also have an endpoint that only one client calls, at this share of the rate of visits. */
const CALLER = { client: 60_001, ratio: 0.2 };
const LONE_ENDPOINTS: Partial<Record<Release, Omit<SiteRequest, 'visitor'>>> = {
  'the only caller of an API is denied': { method: 'GET', path: '/v1/orders' },
  'a webhook with one caller hangs': { method: 'POST', path: '/webhooks/payment' },
};
const OUTAGE_MS = 15_000;
const COLD_MS = 1_500;
const POLL_MS = 8_000;
const HUNG_MS = 30_000;

export class GeneratedSite {
  readonly release: Release;
  readonly servers: readonly SiteServer[];
  readonly hasAffinity: boolean;
  /** A restart then logs out the members of that server. */
  readonly hasSessionsInMemory: boolean;
  readonly #seed: number;
  readonly #visitsPerMs: number;
  readonly #errorRatio: number;
  readonly #hasBursts: boolean;
  readonly #hasPolls: boolean;
  readonly #outageAfterMs: number;
  readonly #members: Visitor[] = [];
  readonly #membersCount: number;
  #logins: { atMs: number; visitor: Visitor }[] = [];
  #drawnCount = 0;

  constructor(seed: number, perSecond: number, release: Release) {
    this.#seed = seed;
    this.release = release;
    this.servers = Array.from({ length: this.#pick([2, 2, 3, 4]) }, (_, at) => ({
      id: `b${at + 1}`,
      installedMs: null,
    }));
    this.hasAffinity = this.random() < 0.5;
    this.hasSessionsInMemory = this.hasAffinity && this.random() < 0.5;
    this.#errorRatio = this.#pick([0, 0, 0.001, 0.005, 0.02]);
    this.#hasBursts = this.random() < 0.5;
    this.#hasPolls = this.random() < 0.3;
    this.#outageAfterMs = this.random() * 20_000;
    // Each article names two scripts, and some have many images.
    const filesRatio = (VISITS.article / 100) * (2 + (this.#hasBursts ? BURST.ratio * BURST.filesCount : 0));
    this.#visitsPerMs = perSecond / 1_000 / (1 + filesRatio);
    this.#membersCount = Math.ceil(this.#visitsPerMs * MEMBER_RATIO * THINK_MS) + 2;
  }

  random(): number {
    return (hash32(String(this.#drawnCount++), this.#seed) >>> 0) / 2 ** 32;
  }

  /** Returns the requests that begin in a period, apart from those for the files of pages. */
  requests(nowMs: number, forMs: number): SiteRequest[] {
    const visits = Array.from({ length: this.#poisson(this.#visitsPerMs * forMs) }, () => this.#visit());
    const { due = [], later = [] } = Object.groupBy(this.#logins, ({ atMs }) => (atMs <= nowMs ? 'due' : 'later'));
    this.#logins = later;
    const logins = due.map(({ visitor }): SiteRequest => ({ visitor, method: 'POST', path: '/login' }));
    while (this.#members.length < this.#membersCount) logins.push(this.#join(this.#members.length));
    return [...visits, ...logins, ...this.#botRequests(nowMs, forMs), ...this.#callerRequests(forMs)];
  }

  /** Lets the visitor react, and returns the requests that follow at once. */
  receive({ visitor, path }: SiteRequest, { status, session, files = [] }: SiteResponse, nowMs: number): SiteRequest[] {
    visitor.session = session ?? visitor.session;
    const isTurnedAway = visitor.session !== null && path !== '/login' && [302, 401].includes(status);
    if (isTurnedAway && !this.#logins.some((login) => login.visitor === visitor))
      this.#logins.push({ visitor, atMs: nowMs + 3_000 + this.random() * 12_000 });
    return files.map((file) => ({ visitor, method: 'GET', path: file }));
  }

  respond(server: SiteServer, path: string, session: string | null, nowMs: number): SiteResponse {
    const sinceFirstMs = nowMs - this.#firstInstalledMs - this.#outageAfterMs;
    const isOutage = this.release === 'the database fails for 15 s' && sinceFirstMs >= 0 && sinceFirstMs < OUTAGE_MS;
    const isFile = /^\/(assets|images)\//.test(path);
    if (!isFile && (isOutage || this.random() < this.#errorRatio)) return { status: 500 };
    const usual = this.#usualResponse(server, path, session);
    return (server.installedMs === null ? null : this.#changedResponse(path, nowMs - server.installedMs)) ?? usual;
  }

  get #firstInstalledMs(): number {
    return Math.min(...this.servers.map(({ installedMs }) => installedMs ?? Infinity));
  }

  #usualResponse({ id, installedMs }: SiteServer, path: string, session: string | null): SiteResponse {
    const [build, ownSession] = [installedMs === null ? '1a' : '2b', this.hasSessionsInMemory ? id : 'shared'];
    const validSession = this.hasSessionsInMemory ? `${ownSession}-${build}` : ownSession;
    const sometimes = (ratio: number, status: number) => ({ status: this.random() < ratio ? status : 200 });
    const isMember = session === validSession;
    const [, directory] = path.split('/');
    switch (directory) {
      case 'login':
        return this.random() < 0.1 ? { status: 401 } : { status: 303, session: validSession };
      case 'account':
        return isMember ? sometimes(0.02, 302) : { status: 302 };
      case 'cart':
      case 'graphql':
        return isMember ? sometimes(0.03, 422) : { status: 401 };
      case 'live':
        return { status: 101 };
      case 'poll':
        return { status: 200, delayMs: this.random() * POLL_MS };
      case 'assets':
        return { status: path.includes(build) ? 200 : 404 };
      case 'images':
        return { status: path.includes('/lost-') ? 404 : 200 };
      case 'scan':
        return { status: 404 };
      case 'search':
        return { status: 500 };
      case '':
      case 'promo':
      case 'pricing':
      case 'v1':
      case 'webhooks':
        return { status: 200 };
      default:
        return this.random() < 0.03 ? { status: 404 } : { status: 200, files: this.#filesOfArticle(build) };
    }
  }

  /** All images of some articles were lost long ago. */
  #filesOfArticle(build: string): string[] {
    const prefix = `/images/${this.random() < 0.1 ? 'lost' : 'photo'}-`;
    const imagesCount = this.#hasBursts && this.random() < BURST.ratio ? BURST.filesCount : 0;
    const images = Array.from({ length: imagesCount }, (_, at) => `${prefix}${at}.png`);
    return [`/assets/app-${build}.js`, `/assets/chunk-${build}.js`, ...images];
  }

  #changedResponse(path: string, ageMs: number): SiteResponse | null {
    const when = (isAffected: boolean, status: number) => (isAffected ? { status } : null);
    switch (this.release) {
      case 'a page is removed':
        return when(path === '/promo', 404);
      case 'a page is renamed':
        return when(path === '/pricing', 301);
      case 'it starts cold':
        return when(ageMs < COLD_MS && path !== '/' && this.random() < 0.5, 500);
      case 'all articles are lost':
        return when(/^\/[a-z]+-[a-z]+\/$/.test(path), 404);
      case 'members are sent to the login':
        return when(path === '/account', 302);
      case 'every token is denied':
        return when(path === '/graphql', 401);
      case '60 % of API calls get 400':
        return when(path === '/graphql' && this.random() < 0.6, 400);
      case 'the cart fails':
        return when(path === '/cart', 500);
      case 'the cart hangs':
        return path === '/cart' ? { status: 200, delayMs: HUNG_MS } : null;
      case 'forms get 403':
        return when(path === '/cart' || path === '/login', 403);
      case 'WebSockets are refused':
        return when(path === '/live', 400);
      case 'a script is missing':
        return when(path.startsWith('/assets/chunk-'), 404);
      case 'a fifth of all requests fail':
        return when(this.random() < 0.2, 500);
      case 'the only caller of an API is denied':
        return when(path === '/v1/orders', 401);
      case 'a webhook with one caller hangs':
        return path === '/webhooks/payment' ? { status: 200, delayMs: HUNG_MS } : null;
      case 'nothing changes':
      case 'a scanner arrives':
      case 'a bot provokes errors':
      case 'the database fails for 15 s':
        return null;
    }
  }

  #visit(): SiteRequest {
    let rest = this.random() * 100;
    const [kind = 'home'] = Object.entries(VISITS).find(([, weight]) => (rest -= weight) < 0) ?? [];
    const [guest, member] = [this.#guest(), this.#members.length > 0 ? this.#pick(this.#members) : null];
    const get = (path: string, visitor = guest): SiteRequest => ({ visitor, method: 'GET', path });
    if (kind === 'article') return get(`/${this.#word()}-${this.#word()}/`);
    if (kind === 'promo' || kind === 'pricing') return get(`/${kind}`);
    if (kind === 'guest') return get('/account');
    if (kind === 'home' || member === null) return get(this.#hasPolls && this.random() < 0.5 ? '/poll' : '/');
    if (kind === 'join') return this.#join(this.#members.indexOf(member));
    if (kind === 'account') return get('/account', member);
    if (kind === 'socket') return { visitor: member, method: 'UPGRADE', path: '/live' };
    return { visitor: member, method: 'POST', path: kind === 'cart' ? '/cart' : '/graphql' };
  }

  /** A new member takes the place of one who leaves. */
  #join(at: number): SiteRequest {
    const visitor = { ...this.#guest(), session: 'none' };
    this.#members[at] = visitor;
    return { visitor, method: 'POST', path: '/login' };
  }

  #botRequests(nowMs: number, forMs: number): SiteRequest[] {
    const isScanner = this.release === 'a scanner arrives';
    const sinceMs = nowMs - this.#firstInstalledMs;
    if ((!isScanner && this.release !== 'a bot provokes errors') || sinceMs < BOT.fromMs || sinceMs > BOT.untilMs)
      return [];
    return Array.from({ length: this.#poisson((BOT.perSecond * forMs) / 1_000) }, () => ({
      visitor: { client: BOT.client, session: null, pin: null },
      method: 'GET',
      path: isScanner ? `/scan/${this.#word()}.php` : '/search',
    }));
  }

  #callerRequests(forMs: number): SiteRequest[] {
    const endpoint = LONE_ENDPOINTS[this.release];
    if (endpoint === undefined) return [];
    return Array.from({ length: this.#poisson(CALLER.ratio * this.#visitsPerMs * forMs) }, () => ({
      visitor: { client: CALLER.client, session: null, pin: null },
      ...endpoint,
    }));
  }

  #guest(): Visitor {
    return { client: 1 + Math.floor(this.random() * (BOT.client - 1)), session: null, pin: null };
  }

  /** Some words are far more frequent than others. */
  #word(): string {
    const number = Math.floor(600 ** this.random());
    return String.fromCharCode(97 + (number % 26), 97 + Math.floor(number / 26));
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.random() * items.length)] as T;
  }

  #poisson(mean: number): number {
    let count = 0;
    for (let sum = -Math.log(this.random()); sum < mean; sum -= Math.log(this.random())) count++;
    return count;
  }
}
