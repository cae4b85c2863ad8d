/** The transport's interface to `heartbeat-thread.ts`. The thread starts when the first peer is up. */
import type { Socket } from 'node:net';
import { Worker } from 'node:worker_threads';
import type { ReplicaId } from '../core/types.ts';
import type { Place } from '../driver/ports.ts';
import type { Connection } from './connection.ts';
import { ownStatFile } from './hang-meter.ts';
import type { HeartbeatLaneChange, HeartbeatTargets, HeartbeatThreadData } from './heartbeat-thread.ts';
import type { LocalIdentity } from './identity.ts';
import type { TcpTransportOptions } from './options.ts';

const THREAD = new URL('heartbeat-thread.ts', import.meta.url);
const YOUNG_GENERATION_MB = 1;

export class StallHeartbeats {
  readonly #local: LocalIdentity;
  readonly #logger: TcpTransportOptions['logger'];
  readonly #data: HeartbeatThreadData;
  readonly #peers = new Map<ReplicaId, Place>();
  /** The peers to which the thread has a connection. */
  readonly #reached = new Set<ReplicaId>();
  #worker: Worker | null = null;

  constructor(local: LocalIdentity, { maxStallMs = 0, hungAfterMs = Infinity, logger }: TcpTransportOptions) {
    this.#local = local;
    this.#logger = logger;
    const timeCell = () => new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT));
    this.#data = {
      maxStallMs,
      hungAfterMs,
      statFile: ownStatFile(),
      dueNs: timeCell(),
      announcedUntilNs: timeCell(),
      muted: new Uint8Array(new SharedArrayBuffer(1)),
    };
  }

  mute(isMuted: boolean): void {
    Atomics.store(this.#data.muted, 0, Number(isMuted));
  }

  expectTurn(inMs: number): void {
    Atomics.store(this.#data.dueNs, 0, hrtimeAfter(inMs));
  }

  /**
   * Records an announcement of long work, and returns how long the peer must wait without any message. That is 0 if the
   * thread sends it heartbeats, so a machine that dies during the work is replaced as fast as at any other time.
   */
  announce(peer: ReplicaId, forMs: number): number {
    Atomics.store(this.#data.announcedUntilNs, 0, forMs === 0 ? 0n : hrtimeAfter(forMs));
    return this.#reached.has(peer) && Atomics.load(this.#data.muted, 0) === 0 ? 0 : forMs;
  }

  /**
   * The thread connects to a peer only while the control lane is up, and to the same endpoint. It therefore needs no
   * name lookups and no pings of its own.
   */
  setControlLane(peer: ReplicaId, connection: Connection | null): void {
    if (this.#data.maxStallMs === 0) return;
    const address = connection === null ? null : remoteOf(connection.socket);
    if (address === null) {
      this.#peers.delete(peer);
    } else {
      this.#peers.set(peer, address);
      this.#worker ??= this.#start();
    }
    this.update();
  }

  /** Sends the current credentials and peers to the thread. */
  update(): void {
    const { clusterName, clusterId, replica, address, confIndex, secrets, session, tls, allowsPlaintext } = this.#local;
    const identity = { clusterName, clusterId, replica, address, confIndex, secrets, session, tls, allowsPlaintext };
    this.#worker?.postMessage({ identity, peers: this.#peers } satisfies HeartbeatTargets);
  }

  async close(): Promise<void> {
    await this.#worker?.terminate();
  }

  #start(): Worker {
    const resourceLimits = { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB };
    const worker = new Worker(THREAD, { name: 'heartbeat', workerData: this.#data, resourceLimits });
    worker.on('message', ({ replica, isUp }: HeartbeatLaneChange) => {
      if (isUp) this.#reached.add(replica);
      else this.#reached.delete(replica);
    });
    return worker.on('error', (error) => {
      this.#reached.clear();
      this.#worker = null;
      this.#logger?.warn({ reason: String(error) }, 'the heartbeat thread failed, so long work may cause an election');
    });
  }
}

function hrtimeAfter(delayMs: number): bigint {
  return process.hrtime.bigint() + BigInt(Math.round(delayMs * 1e6));
}

function remoteOf({ remoteAddress: host, remotePort: port }: Socket): Place | null {
  return host === undefined || port === undefined ? null : { host, port };
}
