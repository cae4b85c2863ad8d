/** Sends pings and closes idle connections, except while a stall on either side explains the lack of data. */
import { BlockedTime } from '../core/blocked-time.ts';
import type { Message } from '../core/messages.ts';
import type { ReplicaId } from '../core/types.ts';
import type { Clock, TimerHandle } from '../driver/ports.ts';
import type { Connection } from './connection.ts';
import { FrameType } from './framing.ts';
import type { Channel, Hello } from './handshake.ts';
import {
  IDLE_TIMEOUT_MS,
  PING_EVERY_MS,
  SNAPSHOT_IDLE_TIMEOUT_MS,
  STANDBY_SEARCH_AFTER_MS,
  STANDBY_SEARCH_EVERY_MS,
  WATCH_EVERY_MS,
} from './limits.ts';
import type { Peer } from './peer.ts';

const IDLE_TIMEOUTS_MS: Readonly<Record<Channel, number>> = {
  control: IDLE_TIMEOUT_MS,
  bulk: IDLE_TIMEOUT_MS,
  formation: IDLE_TIMEOUT_MS,
  snapshot: SNAPSHOT_IDLE_TIMEOUT_MS,
  heartbeat: Infinity,
};

export interface Accepted {
  readonly connection: Connection;
  readonly hello: Hello;
  /** Time of the last pong. Null if the connection is not a message lane. */
  pongedMs: number | null;
}

/** A peer that is busy. Its connections do not time out meanwhile. */
interface BusyPeer {
  readonly session: string;
  readonly announcedUntilMs: number;
  /** Outlasts the announcement, so that the peer can respond on its other connections. */
  readonly graceUntilMs: number;
}

export class ConnectionWatch {
  /** The driver's account. A blocked thread sends no pings, so it cannot expect pongs for that time. */
  blocked: BlockedTime | undefined;
  readonly #clock: Clock;
  readonly #peers: ReadonlyMap<ReplicaId, Peer>;
  readonly #accepted: ReadonlySet<Accepted>;
  readonly #busy = new Map<ReplicaId, BusyPeer>();
  /** Used while there is no driver, such as during formation. */
  readonly #ownBlocked = new BlockedTime();
  #searchAtMs = 0;
  #searchCount = 0;
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(clock: Clock, peers: ReadonlyMap<ReplicaId, Peer>, accepted: ReadonlySet<Accepted>) {
    this.#clock = clock;
    this.#peers = peers;
    this.#accepted = accepted;
  }

  start(): void {
    const clock = this.#clock;
    // At multiples of the interval, the check shares its wake-up with the other periodic tasks of the thread.
    const dueMs = (Math.round(clock.nowMs() / WATCH_EVERY_MS) + 1) * WATCH_EVERY_MS;
    this.#timer = clock.setTimer(dueMs, () => {
      // After a local stall, read the pending data before checking for timeouts.
      clock.immediate(() => {
        if (this.#isStopped) return;
        const nowMs = clock.nowMs();
        if (!this.blocked && nowMs - dueMs > PING_EVERY_MS) this.#ownBlocked.record(nowMs, nowMs - dueMs);
        this.#check(nowMs);
        this.start();
      });
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  postponeSearch(): void {
    this.#searchAtMs = this.#clock.nowMs() + STANDBY_SEARCH_AFTER_MS;
  }

  /** Returns the message to deliver. A heartbeat must not cancel an announcement from the control lane. */
  record({ from, session, channel }: Hello, message: Message): Message {
    if (message.type !== 'busy') {
      this.postponeSearch();
      return message;
    }
    const nowMs = this.#clock.nowMs();
    const known = this.#busy.get(from);
    const remainingMs = known?.session === session ? Math.max(0, known.announcedUntilMs - nowMs) : 0;
    const forMs = channel === 'heartbeat' ? remainingMs : message.forMs;
    if (channel === 'heartbeat' && message.forMs === 0) return { ...message, forMs };
    const graceUntilMs = nowMs + Math.max(forMs, IDLE_TIMEOUT_MS);
    this.#busy.set(from, { session, announcedUntilMs: nowMs + forMs, graceUntilMs });
    return { ...message, forMs };
  }

  #check(nowMs: number): void {
    for (const [peer, { graceUntilMs }] of this.#busy) if (graceUntilMs <= nowMs) this.#busy.delete(peer);
    const blocked = this.blocked ?? this.#ownBlocked;
    const idleMs = ({ lastReceivedMs }: Connection): number => blocked.waitedMs(lastReceivedMs, nowMs);
    for (const [replica, peer] of this.#peers) peer.watch(nowMs, this.#busy.has(replica) ? () => 0 : idleMs);
    if (nowMs >= this.#searchAtMs) {
      // If this node has moved while all voters changed, the leader is a standby peer that cannot find it.
      const standby = [...this.#peers.values()].filter((peer) => peer.isStandby);
      standby[this.#searchCount++ % standby.length]?.need();
      this.#searchAtMs = nowMs + STANDBY_SEARCH_EVERY_MS;
    }
    for (const accepted of [...this.#accepted]) {
      const { connection, hello, pongedMs } = accepted;
      const slackMs = this.#peers.get(hello.from)?.slackMs ?? 0;
      const isIdle = idleMs(connection) > IDLE_TIMEOUTS_MS[hello.channel] + slackMs;
      if (isIdle && this.#busy.size === 0) connection.close('silent');
      // On a slow link, the peer's ping waits behind its large messages for longer than the peer waits for a pong.
      else if (pongedMs !== null && connection.lastReceivedMs - pongedMs > PING_EVERY_MS) pong(accepted);
    }
  }
}

export function pong(accepted: Accepted): void {
  accepted.pongedMs = accepted.connection.lastReceivedMs;
  accepted.connection.send(FrameType.pong, () => undefined);
}
