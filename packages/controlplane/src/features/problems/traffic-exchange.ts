/**
 * Brings the traffic of all nodes into one account for each site. The leader keeps the accounts and names their sites,
 * and each node sends it the tallies for those and for its own failures. A node without a link to a leader keeps accounts
 * of its own traffic.
 */
import type { Problem } from '@flotilla/shared';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { PeerChannel } from '../../rpc/peer-links.ts';
import { alertsOf } from './app-alerts.ts';
import { NodeTraffic, type Tallies } from './node-traffic.ts';
import type { RouteIndex } from './route-index.ts';
import { SiteAccounts } from './site-accounts.ts';
import { SLICE_MS } from './tally.ts';

/** The proxy threads report their counts at each full `SLICE_MS` of the wall clock. The tallies are taken just after that. */
const TALLY_DELAY_MS = 500;
/** By then, the tallies of the other nodes have arrived. One that is late counts for the next slice. */
const CLOSE_DELAY_MS = 1_500;
/** A node keeps its own accounts for this long after the leader has taken over, until it has the leader's problems. */
const HANDOVER_MS = 3_000;

type Message = { readonly tallies: Tallies } | { readonly watched: SiteAccounts['sites'] };

export class TrafficExchange {
  readonly traffic: NodeTraffic;
  readonly accounts: SiteAccounts;
  readonly #host: ClusterHost;
  readonly #publisher: NodeServices['publisher'];
  readonly #recorded: () => readonly Problem[];
  readonly #channel: PeerChannel<Message>;
  readonly #linked = new Set<string>();
  #leader: string | null | undefined;
  #wasAwaiting = false;
  /** When this node last kept the accounts itself, or null if it has cleared them since. */
  #keptMs: number | null = null;
  #talliedSlice = 0;
  #closedSlice = 0;
  #announced = '';

  constructor({ peerLinks, publisher, features }: NodeServices, host: ClusterHost, routes: () => RouteIndex) {
    this.#host = host;
    this.#publisher = publisher;
    this.#recorded = () => features().flatMap((feature) => feature.recordedProblems?.(host.state) ?? []);
    this.traffic = new NodeTraffic(host.nodeId, routes);
    this.accounts = new SiteAccounts(routes, (site) => alertsOf(host.state, site));
    this.#channel = peerLinks.channel<Message>('site-accounts', {
      onOpen: (peer) => {
        this.#linked.add(peer);
        if (this.#leader === host.nodeId) this.#channel.send(peer, { watched: this.accounts.sites });
      },
      onMessage: (_peer, message) => {
        if ('tallies' in message) this.#add(message.tallies);
        else this.traffic.watched = new Map(message.watched);
      },
      onClose: (peer) => this.#linked.delete(peer),
    });
  }

  /** Must be called several times a second. Returns true if the findings may have changed. */
  tick(nowMs: number): boolean {
    let hasChanged = this.#followLeader(nowMs);
    const leader = this.#leader ?? '';
    const isReporting = this.#linked.has(leader);
    if (!isReporting) this.#keptMs = nowMs;
    else if (this.#keptMs !== null && nowMs - this.#keptMs > HANDOVER_MS) {
      this.#keptMs = null;
      this.accounts.clear();
      hasChanged = true;
    }
    const [tallied, closed] = [sliceAt(nowMs - TALLY_DELAY_MS), sliceAt(nowMs - CLOSE_DELAY_MS)];
    if (tallied !== this.#talliedSlice) {
      this.#talliedSlice = tallied;
      this.#tellThreads();
      const tallies = this.traffic.take();
      if (!isReporting) this.#add(tallies);
      else if (tallies.length > 0) this.#channel.send(leader, { tallies });
    }
    if (closed === this.#closedSlice || isReporting) return hasChanged;
    this.#closedSlice = closed;
    hasChanged ||= this.accounts.sites.length > 0;
    this.accounts.closeSlice(closed * SLICE_MS);
    this.#announce();
    return hasChanged;
  }

  close(): void {
    this.#channel.close();
  }

  /** Returns true if another node keeps the accounts now. */
  #followLeader(nowMs: number): boolean {
    const { state, nodeId } = this.#host;
    const { leader: replica, quorum } = this.#host.status();
    const leader = replica === null || !quorum ? null : nameOf(replica);
    const peers = leader === nodeId ? [...state.members.keys()] : [leader ?? nodeId];
    this.#channel.connect(peers.filter((id) => state.members.has(id)));
    if (leader === this.#leader) return false;
    this.#leader = leader;
    this.#announced = '';
    // Without the tallies of the other nodes, a node that has no clients would never see the recovery.
    if (leader === null || leader === nodeId) this.accounts.resume(this.#recorded(), sliceAt(nowMs) * SLICE_MS);
    return true;
  }

  /** It is repeated, because a thread may have restarted, and because the threads then look at their open streams. */
  #tellThreads(): void {
    const awaited = this.traffic.awaited();
    if (this.#wasAwaiting || awaited.length > 0) this.#publisher.awaitKinds(awaited);
    this.#wasAwaiting = awaited.length > 0;
  }

  #add(tallies: Tallies): void {
    if (!this.#linked.has(this.#leader ?? '')) this.accounts.add(tallies);
  }

  #announce(): void {
    const watched = this.accounts.sites;
    const text = JSON.stringify(watched);
    this.traffic.watched = new Map(watched);
    if (text === this.#announced) return;
    this.#announced = text;
    for (const peer of this.#linked) this.#channel.send(peer, { watched });
  }
}

const sliceAt = (timeMs: number): number => Math.floor(timeMs / SLICE_MS);
