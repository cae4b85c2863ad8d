/** The visitors of an app: readers, members, strangers, a monitor and bots. Each response that people get is judged. */
import type { SeededRandom } from '../harness/random.ts';
import { visitedHosts } from './app-file.ts';
import type { Browser, Response, Visitor } from './browser.ts';
import { isExhausted, pass } from './clock.ts';
import { visitorAddress } from './network.ts';
import { Broken, type Site } from './site.ts';

const VISIT_EVERY_MS = { quiet: 1_000, busy: 330 };
const ROBOT_EVERY_MS = 4_000;
const [ITEMS_COUNT, POPULAR_ITEMS_COUNT, ADDRESSES_COUNT, MEMBERS_COUNT] = [100, 2, 200, 4];
const [OFFICE, ROBOT, MEMBER] = [800, 801, 810];
const ODD_PATHS = ['/cgi-bin/%c0%af', '/cgi-bin/index.action', '/cgi-bin/login.do'];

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
  /** While this is set, everybody only reads. */
  onlyRead = false;

  /** With `only`, all visits are of that kind. */
  constructor(site: Site, random: SeededRandom, only?: Kind) {
    const { traffic, audience, connections, robots } = site.spec;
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
      setInterval(() => site.hasVisitors && void this.visit(kind()), VISIT_EVERY_MS[traffic]),
      setInterval(() => robots !== 'none' && void this.#robot(), ROBOT_EVERY_MS),
    ];
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer);
  }

  /** `node` is drawn unless it is given. */
  async visit(kind: Kind, node?: string): Promise<void> {
    const [site, random] = [this.#site, this.#random];
    const member = kind === 'member' ? this.#members.find(({ isAway }) => isAway && random.chance(0.5)) : undefined;
    const visitor = member ?? this.#visitor(random.integer(0, ADDRESSES_COUNT));
    using browser = this.#browser(visitor, node, kind === 'stranger' && random.chance(0.5));
    if (browser === null) return;
    // A script belongs to its page, so the whole visit is judged by all that was intended since it began.
    const since = site.oldest;
    const send: Send = async (method, path, expected, headers = {}) => {
      const request = { method, path, expected, headers };
      const { response, text } = await site.exchange(browser, request, () => site.intents.slice(since));
      site.tally.all++;
      if (response.status === 0 || response.status >= 500) site.tally.failed++;
      if (text !== null) site.report(new Broken('served', text));
      return response;
    };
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

  #visitor(number: number): Visitor {
    const address = visitorAddress(this.#site.spec.audience === 'office' ? OFFICE : number);
    return { address, user: null, cookies: new Map(number % 3 === 0 ? [['_ga', `GA1.${number}`]] : []) };
  }

  #browser(visitor: Visitor, wanted: string | undefined, lacksPassword = false): Browser | null {
    const site = this.#site;
    const nodes = [...site.company.serving.keys()];
    if (nodes.length === 0 || site.isBroken || isExhausted()) return null;
    const node = wanted ?? this.#random.pick(nodes);
    const hosts = visitedHosts(site.name, site.spec);
    // A browser keeps the cookies of each host apart, so members stay with one.
    const host = visitor.user === null ? this.#random.pick(hosts) : hosts[0]!;
    const password = site.spec.login === 'none' || lacksPassword ? null : site.intent.password;
    return site.browser(visitor, {
      node,
      host,
      password,
      acceptsAnyCertificate: visitor.address === visitorAddress(ROBOT) && site.spec.robots === 'scanner',
    });
  }

  async #read(send: Send): Promise<void> {
    const random = this.#random;
    const isReader = this.#site.spec.audience === 'readers';
    const item = `/items/${2 * random.integer(1, POPULAR_ITEMS_COUNT)}`;
    const others = isReader
      ? []
      : ['/cart', `/items/${random.integer(1, ITEMS_COUNT)}`, `/items/${random.integer(1, ITEMS_COUNT)}`];
    const { page } = await send('GET', random.pick(['/', item, ...others]), [200]);
    if (page !== null) await send('GET', `/assets/${page.release}.js`, [200]);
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
        site.report(new Broken('served', `a member is logged out, and gets 403 for /account from ${where}`));
      }
      await send('GET', '/favicon.ico', [404]);
    }
    await pass(VISIT_EVERY_MS.busy);
    member.isAway = true;
  }

  async #robot(): Promise<void> {
    using browser = this.#browser({ address: visitorAddress(ROBOT), user: null, cookies: new Map() }, undefined);
    await browser?.send('GET', this.#site.spec.robots === 'bot' ? this.#random.pick(ODD_PATHS) : '/');
  }
}

type Send = (
  method: string,
  path: string,
  expected: readonly number[],
  headers?: Record<string, string>,
) => Promise<Response>;
