/**
 * The connections that peers have dialed, from the end of their handshake (`incoming.ts`) until they close. Each is
 * read according to its channel: messages, a snapshot, or a formation request.
 */
import { FormatError } from '../codec/bytes.ts';
import { readMessage } from '../codec/messages.ts';
import type { Message } from '../core/messages.ts';
import type { ReplicaId } from '../core/types.ts';
import type { Connection } from './connection.ts';
import { type Accepted, pong } from './connection-watch.ts';
import { type FormationState, serveFormation } from './formation-hello.ts';
import { FrameType, MESSAGE_TAG_MAX } from './framing.ts';
import type { Channel, Hello } from './handshake.ts';
import type { LocalIdentity } from './identity.ts';
import { FRAME_BULK_MAX_BYTES, FRAME_CONTROL_MAX_BYTES, IDENTITY_HELD_MS, TCP_KEEP_ALIVE_MS } from './limits.ts';

interface AcceptedHandlers {
  onMessage(sender: Hello, message: Message): void;
  /** Must set the handlers of a connection on which a snapshot is about to arrive. */
  onSnapshotConnection(connection: Connection, from: ReplicaId): void;
  /** Called when a connection from the peer's heartbeat thread opens or closes. */
  onHeartbeatLane(peer: ReplicaId, isUp: boolean): void;
  formationState(caller: Hello): FormationState | null;
}

export class AcceptedConnections {
  readonly #local: LocalIdentity;
  readonly #handlers: AcceptedHandlers;
  readonly #all = new Set<Accepted>();

  constructor(local: LocalIdentity, handlers: AcceptedHandlers) {
    this.#local = local;
    this.#handlers = handlers;
  }

  /** A live view, which changes as connections open and close. */
  get all(): ReadonlySet<Accepted> {
    return this.#all;
  }

  has(peer: ReplicaId, channel: Channel): boolean {
    return this.#all.values().some(({ hello }) => hello.from === peer && hello.channel === channel);
  }

  /**
   * Returns false if another live process has the caller's identity. Otherwise closes any stale connections that use
   * it. `slackMs` extends the time for which an idle connection counts as live.
   */
  claimIdentity(caller: Hello, slackMs: number): boolean {
    const nowMs = this.#local.clock.nowMs();
    const others = [...this.#all].filter(({ hello }) => hello.from === caller.from && hello.session !== caller.session);
    if (others.some(({ connection }) => nowMs - connection.lastReceivedMs < IDENTITY_HELD_MS + slackMs)) return false;
    for (const { connection } of others) connection.close('local');
    return true;
  }

  add(connection: Connection, hello: Hello): void {
    const { from, channel } = hello;
    const accepted: Accepted = { connection, hello, pongedMs: null };
    this.#all.add(accepted);
    if (channel === 'heartbeat') {
      connection.socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);
      this.#reportHeartbeatLane(from);
    }
    this.#serve(accepted);
    const { onFrame, onClosed } = connection.handlers;
    connection.handlers = {
      onFrame,
      onClosed: (cause) => {
        this.#all.delete(accepted);
        if (channel === 'heartbeat') this.#reportHeartbeatLane(from);
        if (cause === 'protocol') this.#local.refusals.note('PROTOCOL', 'in', { peer: from });
        onClosed(cause);
      },
    };
  }

  endFrom(peer: ReplicaId): void {
    for (const { connection, hello } of [...this.#all]) {
      if (hello.from === peer) connection.end();
    }
  }

  close(): void {
    for (const { connection } of [...this.#all]) connection.end();
    for (const { connection } of [...this.#all]) connection.socket.destroy();
  }

  #serve(accepted: Accepted): void {
    const { connection, hello } = accepted;
    const { from, channel } = hello;
    const hasSmallFrames = channel === 'control' || channel === 'formation';
    connection.admit(hasSmallFrames ? FRAME_CONTROL_MAX_BYTES : FRAME_BULK_MAX_BYTES, FRAME_CONTROL_MAX_BYTES);
    if (channel === 'formation') serveFormation(connection, () => this.#handlers.formationState(hello));
    else if (channel === 'snapshot') this.#handlers.onSnapshotConnection(connection, from);
    else this.#receiveMessages(accepted);
  }

  #receiveMessages(accepted: Accepted): void {
    const { connection, hello } = accepted;
    accepted.pongedMs = connection.lastReceivedMs;
    connection.handlers = {
      onFrame: (type, payload) => {
        if (type === FrameType.ping) pong(accepted);
        else if (type <= MESSAGE_TAG_MAX) this.#handlers.onMessage(hello, readMessage(type, payload));
        else throw new FormatError(`frame ${type} on a message lane`);
      },
      onClosed: () => undefined,
    };
  }

  #reportHeartbeatLane(peer: ReplicaId): void {
    this.#handlers.onHeartbeatLane(peer, this.has(peer, 'heartbeat'));
  }
}
