/** The visitors of an app: readers, members, strangers, a monitor and bots. Each response that people get is judged. */
import type { SeededRandom } from '../harness/random.ts';
import { hostOf, visitedHosts } from './app-file.ts';
import type { Browser, Response, Visitor } from './browser.ts';
import { isExhausted, pass } from './clock.ts';
import { visitorAddress } from './network.ts';
import { Broken, type Site } from './site.ts';
import type { Crowd, Features, People } from './story.ts';

const VISIT_EVERY_MS = { quiet: 1_000, busy: 330 };
const ROBOT_EVERY_MS = 4_000;
const [ITEMS_COUNT, POPULAR_ITEMS_COUNT, ADDRESSES_COUNT, MEMBERS_COUNT] = [100, 2, 200, 4];
const [OFFICE, ROBOT, MEMBER] = [800, 801, 810];
const ODD_PATHS = ['/cgi-bin/%c0%af', '/cgi-bin/index.action', '/cgi-bin/login.do'];
const POPULAR_PATHS = ['/', '/items/2', '/items/4'];
/** These differ in their words, as the pages of a wiki do, and not only in a number. */
const WIKI_PATHS = Array.from('abcdefgh').flatMap((first) =>
  Array.from('abcdefghij', (last) => `/wiki/Topic_${first}${last}`),
);
const WIKI_PAGE_MS = 125;
/** Each visit takes the next path. Colleagues return to the pages that they have read first. */
const PATHS: Readonly<Record<People, readonly string[]>> = {
  fans: POPULAR_PATHS,
  'window shoppers': [...Array<string[]>(5).fill(POPULAR_PATHS).flat(), '/cart'],
  buyers: POPULAR_PATHS.flatMap((path) => [path, '/cart']),
  colleagues: WIKI_PATHS.slice(0, 30),
};
const isPeople = (crowd: Crowd): crowd is People => crowd in PATHS;

type Kind = 'page' | 'member' | 'stranger' | 'form' | 'order' | 'connection' | 'sale';
const MIX: readonly Kind[] = [
  'page',
  'page',
  'page',
  'page',
  'member',
  'member',
  'member',
  'stranger',
  'form',
  'order',
];

interface Member extends Visitor {
  isAway: boolean;
  /** The server that last knew the session, and the oldest intent at that time. Null if the member has to log in. */
  session: { readonly server: string; readonly since: number } | null;
  etag: string | undefined;
}

export class Visitors {
  readonly #site: Site;
  readonly #random: SeededRandom;
  readonly #members: Member[];
  readonly #timers: NodeJS.Timeout[];
  #visitsCount = 0;
  /** While this is set, everybody only reads. */
  onlyRead = false;

  /** With `only`, all visits are of that kind. */
  constructor(site: Site, random: SeededRandom, only?: Kind) {
    const { traffic, audience, connections } = site.spec;
    this.#site = site;
    this.#random = random;
    this.#members = Array.from({ length: MEMBERS_COUNT }, (_, at) => ({
      ...this.#visitor(MEMBER + at),
      user: `member-${at}`,
      isAway: true,
      session: null,
      etag: undefined,
    }));
    const mix = [...MIX, ...(connections === 'short' ? [] : (['connection', 'connection', 'connection'] as const))];
    const kind = (): Kind => only ?? (audience === 'readers' || this.onlyRead ? 'page' : random.pick(mix));
    this.#timers = [
      setInterval(() => site.crowd === 'everybody' && void this.visit(kind()), VISIT_EVERY_MS[traffic]),
      setInterval(() => isPeople(site.crowd) && void this.#visitAs(site.crowd), VISIT_EVERY_MS.busy),
      setInterval(() => void this.#robot(), ROBOT_EVERY_MS),
    ];
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer);
  }

  /** Gives the site a past in a few seconds, in which its pages were read, and then leaves it to the crowd. */
  async welcome(crowd: Crowd): Promise<void> {
    const site = this.#site;
    const readPopular = async (node: string): Promise<void> => {
      for (const path of POPULAR_PATHS) await this.#open(path, 0, node);
    };
    await Promise.all(site.company.serving.keys().map(readPopular));
    for (const path of crowd === 'colleagues' ? WIKI_PATHS : []) {
      using browser = this.#regular(OFFICE);
      await Promise.all([browser && this.#sender(browser)('GET', path, [200]), pass(WIKI_PAGE_MS)]);
    }
    site.note(`the visitors are: ${crowd}`);
    site.crowd = crowd;
  }

  /** `node` is drawn unless it is given. */
  async visit(kind: Kind, node?: string): Promise<void> {
    const [site, random] = [this.#site, this.#random];
    const member = kind === 'member' ? this.#members.find(({ isAway }) => isAway && random.chance(0.5)) : undefined;
    const visitor = member ?? this.#visitor(random.integer(0, ADDRESSES_COUNT));
    using browser = this.#browser(visitor, { node, lacksPassword: kind === 'stranger' && random.chance(0.5) });
    if (browser === null) return;
    const send = this.#sender(browser);
    if (member !== undefined) await this.#returnTo(member, send);
    else if (kind === 'stranger') await send('GET', '/account', [403]);
    else if (kind === 'order') await send('POST', '/order', [200]);
    else if (kind === 'sale') await send('GET', '/sale', [200]);
    else if (kind === 'connection' && site.spec.connections === 'sockets') await send('GET', '/socket', [101]);
    else if (kind === 'connection') await send('GET', '/events', [200]);
    else if (kind === 'form') {
      const token = (await send('GET', '/form', [200])).page?.token;
      if (token !== undefined) await send('POST', '/form', [200], { 'x-token': token });
    } else await this.#read(send);
  }

  #sender(browser: Browser): Send {
    const site = this.#site;
    // A script belongs to its page, so the whole visit is judged by all that was intended since it began.
    const since = site.oldest;
    return async (method, path, expected, headers = {}) => {
      const request = { method, path, expected, headers };
      const { response, text } = await site.exchange(browser, request, () => site.intents.slice(since));
      site.tally.all++;
      if (response.status === 0 || response.status >= 500) site.tally.failed++;
      if (text !== null) site.report(new Broken('served', text));
      return response;
    };
  }

  #visitAs(people: People): Promise<void> {
    const paths = PATHS[people];
    const number = people === 'colleagues' ? OFFICE : this.#random.integer(0, ADDRESSES_COUNT);
    return this.#open(paths[this.#visitsCount++ % paths.length]!, number);
  }

  async #open(path: string, number: number, node?: string): Promise<void> {
    using browser = this.#regular(number, node);
    if (browser !== null) await load(this.#sender(browser), path);
  }

  /** Has no cookies, and goes to the main host. As with a virtual address, it stays with one node until that one stops. */
  #regular(number: number, node = this.#site.company.serving.keys().next().value): Browser | null {
    const visitor = { address: visitorAddress(number), user: null, cookies: new Map() };
    return this.#browser(visitor, { node, host: hostOf(this.#site.name) });
  }

  #visitor(number: number): Visitor {
    const address = visitorAddress(this.#site.spec.audience === 'office' ? OFFICE : number);
    return { address, user: null, cookies: new Map(number % 3 === 0 ? [['_ga', `GA1.${number}`]] : []) };
  }

  /** What is not wanted is drawn. */
  #browser(
    visitor: Visitor,
    wanted: { node?: string | undefined; host?: string; lacksPassword?: boolean },
  ): Browser | null {
    const site = this.#site;
    const nodes = [...site.company.serving.keys()];
    if (nodes.length === 0 || site.isBroken || isExhausted()) return null;
    const node = wanted.node ?? this.#random.pick(nodes);
    if (site.company.isStarved(node)) return null;
    const hosts = visitedHosts(site.name, site.spec);
    // A browser keeps the cookies of each host apart, so members stay with one.
    const host = wanted.host ?? (visitor.user === null ? this.#random.pick(hosts) : hosts[0]!);
    const password = site.spec.login === 'none' || wanted.lacksPassword === true ? null : site.intent.password;
    return site.browser(visitor, {
      node,
      host,
      password,
      acceptsAnyCertificate: visitor.address === visitorAddress(ROBOT) && robotOf(site) === 'scanner',
    });
  }

  async #read(send: Send): Promise<void> {
    const random = this.#random;
    const isReader = this.#site.spec.audience === 'readers';
    const item = `/items/${2 * random.integer(1, POPULAR_ITEMS_COUNT)}`;
    const others = isReader
      ? []
      : ['/cart', `/items/${random.integer(1, ITEMS_COUNT)}`, `/items/${random.integer(1, ITEMS_COUNT)}`];
    await load(send, random.pick(['/', item, ...others]));
  }

  async #returnTo(member: Member, send: Send): Promise<void> {
    const site = this.#site;
    member.isAway = false;
    const since = site.oldest;
    if (member.session === null) {
      const { page } = await send('POST', `/login/${member.user}`, [200]);
      if (page !== null) member.session = { server: page.server, since };
    }
    const { session } = member;
    if (session !== null) {
      const reloads = member.etag !== undefined && this.#random.chance(0.5);
      const { status, page, headers } = await send(
        'GET',
        '/account',
        [200, 304, 403],
        reloads ? { 'if-none-match': member.etag! } : {},
      );
      member.etag = headers.etag ?? member.etag;
      if (status === 200 || status === 304) member.session = { server: session.server, since };
      else member.session = null;
      // A session may end with its server, or when the member is moved away from one that is leaving.
      const mayMove = site.intents
        .slice(session.since)
        .some((intent) => intent.movesSessions || !intent.isSound || intent.isDeleted);
      if (status === 403 && page !== null && (page.server === session.server || !mayMove)) {
        const where = page.server === session.server ? 'their own server' : 'another server';
        site.note(`${member.user} had logged in at ${session.server}, and has now reached ${page.server}`);
        site.report(new Broken('served', `a member is logged out, and gets 403 for /account from ${where}`));
      }
      await send('GET', '/favicon.ico', [404]);
    }
    await pass(VISIT_EVERY_MS.busy);
    member.isAway = true;
  }

  async #robot(): Promise<void> {
    const robot = robotOf(this.#site);
    if (robot === 'none') return;
    const visitor = { address: visitorAddress(ROBOT), user: null, cookies: new Map() };
    using browser = this.#site.crowd === 'everybody' ? this.#browser(visitor, {}) : this.#regular(ROBOT);
    await browser?.send('GET', robot === 'bot' ? this.#random.pick(ODD_PATHS) : '/');
  }
}

function robotOf({ crowd, spec }: Site): Features['robots'] {
  if (crowd === 'everybody') return spec.robots;
  return crowd === 'nobody' || isPeople(crowd) ? 'none' : crowd;
}

/** Requests a page, and then its script. */
async function load(send: Send, path: string): Promise<void> {
  const { page } = await send('GET', path, [200]);
  if (page !== null) await send('GET', `/assets/${page.release}.js`, [200]);
}

type Send = (
  method: string,
  path: string,
  expected: readonly number[],
  headers?: Record<string, string>,
) => Promise<Response>;
