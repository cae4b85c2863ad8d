/** A proxy thread without sockets, for model tests: the routing table, affinity and pins, with simulated backends. */
import type { BackendSpec, ControlToProxy, ProxyToControl } from '@flotilla/shared';
import { absenceOf } from '../affinity/absence.ts';
import { Affinity } from '../affinity/affinity.ts';
import { SharedPinTable } from '../affinity/shared-pin-table.ts';
import { CurrentTable } from '../routing/current-table.ts';
import { LogClock } from '../routing/log-clock.ts';
import { privateCounts, RuntimeRegistry } from '../routing/runtime-registry.ts';
import type { Backend } from '../routing/table.ts';
import { type Outcome, recordOutcome } from '../upstream/outcome.ts';

const SLOTS_COUNT = 1_024;

interface ModelRequest {
  readonly pool: string;
  readonly clientIp: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Returns the backend's response, or null if the connection fails. */
  readonly send: (backend: BackendSpec) => { readonly status: number; readonly setCookie: string } | null;
}

export interface ModelResponse {
  /** The backend that responded, if any. */
  readonly backend: string | null;
  readonly attempts: readonly string[];
  /** The name and value of the cookie that the response sets, or ''. */
  readonly cookie: string;
  /** True if the session keeps a backend that is away, because all backends have had an outage. */
  readonly isLent: boolean;
}

export class ModelProxy {
  readonly #post: (message: ProxyToControl) => void;
  readonly #routing: CurrentTable;
  readonly #pins: SharedPinTable;
  readonly #affinity: Affinity;

  constructor(post: (message: ProxyToControl) => void) {
    this.#post = post;
    const clock = new LogClock(() => performance.now());
    const inputs = { nowMs: () => performance.now(), logNowMs: () => clock.nowMs(), random: Math.random, zone: '' };
    this.#routing = new CurrentTable(new RuntimeRegistry(privateCounts(SLOTS_COUNT)), inputs, clock);
    this.#pins = new SharedPinTable({
      pool: (name) => this.#routing.table().pools.get(name),
      logNowMs: inputs.logNowMs,
      propose: (words, skipped) => post({ type: 'pin-proposals', words, skipped }),
    });
    this.#affinity = new Affinity(inputs, this.#pins);
  }

  receive(message: ControlToProxy): void {
    if (message.type === 'snapshot') Array.from(this.#routing.update(message));
    else if (message.type === 'delta') this.#routing.change(message, message.backends);
    else if (message.type === 'overlay') this.#routing.overlay(message);
    else if (message.type === 'pins') this.#pins.attach(message.memory);
    else if (message.type === 'pending-pins') this.#pins.attachPending(message.view);
    else throw new Error(`the model of the proxy thread does not handle "${message.type}"`);
  }

  /** Retries failed connections until no backend is left. */
  request({ pool: name, clientIp, headers, send }: ModelRequest): ModelResponse {
    const { pools, settings } = this.#routing.table();
    const pool = pools.get(name);
    const tried: Backend[] = [];
    const attempts: string[] = [];
    const pick = { clientIp, path: '/', query: '', header: (field: string) => headers[field], tried };
    const session = { pick, isSecure: false, affinityKey: settings.affinityKey };
    while (pool?.spec.affinity) {
      const home = pool.backend(this.#affinity.sessionIn(pool, pool.spec.affinity, session).backendId ?? '');
      const moment = { nowMs: performance.now(), logNowMs: this.#routing.table().logNowMs() };
      const isLent = home !== null && absenceOf(pool, home, moment)?.outage === 'ending';
      const { backend, setCookie } = this.#affinity.choose(pool, pool.spec.affinity, session);
      if (backend === null) break;
      const { id } = backend;
      attempts.push(id);
      const response = send(backend.spec);
      this.#record(backend, response === null ? 'upstream-connect-failure' : 'connected');
      if (response !== null) {
        this.#record(backend, response.status === 200 ? 'success' : 'server-error');
        if (response.setCookie !== '') this.#affinity.learn(pool, backend, [response.setCookie]);
        return { backend: id, attempts, cookie: /^([^;]+)/.exec(setCookie)?.[1] ?? response.setCookie, isLent };
      }
      tried.push(backend);
    }
    return { backend: null, attempts, cookie: '', isLent: false };
  }

  #record(backend: Backend, outcome: Outcome): void {
    const reportOutlier = ({ pool, id, runtime: { consecutiveErrors } }: Backend): void =>
      this.#post({ type: 'outlier', pool, backend: id, consecutiveErrors });
    recordOutcome(
      { nowMs: () => performance.now(), table: () => this.#routing.table(), reportOutlier },
      backend,
      outcome,
    );
  }
}
