/** The pipeline's interface to the client. Implemented by an HTTP/1.1 connection and by an HTTP/2 stream. */
import type { ProxiedAddresses, TlsIdentity } from '../base/connection.ts';
import type { Probe } from '../base/probe.ts';
import type { Field } from '../message/field.ts';
import type { ResponseOutput } from '../message/message-writer.ts';
import type { ListenerStats } from '../metrics/stats-recorder.ts';
import type { ListenerTable } from '../routing/table.ts';
import type { ClientHistory } from './client-history.ts';

export interface ClientSide {
  readonly out: ResponseOutput;
  readonly remoteAddress: string;
  readonly scheme: 'http' | 'https';
  /** X-Forwarded-Client-Cert, or null if the client has no verified certificate. */
  readonly certificateField: Field | null;
  readonly tls: TlsIdentity | null;
  /** Null for a real client. See `probe.ts`. */
  readonly probe: Probe | null;
  readonly stats: ListenerStats;
  readonly history: ClientHistory;
  listener(): ListenerTable;
  addresses(): ProxiedAddresses;
  /** Makes the client open a new connection for later requests. */
  endKeepAlive(): void;
  /** True if the connection will close after the current request because of a drain, its age or a half-close. */
  readonly isEnding: boolean;
  /** Why the proxy has closed the connection or stream under its request, or ''. The request sees a client that left. */
  readonly cutReason: string;
  /** When the client sent FIN, by the coarse clock, or Infinity. Whether it has left turns out only later. */
  readonly endedMs: number;
  pauseReading(): void;
  resumeReading(): void;
  /** Called with 1 when a request body outlasts its response, and with -1 when that upload ends. */
  countUpload?(change: number): void;
  /** Called when the response is complete. `keepAlive` says whether another request may follow. */
  exchangeDone(keepAlive: boolean): void;
  /** Aborts an incomplete response so that the client can tell that it is truncated. */
  abort(): void;
  startTunnel(): void;
  /** Called when the backend side of a tunnel has closed. Buffered data is still delivered. */
  tunnelDone(): void;
}
