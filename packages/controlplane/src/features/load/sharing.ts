/** Runs the exchange of load with real links, timers and proxy threads. */
import { allocateLoad, LoadTable, sharedClockMs } from '@flotilla/shared';
import type { NodeServices } from '../../node/feature.ts';
import type { PeerChannel } from '../../rpc/peer-links.ts';
import type { LoadMessage } from './backend-keys.ts';
import { LoadExchange } from './exchange.ts';

const nowMs = (): number => sharedClockMs(performance.now());

export class LoadSharing {
  readonly exchange: LoadExchange;
  readonly channel: PeerChannel<LoadMessage>;
  readonly #table: LoadTable;
  #timer: NodeJS.Timeout | undefined;
  #isWaiting = false;
  #isClosed = false;

  constructor({ publisher, peerLinks, links, settings }: NodeServices) {
    const memory = allocateLoad();
    this.#table = new LoadTable(memory);
    publisher.retain({ type: 'load', memory });
    this.channel = peerLinks.channel<LoadMessage>('load', {
      onOpen: (peer) => this.exchange.addPeer(peer),
      onMessage: (peer, message) => this.exchange.receive(peer, message, nowMs()),
      onClose: (peer) => this.exchange.removePeer(peer),
    });
    this.exchange = new LoadExchange(settings.nodeId, this.#table, new Int32Array(links.memory.inFlight), this.channel);
    this.#run();
  }

  /** The requests of other nodes that the proxy threads currently take into account. */
  get remoteCount(): number {
    return this.#table.current(nowMs) === null ? 0 : this.exchange.remoteCount;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.channel.close();
    this.#table.watches.fill(0);
    this.#table.setLeaseEnd(0);
    this.#table.signal();
  }

  #run(): void {
    if (this.#isClosed) return;
    if (nowMs() >= this.exchange.dueMs) this.exchange.tick(nowMs());
    if (!this.#isWaiting && !this.#table.isSignalled) void this.#runAtSignal();
    clearTimeout(this.#timer);
    const waitMs = Math.max(1, Math.ceil(this.exchange.dueMs - nowMs()));
    if (waitMs < Infinity) this.#timer = setTimeout(() => this.#run(), waitMs);
  }

  async #runAtSignal(): Promise<void> {
    this.#isWaiting = true;
    await this.#table.whenSignalled();
    this.#isWaiting = false;
    this.#run();
  }
}
