/**
 * Several authors change their sites at random, through the real state machine. After each step, the router of the data
 * plane must treat the requests of all other sites as before, and those of an applied app as its file says.
 */
// oxlint-disable vitest/no-standalone-expect -- the rule does not recognize methods as helpers of tests
import { AppLog, type AppLogOptions, compileRouting } from '@flotilla/controlplane/testing';
import { explain } from '@flotilla/dataplane/table';
import { seededRandom, TestAuthority, type TestCertificate } from '@flotilla/dataplane/testing';
import { FlotillaError, type ListenerSpec, type RoutingSnapshot } from '@flotilla/shared';
import { certificateFacts } from '@flotilla/shared/runtime';
import { seeds } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';

const STEPS_COUNT = 60;
/** The hosts that each author may use. The site of `legacy` begins in the cluster's file. */
const HOSTS: Readonly<Record<string, readonly string[]>> = {
  shop: ['shop.test', 'www.shop.test', 'shop.w.test'],
  blog: ['blog.w.test', 'blog.test'],
  wild: ['*.w.test', 'w.test'],
  deep: ['*.d.w.test'],
  legacy: ['legacy.test'],
};
const APPS = Object.keys(HOSTS);
const PLAIN_SITES = ['plain.w.test', 'default.test'];
const ALL_HOSTS = [...Object.values(HOSTS).flat(), ...PLAIN_SITES];
const PATHS = ['/', '/api/v', '/admin', '/extra'];
const DENY = { type: 'deny', when: { pathPrefix: '/admin' } };
/** The position of a new host depends on such routes. No request of the test matches them. */
const FOR_ALL_HOSTS = [
  { match: { pathPrefix: '/.git' }, respond: { status: 404 } },
  { match: { pathPrefix: '/static' }, pool: 'shared' },
];
const GUARD = { confirmWithinMs: 60_000 };

const authority = await TestAuthority.create();
const issued = new Map<string, Promise<TestCertificate>>();
const certificateFor = (names: readonly string[]) =>
  issued.getOrInsertComputed(names.join(), () => authority.issue('test', names));

interface Answer {
  readonly action: string;
  readonly backends: readonly string[];
  readonly filters: readonly string[];
  readonly certificate: string | undefined;
}

/** An independent statement of the rule in docs/tls.md: an exact name, then a wildcard, then the first. */
function certificateOf({ certificates }: RoutingSnapshot, { tls }: ListenerSpec, host: string): string | undefined {
  const namesOf = (name: string) =>
    certificateFacts(certificates.find((item) => item.name === name)!.certPem)!.dnsNames;
  const withName = (wanted: string) => tls?.certificates.find((name) => namesOf(name).includes(wanted));
  return withName(host) ?? withName(host.replace(/^[^.]+/, '*')) ?? tls?.certificates[0];
}

/** Returns the answers for each host on each port on which it has routes, by keys such as `shop.test 443 /admin`. */
function answersOf(log: AppLog): Map<string, Answer> {
  const snapshot = compileRouting(log.state);
  const answers = new Map<string, Answer>();
  for (const listener of snapshot.listeners)
    for (const site of ALL_HOSTS.filter((host) => listener.routes.some(({ match }) => match.host === host)))
      for (const path of PATHS) {
        const host = site.replace('*', 'any');
        const request = { listener: listener.name, host, path, method: 'GET', clientIp: '10.9.9.9', headers: [] };
        const { action, pools, filters, refusal } = explain(snapshot, request)!;
        const backends = snapshot.pools
          .filter(({ name }) => pools.some(({ pool }) => pool === name))
          .flatMap((pool) => pool.backends);
        answers.set(`${site} ${listener.port} ${path}`, {
          action: action?.type ?? refusal,
          backends: backends.map(({ port, weight, state }) => `${port} ${weight} ${state}`),
          filters: filters.filter(({ applies }) => applies).map(({ name }) => name),
          certificate: certificateOf(snapshot, listener, host),
        });
      }
  return answers;
}

const answersFor = (answers: ReadonlyMap<string, Answer>, hosts: readonly string[]) =>
  Object.fromEntries([...answers].filter(([key]) => hosts.includes(key.split(' ')[0]!)));

interface File {
  readonly app: string;
  readonly hosts: readonly string[];
  readonly backends: readonly string[];
  readonly filters: readonly object[];
  readonly routes?: readonly object[];
  readonly pools?: readonly { readonly name: string; readonly backends: readonly string[] }[];
  readonly certificates?: readonly ({ readonly name: string } & TestCertificate)[];
  readonly plainHttp?: boolean;
}

class Scenario {
  readonly log = new AppLog();
  readonly steps: string[] = [];
  readonly #random: () => number;
  readonly #seen: Set<string>;
  /** The apps that existed at each revision. */
  readonly #past = new Map<number, readonly string[]>();

  constructor(seed: number, seen: Set<string>) {
    this.#random = seededRandom(seed);
    this.#seen = seen;
  }

  #chance = (ratio = 0.5): boolean => this.#random() < ratio;
  #pick = <T>(items: readonly T[]): T => items[Math.floor(this.#random() * items.length)]!;

  async #fileOf(app: string): Promise<File> {
    const hosts = HOSTS[app]!.filter((_, at) => at === 0 || this.#chance());
    const base = 1_000 * (APPS.indexOf(app) + 1);
    const backends = [0, 1, 2].filter((at) => at === 0 || this.#chance()).map((at) => `127.0.0.1:${base + at}`);
    const api = { name: `${app}-api`, backends: [`127.0.0.1:${base + 100 + this.#pick([0, 1])}`] };
    const certificate = { name: `${app}-${this.#pick(['one', 'two'])}`, ...(await certificateFor(hosts)) };
    return {
      ...{ app, hosts, backends, filters: this.#chance() ? [DENY] : [] },
      ...(this.#chance() && { pools: [api], routes: [{ match: { pathPrefix: '/api' }, pool: api.name }] }),
      ...(this.#chance(0.7) ? { certificates: [certificate] } : { plainHttp: true }),
    };
  }

  /** Returns null if the change was refused, which must then have changed nothing. */
  #attempt<T>(change: () => T): T | null {
    const { revision } = this.log.state.meta;
    try {
      return change();
    } catch (error) {
      if (!(error instanceof FlotillaError) || !['CONFLICT', 'NOT_FOUND', 'INVALID_CONFIG'].includes(error.code))
        throw error;
      const text = `${error.message} ${error.details.map(({ message }) => message).join()}`;
      this.steps.push(`  refused: ${text}`);
      for (const reason of [
        'belongs to app',
        'also be presented',
        'undo edits',
        'conflict with',
        'to no app',
        'is used by',
      ])
        if (text.includes(reason)) this.#seen.add(`refused: ${reason}`);
      expect(this.log.state.meta.revision).toBe(revision);
      return null;
    }
  }

  async applyCluster(): Promise<readonly string[]> {
    const hasLegacy = !this.log.names.includes('legacy');
    const sites = [...PLAIN_SITES.filter(() => this.#chance(0.8)), ...(hasLegacy ? ['legacy.test'] : [])];
    const poolOf = (host: string): string => (host === 'legacy.test' ? 'old' : 'shared');
    const routes = [
      ...(this.#chance() ? FOR_ALL_HOSTS : []),
      ...sites.map((host) => ({ match: { host }, pool: poolOf(host) })),
      ...(this.#chance() ? [{ respond: { status: 421 } }] : []),
    ];
    const hasTls = this.#chance();
    const secure = {
      name: this.#pick(['https', 'secure']),
      port: 443,
      protocol: 'https',
      tls: { certificates: ['fallback'] },
      routes,
    };
    const { kept } = this.log.applyCluster({
      listeners: [
        { name: this.#pick(['http', 'web']), port: 80, protocol: 'http', routes },
        ...(hasTls ? [secure] : []),
      ],
      pools: [
        { name: 'shared', backends: [`127.0.0.1:${this.#pick([90, 91])}`] },
        ...(hasLegacy ? [{ name: 'old', backends: [{ id: 'b1', address: '127.0.0.1:5000' }] }] : []),
      ],
      certificates: hasTls ? [{ name: 'fallback', ...(await certificateFor(['fallback.test'])) }] : [],
    });
    if (kept.some((path) => path.startsWith('listeners.'))) this.#seen.add('kept a listener');
    if (kept.some((path) => path.startsWith('apps.'))) this.#seen.add('kept an app');
    return [...PLAIN_SITES, ...(hasLegacy ? ['legacy.test'] : [])];
  }

  async apply(app: string, before: ReadonlyMap<string, Answer>): Promise<void> {
    const file = await this.#fileOf(app);
    const edits = this.#pick([undefined, 'merge', 'overwrite'] as const);
    const options: AppLogOptions = { author: app, takeOver: this.#chance(0.7), ...(edits && { edits }) };
    const old = Object.entries(answersFor(before, HOSTS[app]!));
    this.steps.push(
      `  ${JSON.stringify([file, options], (key, value: unknown) => (key.endsWith('Pem') ? undefined : value))}`,
    );
    const applied = this.#attempt(() => this.log.apply(file, options));
    if (applied === null) return;
    const [{ takesOver, edits: undone }] = applied.apps as [(typeof applied.apps)[number]];
    const hasExtra = (answers: readonly (readonly [string, Answer])[]): boolean =>
      answers.some(([, { action }]) => action === 'respond');
    const now = answersFor(answersOf(this.log), HOSTS[app]!);
    if (takesOver.includes('legacy.test')) this.#seen.add('takeover');
    if (edits !== 'overwrite' && hasExtra(old) && takesOver.length === 0)
      expect(hasExtra(Object.entries(now)), 'the added route stays').toBe(true);
    if (undone.length > 0) this.#seen.add(`${edits} of edits`);
    if (undone.length > 0 && edits === 'merge') return;
    const isClosed = old.some(([, { filters }]) => filters.includes('maintenance'));
    const drained = old.flatMap(([, { backends }]) =>
      backends.filter((text) => text.endsWith('draining')).map((text) => text.split(' ')[0]),
    );
    if (isClosed) this.#seen.add('applied in maintenance');
    const expected = new Map<string, Answer>();
    for (const host of file.hosts)
      for (const path of PATHS) {
        const ports = (path.startsWith('/api') ? (file.pools?.[0] ?? file) : file).backends.map(
          (address) => address.split(':')[1],
        );
        if (ports.some((port) => drained.includes(port))) this.#seen.add('kept a drain');
        expected.set(`${host} ${file.plainHttp ? 80 : 443} ${path}`, {
          action: 'pool',
          backends: ports.map((port) => `${port} 100 ${drained.includes(port) ? 'draining' : 'enabled'}`),
          filters: [
            ...(isClosed ? ['maintenance'] : []),
            ...(path === '/admin' && file.filters.length > 0 ? ['deny'] : []),
          ],
          certificate: file.certificates?.[0]?.name,
        });
        if (!file.plainHttp)
          expected.set(`${host} 80 ${path}`, { action: 'redirect', backends: [], filters: [], certificate: undefined });
      }
    // A previous certificate stays ahead of the new one if it is the default of other sites, which a warning reports.
    const isShadowed = applied.warnings.some(({ message }) => message.includes('may not be presented'));
    const comparable = (answers: Record<string, Answer>) =>
      Object.entries(answers).map(([key, answer]) => [key, isShadowed ? { ...answer, certificate: '' } : answer]);
    expect(Object.fromEntries(comparable(now))).toEqual(Object.fromEntries(comparable(Object.fromEntries(expected))));
    expect(this.log.describe(app)).toMatchObject({ isEdited: false, isInMaintenance: isClosed });
    expect(this.log.apply(file).changed, 'applying it again').toBe(false);
  }

  /** An author wants, or refers to, something of another site. */
  async trespass(app: string): Promise<void> {
    const [file, other] = [await this.#fileOf(app), this.#pick(APPS.filter((name) => name !== app))];
    const [host] = HOSTS[other]! as [string];
    const certificates = [
      { name: `${app}-wide`, ...(await certificateFor([...file.hosts, this.#pick([host, 'plain.w.test'])])) },
    ];
    const pool = this.#pick([other, `${other}-api`, 'shared']);
    const isLive = this.log.names.includes(other);
    const changes = [
      ...(isLive
        ? [{ hosts: [...file.hosts, host] }, { routes: [{ match: { pathPrefix: '/api' }, pool: other }] }]
        : []),
      ...(isLive
        ? [
            {
              certificates: [{ ...certificates[0], ...(await certificateFor(file.hosts)), name: `${other}-one` }],
              plainHttp: false,
            },
          ]
        : []),
      { pools: [{ name: pool, backends: ['127.0.0.1:666'] }], routes: [] },
      { certificates, plainHttp: false },
    ];
    const change = this.#pick(changes);
    this.steps.push(`  ${JSON.stringify(change, (key, value: unknown) => (key.endsWith('Pem') ? undefined : value))}`);
    const { revision } = this.log.state.meta;
    const before = answersOf(this.log);
    const applied = this.#attempt(() => this.log.apply({ ...file, ...change }, { takeOver: true, edits: 'overwrite' }));
    if (applied === null) return;
    expect('hosts' in change, 'got the host of another app').toBe(false);
    const others = ALL_HOSTS.filter((name) => !HOSTS[app]!.includes(name));
    expect(answersFor(answersOf(this.log), others)).toEqual(answersFor(before, others));
    // The name was free. It is given back, so that its own author can use it later.
    this.log.must({ type: 'config.rollback', revision });
  }

  /** A colleague changes the app without its file. */
  edit(app: string): void {
    const { hosts, pools } = this.log.describe(app);
    const pool = this.log.state.pools.get(pools[0] ?? '');
    const listener = [...this.log.state.listeners.entries()].findLast(([, row]) =>
      row.routes.some((route) => route.match.host === hosts[0]!.host && route.pool),
    );
    const value = { match: { host: hosts[0]!.host, pathPrefix: '/extra' }, respond: { status: 200 } };
    if (this.#chance(0.4) && listener)
      this.log.must({ type: 'resource.put', kind: 'route', listener: listener[0], name: `extra-${app}`, value });
    else if (pool)
      this.log.must({
        type: 'backend.set',
        pool: pool.name,
        id: this.#pick(pool.backends),
        ...(this.#chance() ? { weight: 7 } : { state: 'draining' }),
      });
  }

  async undo(app: string, before: ReadonlyMap<string, Answer>): Promise<void> {
    const view = () => (this.log.names.includes(app) ? { ...this.log.describe(app), versions: [], version: '' } : null);
    const [old, file] = [view(), await this.#fileOf(app)];
    const options = { guard: GUARD, takeOver: true, edits: 'overwrite' } as const;
    const isDeletion = old !== null && this.#chance(0.3);
    const changed = this.#attempt(() => (isDeletion ? this.log.delete(app, options) : this.log.apply(file, options)));
    if (changed === null || !this.log.state.guardedChanges.has(String(changed.revision))) return;
    this.log.must({ type: 'guard.abort', revision: changed.revision });
    if (this.log.state.guards.get(String(changed.revision))?.status !== 'undone') return;
    this.#seen.add(isDeletion ? 'undid a deletion' : old === null ? 'undid a creation' : 'undid a change');
    expect(answersOf(this.log)).toEqual(before);
    expect(view()).toEqual(old);
  }

  async step(): Promise<void> {
    const { log } = this;
    const [app, before] = [this.#pick(APPS), answersOf(log)];
    const exists = log.names.includes(app);
    const operation = this.#pick([
      ...['apply', 'apply', 'apply', 'trespass', 'undo', 'rollback', 'cluster'],
      ...(exists ? ['delete', 'edit', 'edit', 'edit', 'maintenance', 'apply', 'apply'] : []),
      ...(this.#chance(0.3) ? ['expose', 'revert'] : []),
    ]);
    this.steps.push(`${operation} ${app}`);
    this.#past.set(log.state.meta.revision, log.names);
    let touched = HOSTS[app]!;
    if (operation === 'apply') await this.apply(app, before);
    else if (operation === 'trespass') await this.trespass(app);
    else if (operation === 'undo') await this.undo(app, before);
    else if (operation === 'edit') this.edit(app);
    else if (operation === 'cluster') touched = await this.applyCluster();
    else if (operation === 'maintenance') log.setMaintenance(app, this.#chance(0.7) ? {} : null);
    else if (operation === 'expose') touched = this.#exposeOnDefault();
    else if (operation === 'revert') return this.#revert();
    else if (operation === 'delete') {
      const { warnings } = log.delete(app);
      if (warnings.some(({ message }) => message.includes('default.test')))
        this.#seen.add('kept the default certificate');
      expect(answersFor(answersOf(log), touched)).toEqual({});
    } else if (this.#attempt(() => log.rollBack(app, undefined, { edits: 'overwrite', takeOver: true })) !== null)
      this.#seen.add(exists ? 'rollback' : 'rollback of a deletion');
    const others = ALL_HOSTS.filter((host) => !touched.includes(host));
    expect(answersFor(answersOf(log), others)).toEqual(answersFor(before, others));
  }

  /** Adds a site that has no certificate of its own to the HTTPS listener. */
  #exposeOnDefault(): string[] {
    const [listener] = [...this.log.state.listeners.entries()].find(([, { port }]) => port === 443) ?? [];
    const value = { match: { host: 'default.test' }, pool: 'shared' };
    if (listener) this.log.must({ type: 'resource.put', kind: 'route', listener, name: 'default.test', value });
    return ['default.test'];
  }

  /** Rolls the whole configuration back by a few steps. */
  #revert(): void {
    const [revision, names] = this.#pick([...this.#past].slice(-3));
    const now = this.log.names;
    this.log.must({ type: 'config.rollback', revision });
    if (names.some((name) => !now.includes(name))) this.#seen.add('revived by a rollback');
    expect(this.log.names).toEqual(names);
    this.#past.clear();
  }
}

test('changes one site without changing the answers of any other, and makes an app equal to its file', async () => {
  const seen = new Set<string>();
  for (const seed of seeds({ few: 3, many: 400, kept: [1, 2, 3, 4, 5, 6, 7, 8, 21] })) {
    const scenario = new Scenario(seed, seen);
    try {
      await scenario.applyCluster();
      for (let step = 0; step < STEPS_COUNT; step++) await scenario.step();
    } catch (error) {
      (error as Error).message += `\nseed ${seed}:\n${scenario.steps.slice(-14).join('\n')}`;
      throw error;
    }
  }
  expect([...seen].toSorted()).toEqual([
    ...['applied in maintenance', 'kept a drain', 'kept a listener', 'kept an app', 'kept the default certificate'],
    ...['merge of edits', 'overwrite of edits', 'refused: also be presented', 'refused: belongs to app'],
    ...['refused: conflict with', 'refused: is used by', 'refused: to no app', 'refused: undo edits'],
    ...['revived by a rollback', 'rollback', 'rollback of a deletion', 'takeover'],
    ...['undid a change', 'undid a creation', 'undid a deletion'],
  ]);
}, 600_000);
