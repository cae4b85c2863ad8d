/**
 * The protocol with which a few nodes share rate limits. It has no clock, timers or I/O, and needs
 * neither a leader nor the log.
 *
 * In each round, a node reports its usage to all linked peers and waits for their replies. A report is never repeated:
 * a peer that fails to reply is unlinked, and gets a copy of the table when it is back. Nodes that are linked with
 * exactly the same nodes form a group and pool their fixed shares. Groups cannot overlap, even in a partial partition.
 * Links to nodes without a share are ignored in that comparison, so that these come and go without splitting a group.
 */
import type { BucketAmount } from '@flotilla/shared';
import type { LimitHolders } from '../../state/limit-holders.ts';
import { decodeBuckets, decodeNumbers, encodeBuckets, encodeNumbers, type Reply, type Report } from './messages.ts';
import { type Call, type ExchangeOptions, IDLE_ROUND_MS, KEYS_PER_REPORT_COUNT, type Protocol } from './protocol.ts';
import { Vacancies } from './vacancies.ts';
import { Weights } from './weights.ts';

/** Urgent rounds are this far apart for each peer, which bounds the calls per second for any cluster size. */
const URGENT_ROUND_PER_PEER_MS = 10;

class Peer {
  /** The session in the peer's last reply, or '' if it is not linked. */
  session = '';
  /** The next cell of the table to copy to the peer, or null if it has them all. */
  copyFrom: number | null = 0;
  /** True once the peer has confirmed the whole copy. */
  isCurrent = false;
  view = '';
  call: 'probe' | 'round' | null = null;
  probeAtMs = 0;
  /** True once the peer's table has been copied to this node. */
  wasCopied = false;

  link(session: string): void {
    this.session = session;
    this.copyFrom = 0;
    this.isCurrent = false;
  }
}

interface Round {
  readonly usage: readonly BucketAmount[];
  /** The sum of the peers' pending requests for each key in `usage`. */
  readonly reserved: number[];
}

export class Exchange implements Protocol {
  readonly #options: ExchangeOptions;
  readonly #weights: Weights;
  readonly #peers = new Map<string, Peer>();
  readonly #vacancies = new Vacancies();
  #members: readonly string[];
  #round: Round | null = null;
  #roundStartMs = -Infinity;

  constructor(options: ExchangeOptions) {
    this.#options = options;
    this.#members = [options.self];
    this.#weights = new Weights(options.self);
  }

  setMembers(nodes: LimitHolders, nowMs: number): void {
    const { members } = nodes;
    const { self, quotas } = this.#options;
    this.#members = members;
    this.#vacancies.setHolders(nodes, nowMs);
    for (const id of this.#peers.keys()) {
      if (members.includes(id)) continue;
      this.#peers.delete(id);
      this.#weights.forget(id);
    }
    for (const id of members) if (id !== self && !this.#peers.has(id)) this.#peers.set(id, new Peer());
    quotas.shares.setMembers(members.length, nowMs);
  }

  /** The nodes that pool their shares, including this one. */
  get group(): readonly string[] {
    const view = this.#view();
    // A node without a share compares all links, or two of them could each use the whole limit unknown to the other.
    const counts = (id: string) => !this.#vacancies.has(id) || this.#vacancies.has(this.#options.self);
    const links = (text: string) => text.split(' ').filter(counts).join(' ');
    const agrees = (other = view) => other === view || links(other) === links(view);
    return this.#members.filter((id) => agrees(this.#peers.get(id)?.view));
  }

  get missing(): readonly string[] {
    return this.#outside(this.group).filter((id) => !this.#vacancies.has(id));
  }

  #outside(group: readonly string[]): string[] {
    return this.#members.filter((id) => !group.includes(id));
  }

  tick(nowMs: number): Call[] {
    this.#renew(nowMs);
    this.#finishRound(nowMs);
    const calls = this.#round === null && nowMs >= this.#nextRoundMs() ? this.#startRound(nowMs) : [];
    this.#finishRound(nowMs);
    for (const [to, peer] of this.#peers) {
      if (peer.session !== '' || peer.call !== null || nowMs < peer.probeAtMs) continue;
      peer.call = 'probe';
      peer.probeAtMs = nowMs + IDLE_ROUND_MS;
      calls.push({ to, report: this.#emptyReport() });
    }
    return calls;
  }

  nextTickMs(nowMs: number): number {
    return this.#round === null ? this.#nextRoundMs() : nowMs + IDLE_ROUND_MS;
  }

  receive(report: Report, nowMs: number): Reply {
    const { session, quotas } = this.#options;
    const { shares, rates } = quotas;
    const { from } = report;
    this.#renew(nowMs);
    const peer = this.#peers.get(from);
    const usage = decodeBuckets(report.usage);
    // A peer outside the group pays from its own share. Its requests still count once, in case it is about to join.
    const cost = this.group.includes(from) ? shares.cost(nowMs) : 1;
    for (const bucket of decodeBuckets(report.copy)) rates.merge(bucket, nowMs);
    const pending = usage.map((used) => rates.charge(used, cost, nowMs));
    if (peer !== undefined) {
      this.#weights.count(from, requestsIn(usage));
      this.#weights.onAnnounced(from, report.weight);
      if (report.copiedTo === session) this.#onCopied(peer, report.hasHistory);
      if (peer.isCurrent && peer.view !== report.view) shares.urge();
    }
    this.#renew(nowMs);
    return { session, view: this.#view(), weight: this.#weights.own, pending: encodeNumbers(pending), claims: '' };
  }

  settle(to: string, reply: Reply | null): void {
    const peer = this.#peers.get(to);
    if (peer === undefined || peer.call === null) return;
    const reserved = peer.call === 'round' ? (this.#round?.reserved ?? []) : [];
    const viewBefore = this.#view();
    peer.call = null;
    if (reply === null || reply.session !== peer.session) peer.link(reply?.session ?? '');
    else peer.isCurrent = peer.copyFrom === null;
    peer.view = peer.isCurrent ? (reply?.view ?? '') : '';
    if (reply !== null) {
      this.#weights.onAnnounced(to, reply.weight);
      const pending = decodeNumbers(reply.pending);
      for (const [at, count] of reserved.entries()) reserved[at] = count + Math.abs(pending[at] ?? 0);
    }
    const isCopying = reply !== null && !peer.isCurrent;
    if (isCopying || this.#view() !== viewBefore) this.#options.quotas.shares.urge();
  }

  #onCopied(peer: Peer, hasHistory: boolean): void {
    peer.wasCopied = true;
    // If a majority has started without history, the cluster is new or was restarted as a whole.
    const count = 1 + [...this.#peers.values()].filter(({ wasCopied }) => wasCopied).length;
    if (hasHistory || 2 * count > this.#members.length) this.#options.quotas.shares.setHasHistory();
  }

  #renew(nowMs: number): void {
    const { shares } = this.#options.quotas;
    // After a stall, all that is known about the peers is stale, and they have missed usage.
    if (nowMs >= shares.leaseEndMs) {
      for (const peer of this.#peers.values()) {
        peer.link('');
        peer.view = '';
      }
    }
    const { group } = this;
    shares.setVacantCount(this.#vacancies.update(this.#outside(group), nowMs));
    shares.renew(group.length, this.#weights.update(group, nowMs), nowMs);
  }

  #nextRoundMs(): number {
    const urgentMs = Math.min(IDLE_ROUND_MS, URGENT_ROUND_PER_PEER_MS * Math.max(1, this.#peers.size));
    return this.#roundStartMs + (this.#options.quotas.shares.isUrgent ? urgentMs : IDLE_ROUND_MS);
  }

  #startRound(nowMs: number): Call[] {
    const { shares, rates } = this.#options.quotas;
    shares.clearUrgent();
    const usage = rates.usage(KEYS_PER_REPORT_COUNT);
    if (usage.length >= KEYS_PER_REPORT_COUNT) shares.urge();
    this.#round = { usage, reserved: usage.map(() => 0) };
    this.#roundStartMs = nowMs;
    const common = { ...this.#emptyReport(), usage: encodeBuckets(usage) };
    const calls: Call[] = [];
    for (const [to, peer] of this.#peers) {
      if (peer.session === '') continue;
      const part = peer.copyFrom === null ? null : rates.copy(peer.copyFrom, KEYS_PER_REPORT_COUNT, nowMs);
      peer.copyFrom = part?.next ?? null;
      peer.call = 'round';
      const copiedTo = peer.copyFrom === null ? peer.session : '';
      calls.push({ to, report: { ...common, copy: encodeBuckets(part?.buckets ?? []), copiedTo } });
    }
    return calls;
  }

  #finishRound(nowMs: number): void {
    const { self, quotas } = this.#options;
    if (this.#round === null || this.#peers.values().some(({ call }) => call === 'round')) return;
    const { usage, reserved } = this.#round;
    this.#round = null;
    for (const [at, used] of usage.entries()) quotas.rates.confirm(used, reserved[at] as number, nowMs);
    this.#weights.count(self, requestsIn(usage));
  }

  #emptyReport(): Report {
    const { self: from, quotas } = this.#options;
    const { hasHistory } = quotas.shares;
    const weight = this.#weights.own;
    return { from, view: this.#view(), usage: '', copy: '', copiedTo: '', hasHistory, weight, claims: '', turn: 0 };
  }

  #view(): string {
    return this.#members.filter((id) => this.#peers.get(id)?.isCurrent ?? true).join(' ');
  }
}

const requestsIn = (usage: readonly BucketAmount[]): number => usage.reduce((total, { amount }) => total + amount, 0);
