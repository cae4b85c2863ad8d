/**
 * Polls `GET /ready` of the other nodes, which needs no token, for their readiness and active revision. The results are
 * observations, not decisions, so they stay out of the log.
 *
 * A peer is polled once a second, and counts as not ready if it does not respond. In a large cluster, only the leader
 * polls all the time. The other nodes poll a peer while they use the result, and then discard it.
 */
import type { ConnectionOptions } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { parseHostPort } from '@flotilla/shared';
import { alignedInterval, peerTlsOptions } from '@flotilla/shared/runtime';
import { isPacked } from '../metrics/load.ts';
import { networkErrorText } from './network-error.ts';
import type { TlsFor } from './node-tls.ts';
import { PollConnection } from './poll-connection.ts';
import { PEER_POLL_MS, PEER_POLL_TIMEOUT_MS, REASONS_MAX_COUNT } from '../limits.ts';

/** Polls on demand continue for this many rounds after the last use, so that an open dashboard never waits for one. */
const DEMAND_ROUNDS_COUNT = 3;

export interface PeerView {
  readonly reachable: boolean;
  /** True if the peer is ready or operational. An operational peer is healthy but may have nothing to serve yet. */
  readonly ready: boolean;
  /** True if the peer works (see node/work-monitor.ts), so its state is up to date. */
  readonly current: boolean;
  /** True if the peer's disk hangs. */
  readonly stalled: boolean;
  /** True if the peer's disk is full or nearly full. */
  readonly diskFull: boolean;
  readonly appliedIndex: number;
  readonly connections: number;
  readonly drained: boolean;
  readonly reasons: readonly string[];
  /** The peer's latest traffic sample, or null if it sent none. */
  readonly load: RecentLoad | null;
  /** A digest of the peer's own problems, '' if it has none, or null if it is starting. */
  readonly problems: string | null;
  /** When the response arrived, as a value of `performance.now()`. */
  readonly atMs: number;
}

/** A node's latest traffic sample (see metrics/load.ts). Its peers keep the samples even after the node is gone. */
export interface RecentLoad {
  /** The number of the sampling interval since the Unix epoch. */
  readonly step: number;
  readonly total: readonly number[];
}

export interface PeerAddressBook {
  /** Other members with an API address. */
  (): readonly { readonly id: string; readonly api: string }[];
}

interface PeerConnection {
  readonly api: string;
  readonly ca: readonly string[];
  readonly connection: PollConnection;
}

const UNREACHABLE: PeerView = {
  reachable: false,
  ready: false,
  current: false,
  stalled: false,
  diskFull: false,
  appliedIndex: 0,
  connections: 0,
  drained: false,
  reasons: ['does not respond'],
  load: null,
  problems: null,
  atMs: 0,
};

const NOT_POLLED: PeerView = { ...UNREACHABLE, reasons: ['has not been polled yet'] };

export class Peers {
  readonly #others: PeerAddressBook;
  readonly #views = new Map<string, PeerView>();
  readonly #tls: TlsFor;
  readonly #tlsOverrides: ConnectionOptions;
  readonly #connections = new Map<string, PeerConnection>();
  readonly #pollsAll: () => boolean;
  /** The remaining rounds of each peer that is polled on demand. */
  readonly #demand = new Map<string, number>();
  readonly #stopTimer: () => void;
  #closed = false;
  /** The request in flight to each peer. Concurrent callers share its response. */
  readonly #inFlight = new Map<string, Promise<PeerView>>();

  /** `tls` returns null for plain HTTP. It is called for each request, because certificates can be renewed. */
  constructor(
    others: PeerAddressBook,
    tls: TlsFor,
    pollsAll = (): boolean => true,
    tlsOverrides: ConnectionOptions = {},
  ) {
    this.#tlsOverrides = tlsOverrides;
    this.#pollsAll = pollsAll;
    this.#tls = tls;
    this.#others = others;
    this.#stopTimer = alignedInterval(PEER_POLL_MS, () => this.#round());
  }

  /** Returns the result of the latest poll of a peer, or null if there is no recent one. Causes no polls. */
  latest(id: string): PeerView | null {
    return this.#views.get(id) ?? null;
  }

  /** Like `latest`, but has the peer polled in the next rounds. */
  watch(id: string): PeerView | null {
    this.#demand.set(id, DEMAND_ROUNDS_COUNT);
    return this.latest(id);
  }

  /** Like `watch`, but a peer counts as unreachable until it has been polled. */
  view(id: string): PeerView {
    return this.watch(id) ?? NOT_POLLED;
  }

  /** Watches all peers, and waits until those that `isAwaited` selects have a result. */
  async watchAll(isAwaited: (id: string) => boolean): Promise<void> {
    const missing = this.#others().filter(({ id }) => this.watch(id) === null && isAwaited(id));
    await Promise.all(missing.map((other) => this.#poll(other)));
  }

  /** True if at least one peer can take traffic and has the latest configuration. Watches all peers. */
  get anyPeerServes(): boolean {
    return this.#others()
      .map(({ id }) => this.view(id))
      .some(({ ready, current }) => ready && current);
  }

  /** Polls the watched peers, or those of them in `only`, and discards the results of unwatched peers. */
  async refresh(only?: readonly string[]): Promise<void> {
    if (this.#closed) return;
    const pollsAll = this.#pollsAll();
    const others = this.#others().filter(({ id }) => pollsAll || this.#demand.has(id));
    const watched = new Set(others.map(({ id }) => id));
    for (const id of this.#views.keys()) {
      if (watched.has(id)) continue;
      this.#views.delete(id);
      this.#disconnect(id);
    }
    await Promise.all(others.filter(({ id }) => only?.includes(id) ?? true).map((other) => this.#poll(other)));
  }

  /**
   * Polls all peers now. Waits for any request in flight and then sends a new one, so that no result predates the call.
   */
  async pollAll(): Promise<readonly (readonly [id: string, view: PeerView])[]> {
    if (this.#closed) return [];
    const pollAgain = async (other: { readonly id: string; readonly api: string }) => {
      this.watch(other.id);
      await this.#inFlight.get(other.id);
      return [other.id, await this.#poll(other)] as const;
    };
    return Promise.all(this.#others().map(pollAgain));
  }

  close(): void {
    this.#closed = true;
    this.#stopTimer();
    for (const id of this.#connections.keys()) this.#disconnect(id);
  }

  #round(): void {
    for (const [id, rounds] of this.#demand) {
      if (rounds === 0) this.#demand.delete(id);
      else this.#demand.set(id, rounds - 1);
    }
    void this.refresh();
  }

  #poll(other: { readonly id: string; readonly api: string }): Promise<PeerView> {
    const pending = this.#inFlight.get(other.id);
    if (pending !== undefined) return pending;
    const result = this.#fetch(other).then((view) => {
      this.#inFlight.delete(other.id);
      this.#views.set(other.id, view);
      return view;
    });
    this.#inFlight.set(other.id, result);
    return result;
  }

  async #fetch({ id, api }: { readonly id: string; readonly api: string }): Promise<PeerView> {
    if (this.#closed) return UNREACHABLE;
    const connection = this.#connectionTo(id, api);
    // One invalid address in the log must not crash the control threads of all nodes.
    if (connection === null) return { ...UNREACHABLE, reasons: [`its API address "${api}" is invalid`] };
    try {
      return parseView(await connection.get());
    } catch (error) {
      if (error instanceof SyntaxError || error instanceof TypeError) return UNREACHABLE;
      return { ...UNREACHABLE, reasons: [`does not respond: ${networkErrorText(error)}`] };
    }
  }

  /** Replaces the connection if the address or the trusted authorities have changed. Null if the address is invalid. */
  #connectionTo(id: string, api: string): PollConnection | null {
    const tls = this.#tls(id);
    const ca = tls?.ca ?? [];
    const known = this.#connections.get(id);
    if (known?.api === api && isDeepStrictEqual(known.ca, ca)) return known.connection;
    this.#disconnect(id);
    const address = parseHostPort(api);
    if (address === null || !URL.canParse(`http://${api}/`)) return null;
    const connection = new PollConnection({
      address,
      authority: api,
      path: '/ready?load=true',
      tls: tls && { ...peerTlsOptions(tls.ca, id), ...this.#tlsOverrides },
      timeoutMs: PEER_POLL_TIMEOUT_MS,
    });
    this.#connections.set(id, { api, ca, connection });
    return connection;
  }

  #disconnect(id: string): void {
    this.#connections.get(id)?.connection.close();
    this.#connections.delete(id);
  }
}

function parseView(text: string): PeerView {
  const body = JSON.parse(text) as Partial<Record<keyof PeerView | 'operational' | 'stale', unknown>>;
  return {
    reachable: true,
    ready: body.ready === true || body.operational === true,
    current: body.stale === false,
    stalled: body.stalled === true,
    diskFull: body.diskFull === true,
    appliedIndex: parseCount(body.appliedIndex),
    connections: parseCount(body.connections),
    drained: body.drained === true,
    reasons: Array.isArray(body.reasons) ? body.reasons.slice(0, REASONS_MAX_COUNT).map(String) : [],
    load: parseLoad(body.load),
    problems: typeof body.problems === 'string' ? body.problems : null,
    atMs: performance.now(),
  };
}

function parseLoad(value: unknown): RecentLoad | null {
  const { step, total } = (value ?? {}) as Partial<Record<keyof RecentLoad, unknown>>;
  return Number.isSafeInteger(step) && isPacked(total) ? { step: step as number, total } : null;
}

/**
 * Sanitizes a count. An unrelated server may respond at the peer's address, and connection counts are written to the
 * log.
 */
function parseCount(value: unknown): number {
  return Number.isSafeInteger(value) ? Math.max(0, value as number) : 0;
}
