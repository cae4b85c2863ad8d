/**
 * Entry point of the heartbeat thread, which sends heartbeats while the event loop of Raft's thread is blocked.
 *
 * They are `busy` messages, which only restart the peers' timeouts, so this thread needs no Raft state and cannot affect
 * terms, commits or reads. It has its own connections, because TLS sessions cannot be shared between threads. They are
 * opened in advance: a large entry blocks all nodes at once, and no peer could complete a handshake then.
 *
 * This thread alone decides how long the peers wait: until Raft's thread has used up the time that it announced, or
 * else `hungAfterMs`. Waiting for a CPU does not count, so the elapsed time has a second, longer limit.
 */
import { isDeepStrictEqual } from 'node:util';
import { parentPort, workerData } from 'node:worker_threads';
import { NICENESS, setThreadNiceness } from '@flotilla/shared/thread-priority';
import { messageTag, writeMessage } from '../codec/messages.ts';
import type { ReplicaId } from '../core/types.ts';
import type { Place } from '../driver/ports.ts';
import { silentLogger, systemClock, systemRandom } from '../driver/system.ts';
import { HangMeter, sampleThread } from './hang-meter.ts';
import type { LocalIdentity } from './identity.ts';
import { LaneDialer } from './lane-dialer.ts';
import {
  ANNOUNCED_STALL_MAX_MS,
  FRAME_HANDSHAKE_MAX_BYTES,
  IDLE_TIMEOUT_MS,
  PING_EVERY_MS,
  STALL_AFTER_MS,
  STALL_HEARTBEAT_EVERY_MS,
  TCP_KEEP_ALIVE_MS,
} from './limits.ts';
import { PeerAddresses } from './peer-addresses.ts';
import { Refusals } from './refusals.ts';

export interface HeartbeatThreadData {
  /** One shared cell with the `process.hrtime` at which the next timer of Raft's thread is due. */
  readonly dueNs: BigInt64Array;
  /** One shared cell that is 1 while no heartbeats may be sent. */
  readonly muted: Uint8Array;
  /** One shared cell with the `process.hrtime` until which long work is announced, or 0. */
  readonly announcedUntilNs: BigInt64Array;
  readonly statFile: string | null;
  readonly maxStallMs: number;
  readonly hungAfterMs: number;
}

export interface HeartbeatLaneChange {
  readonly replica: ReplicaId;
  readonly isUp: boolean;
}

export interface HeartbeatTargets {
  readonly identity: Omit<LocalIdentity, 'clock' | 'random' | 'refusals'>;
  readonly peers: ReadonlyMap<ReplicaId, Place>;
}

const { dueNs, muted, announcedUntilNs, statFile, maxStallMs, hungAfterMs } = workerData as HeartbeatThreadData;
const dialers = new Map<ReplicaId, LaneDialer>();
/** The other lanes use the same credentials, and already report their refusals. */
const refusals = new Refusals(silentLogger, {}, systemClock.nowMs);
/** Shared by all dialers, and updated in place. */
let local: LocalIdentity | undefined;
let stall: { sinceNs: bigint; isAnnounced: boolean; startMs: number; meter: HangMeter } | undefined;

function report(change: HeartbeatLaneChange): void {
  parentPort?.postMessage(change);
}

function reconcile({ identity, peers }: HeartbeatTargets): void {
  const isRenewed = !isDeepStrictEqual(
    [identity.secrets, identity.tls, identity.allowsPlaintext],
    [local?.secrets, local?.tls, local?.allowsPlaintext],
  );
  local = Object.assign(local ?? { clock: systemClock, random: systemRandom, refusals }, identity);
  for (const [replica, dialer] of dialers) {
    if (!peers.has(replica)) {
      dialer.close();
      dialers.delete(replica);
      report({ replica, isUp: false });
    } else if (isRenewed) dialer.replace();
  }
  for (const [replica, address] of peers) {
    if (dialers.has(replica)) continue;
    const dialer: LaneDialer = new LaneDialer({
      local,
      replica,
      addresses: new PeerAddresses([address]),
      channel: 'heartbeat',
      maxFrameBytes: FRAME_HANDSHAKE_MAX_BYTES,
      maxQueueBytes: FRAME_HANDSHAKE_MAX_BYTES,
      onUp: () => {
        dialer.connection?.socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);
        report({ replica, isUp: true });
      },
      onDown: () => report({ replica, isUp: false }),
    });
    dialers.set(replica, dialer);
    dialer.start();
  }
}

/** Must be called once for each heartbeat interval of a stall. */
function isExcused(): boolean {
  const sinceNs = Atomics.load(dueNs, 0);
  const announcedMs = Number(Atomics.load(announcedUntilNs, 0) - sinceNs) / 1e6;
  const isAnnounced = announcedMs > 0;
  // The limits start again when an announcement ends, because the thread needs some more time to reach its timer.
  if (sinceNs !== stall?.sinceNs || isAnnounced !== stall.isAnnounced)
    stall = { sinceNs, isAnnounced, startMs: performance.now(), meter: new HangMeter() };
  // The nominal interval leaves out the time for which the whole process was paused.
  const ownMs = stall.meter.add(STALL_HEARTBEAT_EVERY_MS, sampleThread(statFile));
  const elapsedMs = performance.now() - stall.startMs;
  if (isAnnounced) return ownMs <= announcedMs && elapsedMs < ANNOUNCED_STALL_MAX_MS;
  return ownMs <= hungAfterMs && elapsedMs < maxStallMs;
}

function check(): void {
  const lateMs = Number(process.hrtime.bigint() - Atomics.load(dueNs, 0)) / 1e6;
  const isStalled = lateMs >= STALL_AFTER_MS;
  // Receivers ignore the term, and suspend their idle timeouts for `forMs`. Short stalls must not do that, because a
  // series of them would keep a broken connection open.
  const heartbeat = { type: 'busy', term: 1, forMs: lateMs > PING_EVERY_MS ? IDLE_TIMEOUT_MS : 0 } as const;
  if (isStalled && isExcused() && Atomics.load(muted, 0) === 0)
    for (const { connection } of dialers.values())
      connection?.send(messageTag(heartbeat), (writer) => writeMessage(writer, heartbeat));
  setTimeout(check, isStalled ? STALL_HEARTBEAT_EVERY_MS : Math.ceil(STALL_AFTER_MS - lateMs));
}

// The inherited priority is low if Raft's thread is doing long work at this moment.
setThreadNiceness(NICENESS.control);
parentPort?.on('message', reconcile);
check();
