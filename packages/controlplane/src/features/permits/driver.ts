/** Runs a participant with real time and links to the peers. It exists only while there are limits to share. */
import { randomBytes } from 'node:crypto';
import { type Quotas, RELEASE, sharedClockMs } from '@flotilla/shared';
import type { NodeServices } from '../../node/feature.ts';
import type { PeerChannel } from '../../rpc/peer-links.ts';
import { Participant } from './participant.ts';
import type { Membership, Message, PoolLimit } from './protocol.ts';

const SIGNALS = [RELEASE.report, RELEASE.reserve];
const SESSION_BYTES = 9;

export class Driver {
  readonly participant: Participant;
  readonly #table: Quotas['connections'];
  readonly #channel: PeerChannel<Message>;
  readonly #awaited = new Set<number>();
  #peers: readonly string[] = [];
  #timer: NodeJS.Timeout | undefined;
  #timerAtMs = Infinity;
  #isClosed = false;

  constructor({ settings, links, peerLinks }: NodeServices, table: Quotas['connections']) {
    this.#table = table;
    const participant = (this.participant = new Participant({
      self: settings.nodeId,
      session: randomBytes(SESSION_BYTES).toString('base64url'),
      table,
      inFlight: new Int32Array(links.memory.inFlight),
      send: (to, message) => void this.#channel.send(to, message),
    }));
    this.#channel = peerLinks.channel<Message>('permits', {
      onOpen: (peer) => this.#run((nowMs) => participant.onOpen(peer, nowMs)),
      onClose: (peer) => this.#run((nowMs) => participant.onClose(peer, nowMs)),
      onMessage: (peer, message) => this.#run((nowMs) => participant.receive(peer, message, nowMs)),
    });
  }

  configure(pools: Iterable<PoolLimit>, membership: Membership, peers: readonly string[]): void {
    this.#run((nowMs) => this.participant.configure(pools, membership, nowMs));
    this.#channel.connect((this.#peers = peers));
  }

  /** Takes the shortest delay, because links that are rarely used keep samples from busy moments such as the start. */
  measureTrip(): void {
    const delaysMs = this.#peers.map((peer) => this.#channel.delayMs(peer)).filter((delayMs) => delayMs > 0);
    if (delaysMs.length > 0) this.participant.tripMs = 2 * Math.min(...delaysMs);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#channel.close();
    // Ends the waits for the signals.
    for (const kind of SIGNALS) this.#table.signal(kind);
  }

  #run(event: (nowMs: number) => unknown): void {
    if (this.#isClosed) return;
    const nowMs = sharedClockMs(performance.now());
    event(nowMs);
    let nextMs = this.participant.tick(nowMs);
    for (const kind of SIGNALS) {
      if (this.#awaited.has(kind) || this.#table.isSignaled(kind)) continue;
      this.#awaited.add(kind);
      void this.#table.whenSignaled(kind).then(() => this.#run(() => this.#awaited.delete(kind)));
    }
    // A signal that has arrived since the tick is not awaited.
    nextMs = Math.min(nextMs, this.participant.nextStepMs());
    if (nextMs >= this.#timerAtMs) return;
    clearTimeout(this.#timer);
    this.#timerAtMs = nextMs;
    const delayMs = Math.max(0, Math.ceil(nextMs - nowMs));
    this.#timer = setTimeout(() => this.#run(() => (this.#timerAtMs = Infinity)), delayMs).unref();
  }
}
