/** What a TCP-based listener records about each connection, and the timer that limits its age. */
import type { Accepted, ClientConnection, PortMapping } from '../../base/connection.ts';
import type { DataplaneContext } from '../../base/context.ts';
import type { RosterItem } from '../../base/roster.ts';
import type { Timer } from '../../base/timers.ts';
import type { Wire } from '../../wire/wire.ts';
import { CONNECTION_AGE_JITTER_RATIO } from '../limits.ts';

export interface Tracked extends RosterItem {
  readonly socket: Wire;
  readonly backendPort: PortMapping;
  /** False while the client waits at the listener's connection limit. */
  hasSlot: boolean;
  /** Null until the client is identified. */
  clientIp: string | null;
  /** Null while waiting for a PROXY header or the TLS handshake. */
  accepted: Accepted | null;
  connection: ClientConnection | null;
  /** The listener's setup key when the connection was accepted. */
  readonly setupKey: string;
  startedMs: number;
  age: Timer | null;
  /** The address or network that counts toward the per-client limit. Null until the client is identified. */
  client: string | null;
}

export function limitAge(tracked: Tracked, maxConnectionAgeMs: number, context: DataplaneContext): void {
  const { connection } = tracked;
  tracked.age?.cancel();
  if (connection === null || maxConnectionAgeMs <= 0) return;
  const jitter = 1 + (context.random() * 2 - 1) * CONNECTION_AGE_JITTER_RATIO;
  const leftMs = tracked.startedMs + maxConnectionAgeMs * jitter - context.timers.nowMs;
  // Connections that are already older than a new limit must not all end at the same moment.
  const delayMs = leftMs > 0 ? leftMs : maxConnectionAgeMs * CONNECTION_AGE_JITTER_RATIO * context.random();
  tracked.age = context.timers.after(delayMs, () => {
    if (connection.expire === undefined) connection.close();
    else connection.expire();
  });
}
