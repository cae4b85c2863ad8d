/**
 * Polls `GET /ready` of the other nodes, which needs no token, for their readiness and active revision. The results are
 * observations, not decisions, so they stay out of the log.
 *
 * Each peer is polled once a second. A peer that does not respond counts as not ready.
 */
import { isDeepStrictEqual } from 'node:util';
import { parseHostPort } from '@flotilla/shared';
import { alignedInterval, peerTlsOptions } from '@flotilla/shared/runtime';
import { isPacked } from '../metrics/load.ts';
import { networkErrorText } from './network-error.ts';
import { type NodeTls } from './node-tls.ts';
import { PollConnection } from './poll-connection.ts';
import { PEER_POLL_MS, PEER_POLL_TIMEOUT_MS, REASONS_MAX_COUNT } from '../limits.ts';

export interface PeerView {
  readonly reachable: boolean;
  /** True if the peer is ready or operational. An operational peer is healthy but may have nothing to serve yet. */
  readonly ready: boolean;
  /** True if the peer is in contact with a quorum, so its state is up to date. */
  readonly current: boolean;
  /** True if the peer's disk is full or nearly full. Older versions do not report this. */
  readonly diskFull: boolean;
  readonly activeRevision: number;
  readonly appliedIndex: number;
  readonly connections: number;
  readonly drained: boolean;
  readonly reasons: readonly string[];
  /** The peer's latest traffic sample, or null if it sent none. */
  readonly load: RecentLoad | null;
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
  diskFull: false,
  activeRevision: 0,
  appliedIndex: 0,
  connections: 0,
  drained: false,
  reasons: ['does not respond'],
  load: null,
  atMs: 0,
};

export class Peers {
  readonly #others: PeerAddressBook;
  readonly #views = new Map<string, PeerView>();
  readonly #tls: () => NodeTls | null;
  readonly #connections = new Map<string, PeerConnection>();
  readonly #stopTimer: () => void;
  #closed = false;
  /** The request in flight to each peer. Concurrent callers share its response. */
  readonly #inFlight = new Map<string, Promise<PeerView>>();

  /** `tls` returns null for plain HTTP. It is called for each request, because certificates can be renewed. */
  constructor(others: PeerAddressBook, tls: () => NodeTls | null) {
    this.#tls = tls;
    this.#others = others;
    this.#stopTimer = alignedInterval(PEER_POLL_MS, () => void this.refresh());
  }

  /** Returns the result of the latest poll of a peer. */
  view(id: string): PeerView {
    return this.#views.get(id) ?? UNREACHABLE;
  }

  /** True if at least one peer can take traffic and has the latest configuration. */
  get anyPeerServes(): boolean {
    return [...this.#views.values()].some(({ ready, current }) => ready && current);
  }

  async refresh(): Promise<void> {
    if (this.#closed) return;
    const others = this.#others();
    for (const id of this.#views.keys()) {
      if (others.some((other) => other.id === id)) continue;
      this.#views.delete(id);
      this.#disconnect(id);
    }
    await Promise.all(others.map((other) => this.#poll(other)));
  }

  /**
   * Polls all peers now. Waits for any request in flight and then sends a new one, so that no result predates the call.
   */
  async pollAll(): Promise<readonly (readonly [id: string, view: PeerView])[]> {
    if (this.#closed) return [];
    const pollAgain = async (other: { readonly id: string; readonly api: string }) => {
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
    const tls = this.#tls();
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
      tls: tls && peerTlsOptions(tls.ca, id),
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
    diskFull: body.diskFull === true,
    activeRevision: parseCount(body.activeRevision),
    appliedIndex: parseCount(body.appliedIndex),
    connections: parseCount(body.connections),
    drained: body.drained === true,
    reasons: Array.isArray(body.reasons) ? body.reasons.slice(0, REASONS_MAX_COUNT).map(String) : [],
    load: parseLoad(body.load),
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
