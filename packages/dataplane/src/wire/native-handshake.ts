/**
 * Runs the TLS handshakes of native wires. A step costs as much as dozens of requests, so handshakes get a fixed time
 * in each turn of the loop, and wait in a queue for the next. The listener's connection limit bounds that queue.
 */
import { constants } from 'node:os';
import type { TlsServerContext, TlsSession } from '@flotilla/native';
import type { NativeWire } from './native-wire.ts';
import { reportLater } from './write-turn.ts';

const TURN_BUDGET_MS = 1;
const { EAGAIN } = constants.errno;

/** Handshakes that can continue, oldest first. */
const waiting = new Set<Handshake>();
let spentMs = 0;
let isScheduled = false;

/** Begins with the bytes that were put back. Calls `done` on success, and otherwise destroys the wire. */
export function startHandshake(
  wire: NativeWire,
  context: TlsServerContext,
  ticketKeys: Buffer,
  done: (session: TlsSession) => void,
): void {
  if (wire.socket === null) return;
  wire.tls = context.accept(wire.socket, wire.takeUnread(), ticketKeys);
  new Handshake(wire, done).ready();
}

class Handshake {
  readonly #wire: NativeWire;
  readonly #done: (session: TlsSession) => void;

  constructor(wire: NativeWire, done: (session: TlsSession) => void) {
    this.#wire = wire;
    this.#done = done;
  }

  readonly ready = (): void => {
    if (!isScheduled) setImmediate(nextTurn);
    isScheduled = true;
    if (spentMs < TURN_BUDGET_MS && waiting.size === 0) return this.step();
    this.#wire.waitFor(0, this.ready);
    waiting.add(this);
  };

  step(): void {
    const wire = this.#wire;
    const { tls } = wire;
    if (tls === null) return;
    const startedMs = performance.now();
    const result = tls.handshake();
    spentMs += performance.now() - startedMs;
    if (result === -EAGAIN) wire.waitFor(tls.readWaitsFor, this.ready);
    else if (result <= 0) wire.destroy();
    else {
      wire.start();
      if (!wire.destroyed) this.#done(tls);
    }
  }
}

function nextTurn(): void {
  for (const handshake of waiting) {
    if (spentMs >= TURN_BUDGET_MS) break;
    waiting.delete(handshake);
    try {
      handshake.step();
    } catch (error) {
      reportLater(error);
    }
  }
  spentMs = 0;
  isScheduled = waiting.size > 0;
  if (isScheduled) setImmediate(nextTurn);
}
