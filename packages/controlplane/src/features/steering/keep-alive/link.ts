/**
 * The control thread's interface to the keep-alive thread. It starts the thread once there is an address, sends it the
 * state, and submits its proposals.
 */
import type { KeyObject } from 'node:crypto';
import { Worker } from 'node:worker_threads';
import { type HostPort, parseHostPort } from '@flotilla/shared';
import { LEASE_DEFAULT_MS } from '@flotilla/shared/schema';
import { logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../../host/cluster-host.ts';
import { KEEP_ALIVE_WARN_AFTER_MS, LEASE_PROPOSAL_RETRY_MS, RENEWALS_MAX, SUSPECT_LEADER_RATIO } from '../limits.ts';
import type { Peer } from './datagrams.ts';
import type { AddressLease, LeaseView, OwnToken, Proposal } from './protocol.ts';
import type { FromThread, ThreadData, ToThread } from './thread.ts';
import { leaseView } from './view.ts';

const THREAD = new URL('thread.ts', import.meta.url);
const YOUNG_GENERATION_MB = 2;

export interface KeepAliveSetup {
  readonly privateKey: KeyObject;
  /** Where the API listens. */
  readonly listen: HostPort;
  readonly isCaughtUp: () => boolean;
}

export interface KeepAliveLinkOptions extends KeepAliveSetup {
  readonly host: ClusterHost;
  readonly onRenewed: (tokens: readonly number[], untilMs: number) => void;
  readonly onLost: (tokens: readonly number[]) => void;
  readonly log: Logger;
}

export class KeepAliveLink {
  readonly #options: KeepAliveLinkOptions;
  /** The store is already open and locked at this time, so every earlier run of this replica has ended. */
  readonly #startedMs = monotonicMs();
  /** When this node last acknowledged a keep-alive, by fencing token. */
  #lastAckedMs = new Map<number, number>();
  /**
   * For each live voter of this node's leases, when it stopped responding. Set to Infinity once a warning has been
   * logged.
   */
  #unresponsiveSinceMs = new Map<string, number>();
  readonly #proposing = { 'lease.terms': 0, 'lease.vote': 0 };
  /** The longest stall of the last day, or null until the thread has reported one. */
  longestStallMs: number | null = null;
  #leases: readonly AddressLease[] = [];
  #leaderTimer: NodeJS.Timeout | undefined;
  #worker: Worker | null = null;
  #renewalSocket: string | null = null;
  #isClosed = false;

  constructor(options: KeepAliveLinkOptions) {
    this.#options = options;
  }

  /** The socket from which the steering agent reads the thread's renewals, or null until the thread is running. */
  get renewalSocket(): string | null {
    return this.#renewalSocket;
  }

  lastAckedMs(token: number): number {
    return this.#lastAckedMs.get(token) ?? 0;
  }

  /** Whether this node has acknowledged a keep-alive since this time for every lease of another node on which it votes. */
  hasAckedAllSince(sinceMs: number): boolean {
    const { replica } = this.#options.host.raft;
    return this.#leases.every(
      ({ holder, token, keepAlive }) =>
        holder === replica || keepAlive?.voters.includes(replica) === false || this.lastAckedMs(token) > sinceMs,
    );
  }

  /** Sends keep-alives for the leases of the last update. */
  repeat(): void {
    this.#worker?.postMessage(null);
  }

  /** Sends keep-alives. Returns the time until the next ones are due. */
  update(own: readonly OwnToken[], unleased: readonly number[]): number {
    const { host, isCaughtUp } = this.#options;
    const { conf, store } = host.status();
    const raftVoters = store === undefined ? conf.voters : null;
    const view = leaseView(host.state, { nodeId: host.nodeId, raftVoters, isCaughtUp: isCaughtUp(), own });
    if (this.#isClosed || (this.#worker === null && view.leases.length + unleased.length === 0))
      return view.renewEveryMs;
    this.#leases = view.leases;
    this.#worker ??= this.#start();
    this.#worker.postMessage({ view, peers: this.#peers(), unleased } satisfies ToThread);
    this.#lastAckedMs = new Map(view.leases.map(({ token }) => [token, this.lastAckedMs(token)]));
    this.#warnOfUnresponsiveVoters(view);
    return view.renewEveryMs;
  }

  /** Must finish before the store is closed: the next run assumes that this one acknowledges nothing more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#leaderTimer);
    await this.#worker?.terminate();
  }

  /**
   * Starts the thread, deliberately without an `error` listener. The voter must not forget what it acknowledged, so a
   * crash must restart the control thread too.
   */
  #start(): Worker {
    const { host, privateKey, listen } = this.#options;
    const { replica, clusterId } = host.raft;
    const workerData: ThreadData = { replica, clusterId, privateKey, listen, startedMs: this.#startedMs };
    const resourceLimits = { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB };
    const worker = new Worker(THREAD, { name: 'keep-alive', workerData, resourceLimits });
    return worker.on('message', (message: FromThread) => this.#receive(message));
  }

  #receive(message: FromThread): void {
    const { onRenewed, onLost, listen, log } = this.#options;
    switch (message.type) {
      case 'started':
        this.#renewalSocket = message.renewalSocket;
        if (message.udpError === null) return;
        return log.warn(
          { reason: message.udpError },
          `cannot open UDP port ${listen.port} for keep-alives; virtual addresses are lost if the log stalls`,
        );
      case 'propose':
        return void this.#propose(message.proposal);
      case 'renewed':
        return onRenewed(message.tokens, message.untilMs);
      case 'acknowledged':
        for (const token of message.tokens) this.#lastAckedMs.set(token, monotonicMs());
        return this.#watchLeader(message.from, message.tokens);
      case 'stall':
        this.longestStallMs = message.longestMs;
        return;
      case 'ack':
        this.#unresponsiveSinceMs.delete(message.from);
        if (message.lost.length > 0) onLost(message.lost);
        return;
    }
  }

  /**
   * A short lease ends before the election timeout, and only a leader can commit the votes. So missing keep-alives of the
   * leader start the election. All voters count from the same keep-alive, and therefore suspect it at the same time.
   */
  #watchLeader(holder: string, [token]: readonly number[]): void {
    const { raft } = this.#options.host;
    const ttlMs = this.#leases.find((lease) => lease.token === token)?.keepAlive?.ttlMs ?? Infinity;
    if (token === undefined || ttlMs >= LEASE_DEFAULT_MS || raft.status().leader !== holder) return;
    const suspect = (): void => {
      const isHolder = this.#leases.some((lease) => lease.holder === holder);
      if (timer === this.#leaderTimer && isHolder && !this.#isClosed) raft.suspect(holder);
    };
    clearTimeout(this.#leaderTimer);
    // If this thread was blocked, newer keep-alives are still queued as messages. Process them first.
    const timer = setTimeout(() => setImmediate(suspect), ttlMs * SUSPECT_LEADER_RATIO);
    this.#leaderTimer = timer;
  }

  async #propose(proposal: Proposal): Promise<void> {
    const { host, log } = this.#options;
    if (this.#isClosed || this.#proposing[proposal.type] >= RENEWALS_MAX) return;
    // A node that applies nothing would repeat an outdated proposal for as long as its disk hangs.
    if (host.status().isDiskHung === true) return;
    this.#proposing[proposal.type]++;
    try {
      await host.proposeOwn(proposal, RENEWALS_MAX * LEASE_PROPOSAL_RETRY_MS);
    } catch (error) {
      logFailure(log, error, `cannot commit ${proposal.type} yet`);
    } finally {
      this.#proposing[proposal.type]--;
    }
  }

  #peers(): Peer[] {
    const { state, nodeId } = this.#options.host;
    return [...state.members.entries()].flatMap(([id, { replica, api: text, callKey: key }]) => {
      const api = parseHostPort(text);
      return id === nodeId || api === null || key === undefined ? [] : [{ replica, api, key }];
    });
  }

  /** A firewall that drops keep-alives would otherwise go unnoticed until the disks stall. */
  #warnOfUnresponsiveVoters({ leases, own }: LeaseView): void {
    const { host, log } = this.#options;
    const tokens = new Set(own.map(({ token }) => token));
    const voters = new Set(leases.flatMap(({ token, keepAlive }) => (tokens.has(token) && keepAlive?.voters) || []));
    const before = this.#unresponsiveSinceMs;
    const nowMs = monotonicMs();
    this.#unresponsiveSinceMs = new Map();
    if (!host.status().quorum) return;
    for (const [id, { replica, alive, api }] of host.state.members.entries()) {
      if (!alive || !voters.has(replica)) continue;
      const sinceMs = before.get(replica) ?? nowMs;
      const isDue = nowMs - sinceMs > KEEP_ALIVE_WARN_AFTER_MS;
      this.#unresponsiveSinceMs.set(replica, isDue ? Infinity : sinceMs);
      if (isDue)
        log.warn(
          `${id} does not answer keep-alives: allow UDP to ${api}, or virtual addresses are lost if the log stalls`,
        );
    }
  }
}

/** Reads the monotonic clock that all threads and processes of the machine share. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}
