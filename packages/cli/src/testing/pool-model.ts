/** A model of the API that a deployment uses. Its backends are idle, and their states take effect at once. */
import { text } from 'node:stream/consumers';
import type { BackendHealth, BackendRelease, BackendState, BackendUsage, ProbeOutcome } from '@flotilla/shared';
import { ApiClient, parseServers } from '../client/index.ts';
import { serve } from './stub-api.ts';

export interface ModelBackend extends Pick<BackendHealth, 'failure'> {
  readonly pool: string;
  readonly id: string;
  readonly address: string;
  weight: number;
  isShared?: boolean;
  state: BackendState;
  verdict: BackendHealth['verdict'];
  enabledSince: number;
  /** The status of every page. */
  status: number;
}

type ReleaseRow = Omit<BackendRelease, 'backend'>;

interface Body extends Partial<Omit<ReleaseRow, 'hold'>> {
  readonly reason?: string;
  readonly hold?: ReleaseRow['hold'] | null;
  readonly pools?: readonly string[];
  readonly status?: string;
  readonly state?: BackendState;
  readonly path?: string;
}

const LISTENERS = [
  { protocol: 'http', routes: [{ host: null, path: null, conditions: [], pools: [{ pool: 'web' }] }] },
];

export class PoolModel {
  backends: ModelBackend[] = [];
  /** The holder of each lease, by its name. */
  readonly leases = new Map<string, string>();
  /** The records of the log, by `pool/id`. */
  readonly releases = new Map<string, ReleaseRow>();
  /** The status of each deployment in the log. The index is its ID. */
  readonly deployments: string[] = [];
  /** The stored reason of each deployment that has ended. */
  readonly reasons: string[] = [];
  client!: ApiClient;
  /** A witness sends no probes. */
  hasProbes = true;
  /** Returns the outcomes that a backend adds between two reads. Without it, the model counts no requests. */
  load?: (backend: ModelBackend) => Readonly<Record<string, number>>;
  /** Returns the facts in which a backend differs from an idle one whose state all nodes have confirmed. */
  usage?: (backend: ModelBackend) => Partial<BackendUsage>;
  appProbes?: (backend: ModelBackend) => readonly Partial<ProbeOutcome>[];
  /** Whether the pools get their backends from DNS. */
  discovers = false;
  /** Runs after each request has taken effect. */
  onRequest?: (method: string, path: string) => void;
  readonly #counts = new Map<ModelBackend, Record<string, number>>();

  /** `targets` lists the backends as `pool/id`. Those with the same ID have the same address. */
  static async start(targets: string, health: object = { protocol: 'http', path: '/ready' }): Promise<PoolModel> {
    const model = new PoolModel();
    for (const target of targets.split(' ')) model.add(target);
    const server = await serve((request, response) => {
      void text(request).then((body) => {
        const { pathname } = new URL(request.url ?? '', 'http://node');
        const result = model.#respond(request.method ?? '', pathname, JSON.parse(body || '{}') as Body, health);
        model.onRequest?.(request.method ?? '', pathname);
        response.statusCode = result === undefined ? 404 : 200;
        return response.end(JSON.stringify(result ?? { error: { code: 'NOT_FOUND', message: pathname } }));
      });
    });
    model.client = new ApiClient({ servers: parseServers(server) });
    return model;
  }

  /** Lists the backends in maintenance, and those that are draining with that remark. */
  get outOfService(): string {
    const out = this.backends.filter(({ state }) => state !== 'enabled');
    return out.map(({ pool, id, state }) => `${pool}/${id}${state === 'draining' ? '(draining)' : ''}`).join(' ');
  }

  /** How many backends a deployment holds. */
  get holdCount(): number {
    return [...this.releases.values()].filter(({ hold }) => hold !== undefined).length;
  }

  /** True if every backend runs the previous release, and no deployment keeps one out of service. */
  get isClean(): boolean {
    const isTouched = ({ release, hold }: ReleaseRow): boolean => release !== 'previous' || hold !== undefined;
    return !this.releases.values().some(isTouched);
  }

  /** Ends the holds of all backends, as `flotilla maintenance` does for one. */
  endHolds(): void {
    for (const [target, { hold: _hold, ...row }] of this.releases) this.releases.set(target, row);
  }

  get(target: string): ModelBackend {
    return this.backends.find(({ pool, id }) => `${pool}/${id}` === target) as ModelBackend;
  }

  add(target: string): ModelBackend {
    const [pool = '', id = ''] = target.split('/');
    const facts = { weight: 1, state: 'enabled', enabledSince: 0, verdict: 'up', status: 200 } as const;
    this.backends.push({ pool, id, address: `${id}:80`, ...facts });
    return this.get(target);
  }

  remove(target: string): void {
    this.backends = this.backends.filter((backend) => backend !== this.get(target));
  }

  replace(target: string, replacement: string): ModelBackend {
    this.remove(target);
    return this.add(replacement);
  }

  /** Returns a function that puts the backends and the ledger back into their present state. */
  save(): () => void {
    const [backends, releases] = structuredClone([this.backends, this.releases] as const);
    return () => {
      this.backends = backends;
      this.releases.clear();
      for (const [target, row] of releases) this.releases.set(target, row);
    };
  }

  #respond(method: string, path: string, body: Body, health: object): object | undefined {
    const [, , kind, name, part, id, action] = path.split('/');
    if (path === '/live') return { live: true };
    if (kind === 'leases') return this.#lease(method, name ?? '');
    if (kind === 'deployments' && method === 'GET') return { items: [] };
    if (kind === 'deployments' || part === 'releases' || action === 'release') return this.#record(path, body);
    if (kind === 'pools' && part === undefined)
      return { name, discover: this.discovers ? {} : null, health: { timeoutMs: 1_000, ...health } };
    if (kind === 'pools' && part === 'outcomes') return this.load && this.#outcomes(name ?? '');
    if (kind === 'pools') {
      const backend = this.backends.find((each) => each.pool === name && each.id === id);
      if (action === 'probe' && !this.hasProbes) return undefined;
      if (action === 'app-probes') return backend && { items: this.appProbes?.(backend) ?? [] };
      return backend && this.#backend(backend, action, body);
    }
    const pools = [...Map.groupBy(this.backends, ({ pool }) => pool)].map(([pool, backends]) => ({
      name: pool,
      backends,
    }));
    const reads: Record<string, object> = {
      topology: { listeners: LISTENERS, pools },
      health: { items: this.backends.map((backend) => ({ ...backend, backend: backend.id })) },
      listeners: { items: [] },
      traffic: { backends: [] },
    };
    return reads[kind ?? ''];
  }

  #outcomes(pool: string): object {
    const backends = this.backends
      .filter((backend) => backend.pool === pool)
      .map((backend) => {
        const counts = this.#counts.getOrInsert(backend, {});
        for (const [name, count] of Object.entries(this.load?.(backend) ?? {}))
          counts[name] = (counts[name] ?? 0) + count;
        return { backend: backend.id, counts };
      });
    return { nodes: [{ id: 'n1', error: null, backends }] };
  }

  #record(path: string, body: Body): object {
    const [, , kind, name = '', part, id] = path.split('/');
    if (kind === 'deployments') return part === 'end' ? this.#end(Number(name), body) : this.#begin(body);
    if (part === 'backends') return this.#setRelease(`${name}/${id}`, body);
    const rows = [...this.releases].filter(([target]) => target.startsWith(`${name}/`));
    return { items: rows.map(([target, row]) => ({ backend: target.split('/')[1], ...row })) };
  }

  #begin({ pools = [] }: Body): object {
    const deployment = this.deployments.push('running') - 1;
    for (const { pool, id } of this.backends)
      if (pools.includes(pool)) this.releases.getOrInsert(`${pool}/${id}`, { deployment, release: 'previous' });
    return { id: deployment };
  }

  #end(id: number, { status = '', reason = '' }: Body): object {
    this.deployments[id] = status;
    this.reasons.push(reason);
    for (const [target, { deployment, hold }] of status === 'deployed' ? this.releases : [])
      if (deployment === id && hold === undefined) this.releases.delete(target);
    return { id };
  }

  #setRelease(target: string, body: Body): object {
    const before = this.releases.get(target);
    if (before === undefined && (body.deployment === undefined || this.get(target) === undefined)) return {};
    const { hold, ...row } = { deployment: 0, release: 'previous' as const, ...before, ...body };
    this.releases.set(target, { ...row, ...(hold && { hold }) });
    return {};
  }

  #lease(method: string, name: string): object {
    if (method === 'DELETE') this.leases.delete(name);
    return { items: [...this.leases].map(([key, holder]) => ({ name: key, holder, token: 1 })) };
  }

  #backend(backend: ModelBackend, action: string | undefined, { state, path }: Body): object {
    const { status, verdict, failure = 'dead' } = backend;
    if (action === 'probe')
      return path === undefined ? { ok: verdict === 'up', failure, detail: '' } : { ok: status < 500, status };
    if (state === 'enabled' && backend.state !== state) backend.enabledSince += 1;
    backend.state = state ?? backend.state;
    const isUsed = (each: ModelBackend): boolean => each.state === 'enabled' && each.verdict === 'up';
    const others = this.backends.filter((each) => each.pool === backend.pool && each !== backend && isUsed(each));
    const facts = { backend: backend.id, othersInService: others.length, checkedOnReturn: true, nodes: [] };
    const effect = { used: isUsed(backend), idle: backend.state !== 'enabled', waitsFor: '' };
    return { ...backend, ...facts, ...effect, ...this.usage?.(backend) };
  }
}
