/**
 * The keep-alive thread: runs the holder and the voter with real timers and sockets, so that leases are extended while the control
 * thread is busy with a large change. It is paused and killed with its node. It imports little, to start fast and stay small.
 */
import { type KeyObject, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import type { HostPort, ToSteering } from '@flotilla/shared';
import { NICENESS, setThreadNiceness } from '@flotilla/shared/thread-priority';
import {
  ANYCAST_BLOCKED_MAX_MS,
  ANYCAST_LIFE_MS,
  CONTROL_BLOCKED_MAX_MS,
  KEEP_ALIVE_LATE_RATIO,
  RENEWAL_READERS_MAX_COUNT,
  RENEW_EVERY_MS,
  STALL_CHECK_MS,
} from '../limits.ts';
import { Datagrams, type Peer } from './datagrams.ts';
import { Holder } from './holder.ts';
import type { Ack, KeepAlive, LeaseView, Message, Proposal } from './protocol.ts';
import { Stalls } from './stalls.ts';
import { Voter } from './voter.ts';

export interface ThreadData {
  readonly replica: string;
  readonly clusterId: string;
  readonly privateKey: KeyObject;
  readonly listen: HostPort;
  /** A time at which every earlier run of this replica had ended. */
  readonly startedMs: number;
}

/**
 * Sent whenever the control thread renews. Keep-alives are sent at the same moment as renewals in the log, so that they
 * do not delay a failover.
 */
export interface ToThread {
  readonly view: LeaseView;
  readonly peers: readonly Peer[];
  /** Tokens of addresses that need no lease. The thread renews them only while the control thread is blocked. */
  readonly unleased: readonly number[];
}

export type FromThread =
  /** `renewalSocket` is the socket from which the steering agent reads renewals, or null if it could not be opened. */
  | { readonly type: 'started'; readonly renewalSocket: string | null; readonly udpError: string | null }
  | { readonly type: 'propose'; readonly proposal: Proposal }
  | Extract<ToSteering, { type: 'renewed' }>
  /** This node has acknowledged a keep-alive of another node. */
  | { readonly type: 'acknowledged'; readonly from: string; readonly tokens: readonly number[] }
  | { readonly type: 'stall'; readonly longestMs: number }
  | Ack;

// The thread inherits the priority of the control thread, which is lowered during long tasks, so reset it.
setThreadNiceness(NICENESS.control);

const { replica, clusterId, privateKey, listen, startedMs } = workerData as ThreadData;
const readers = new Set<Socket>();
const datagrams = new Datagrams({ clusterId, privateKey, onMessage: receive });
const voter = new Voter(replica, startedMs, { propose });
const holder = new Holder(replica, {
  propose,
  send,
  renewed(tokens, untilMs) {
    renewed(tokens, untilMs);
    recordStall(roundTripMs);
  },
});
let unleased: readonly number[] = [];
let controlLastSeenMs = -Infinity;
const stalls = new Stalls();
let renewEveryMs = RENEW_EVERY_MS;
let checkedMs = nowMs();
let votesPostponedUntilMs = 0;
/** How long the acknowledgement that is being processed took. */
let roundTripMs = 0;
let controlLateTimer: NodeJS.Timeout | undefined;
let voteTimer: NodeJS.Timeout | undefined;

function nowMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

function post(message: FromThread): void {
  parentPort?.postMessage(message);
}

function propose(proposal: Proposal): void {
  post({ type: 'propose', proposal });
}

function send(voters: readonly string[], message: KeepAlive): void {
  datagrams.send(voters, message);
  if (voters.includes(replica)) receive(voter.acknowledge(message, nowMs()));
}

function receive(message: Message): Ack | null {
  if (message.type === 'ack') {
    roundTripMs = nowMs() - message.sentMs;
    holder.acknowledged(message, nowMs());
    post(message);
    return null;
  }
  const ack = voter.acknowledge(message, nowMs());
  post({ type: 'acknowledged', from: message.from, tokens: ack.tokens });
  return ack;
}

function renewed(tokens: readonly number[], untilMs: number): void {
  const message = { type: 'renewed', tokens, untilMs } as const;
  for (const reader of readers) if (!reader.writableNeedDrain) reader.write(`${JSON.stringify(message)}\n`);
  post(message);
}

function recordStall(stallMs: number): void {
  const before = stalls.longestMs;
  stalls.record(Math.ceil(stallMs), nowMs());
  if (stalls.longestMs !== before) post({ type: 'stall', longestMs: stalls.longestMs });
}

function checkStall(): void {
  const stallMs = Math.max(0, nowMs() - checkedMs - STALL_CHECK_MS);
  checkedMs = nowMs();
  recordStall(stallMs);
  // Virtual machines on one host stall together, so the holder gets a moment to show that it has resumed too.
  if (stallMs > renewEveryMs) votesPostponedUntilMs = nowMs() + STALL_CHECK_MS;
}

function vote(): void {
  clearTimeout(voteTimer);
  if (nowMs() - checkedMs > STALL_CHECK_MS + renewEveryMs) checkStall();
  const dueMs = nowMs() < votesPostponedUntilMs ? votesPostponedUntilMs : voter.vote(nowMs());
  // If this thread was delayed, keep-alives may be waiting in the socket. `setImmediate` lets them be read before the
  // vote.
  if (dueMs < Infinity) voteTimer = setTimeout(() => setImmediate(vote), Math.max(0, Math.ceil(dueMs - nowMs())));
}

/**
 * Listens on an abstract Unix socket, which needs no disk. Clients can only read from it, so they need no
 * authentication.
 */
async function openRenewalSocket(): Promise<string> {
  const path = `\0flotilla-renewals-${randomBytes(16).toString('hex')}`;
  const server = createServer((reader) => {
    readers.add(reader);
    reader.on('close', () => readers.delete(reader));
    reader.on('error', () => reader.destroy());
    reader.resume();
  });
  server.maxConnections = RENEWAL_READERS_MAX_COUNT;
  await once(server.listen(path), 'listening');
  // If an accept fails, the steering agent still receives the renewals that go through the log.
  server.on('error', () => undefined);
  return path;
}

/** Sends keep-alives, and repeats that on its own if the control thread does not. */
function renew(): void {
  holder.renew(nowMs());
  clearTimeout(controlLateTimer);
  controlLateTimer = setTimeout(
    () => {
      const blockedMs = nowMs() - controlLastSeenMs;
      if (blockedMs > CONTROL_BLOCKED_MAX_MS) return;
      renew();
      if (unleased.length > 0 && blockedMs <= ANYCAST_BLOCKED_MAX_MS) renewed(unleased, nowMs() + ANYCAST_LIFE_MS);
    },
    renewEveryMs * (1 + KEEP_ALIVE_LATE_RATIO),
  );
}

const udpError = await datagrams.start(listen).then(() => null, String);
// Abstract sockets exist only on Linux, which is also the only platform on which a node holds addresses.
const renewalSocket = await openRenewalSocket().catch(() => null);
// Null means that the last view still applies.
parentPort?.on('message', (message: ToThread | null) => {
  controlLastSeenMs = nowMs();
  if (message === null) return renew();
  unleased = message.unleased;
  renewEveryMs = message.view.renewEveryMs;
  datagrams.setPeers(message.peers);
  voter.update(message.view, nowMs());
  holder.update(message.view);
  setImmediate(vote);
  renew();
});
checkedMs = nowMs();
setInterval(checkStall, STALL_CHECK_MS);
post({ type: 'started', renewalSocket, udpError });
