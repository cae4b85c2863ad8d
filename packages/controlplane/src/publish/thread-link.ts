/**
 * The control thread's link to one proxy thread: its message port, active revision, listener status and latest
 * counters.
 */
import type { MessagePort } from 'node:worker_threads';
import type { ControlToProxy, ProxyIo, ProxyStats, ProxyToControl, RoutingUpdate, ThreadPorts } from '@flotilla/shared';

export interface ListenerReport {
  readonly name: string;
  readonly port: number;
  readonly bound: boolean;
  readonly error: string;
}

/** The log index and configuration revision of a snapshot or delta. */
interface Position {
  readonly index: number;
  readonly revision: number;
}

const INITIAL_POSITION: Position = { index: 0, revision: 0 };

export interface ThreadEvents {
  readonly onMessage: (link: ThreadLink, message: ProxyToControl) => void;
  readonly onClosed: (link: ThreadLink) => void;
}

export class ThreadLink {
  readonly threadId: number;
  /** The position that new requests on this thread use. Zero before its first snapshot. */
  #active = INITIAL_POSITION;
  /** The position of the last snapshot posted, and of the last snapshot or delta posted. */
  #snapshot = INITIAL_POSITION;
  #newest = INITIAL_POSITION;
  /** A shared counter that is incremented after each delta. Null until the thread has sent it. */
  #posted: Int32Array | null = null;
  /** The thread's latest report for each listener, by name. */
  readonly listeners = new Map<string, ListenerReport>();
  ports: readonly ThreadPorts[] = [];
  /** Undefined until the thread has reported it. */
  io: ProxyIo | undefined;
  lastStats: ProxyStats | null = null;
  /** The parts of a statistics report that have arrived so far. */
  readonly statsParts: ProxyStats[] = [];
  /** The number of connections that were cut when the drain ended, or null if the thread is not drained. */
  drained: number | null = null;
  /** Resolves when the thread has reported its position or has exited. */
  readonly reported: Promise<void>;
  /** Resolves when the thread has closed its port or has exited. */
  readonly ended: Promise<void>;
  #onReported: () => void = () => undefined;
  readonly #port: MessagePort;
  #closed = false;

  constructor(threadId: number, port: MessagePort, events: ThreadEvents) {
    this.threadId = threadId;
    this.#port = port;
    this.reported = new Promise((resolve) => (this.#onReported = resolve));
    this.ended = new Promise((resolve) => port.once('close', resolve));
    port.on('message', (message: ProxyToControl) => events.onMessage(this, message));
    port.on('close', () => {
      this.#closed = true;
      this.#onReported();
      events.onClosed(this);
    });
  }

  get activeIndex(): number {
    return this.#active.index;
  }

  get activeRevision(): number {
    return this.#active.revision;
  }

  post(message: ControlToProxy): void {
    if (!this.#closed) this.#port.postMessage(message);
  }

  /**
   * Posts a snapshot. It becomes active only when the thread acknowledges it, because listeners must be bound first.
   */
  postSnapshot(update: RoutingUpdate): void {
    const { index, revision } = update.snapshot;
    this.#snapshot = this.#newest = { index, revision };
    this.post({ type: 'snapshot', ...update });
  }

  /**
   * Posts a delta. If the thread has the latest snapshot, the delta is active at once: every later request applies it
   * first.
   */
  postDelta(delta: Extract<ControlToProxy, { readonly type: 'delta' }>): void {
    this.post(delta);
    this.#newest = { index: delta.index, revision: delta.revision };
    if (this.#posted === null) return;
    Atomics.add(this.#posted, 0, 1);
    if (this.#active.index >= this.#snapshot.index) this.#active = this.#newest;
  }

  /** Records the position that the thread reports. `posted` is the shared counter that it polls for new deltas. */
  recordPosition({ index, revision }: Position, posted?: SharedArrayBuffer): void {
    if (posted !== undefined) this.#posted = new Int32Array(posted);
    const inStep = this.#posted !== null && this.#snapshot.index > 0 && index >= this.#snapshot.index;
    this.#active = inStep ? this.#newest : { index, revision };
    this.#onReported();
  }

  /** Closes the port. The thread keeps serving, and only learns that the control thread is gone. */
  close(): void {
    if (!this.#closed) this.#port.close();
  }
}
