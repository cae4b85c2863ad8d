/** What scripted clients and backends can do and observe, in any version of HTTP. */

export const HOST = '127.0.0.1';
export const VERSIONS = ['1.0', '1.1', '2'] as const;
export type Version = (typeof VERSIONS)[number];

/** The names are in lower case, and the start line of HTTP/1 appears as the pseudo-header fields of HTTP/2. */
export type Fields = Record<string, string>;

/** `stream` means chunks in HTTP/1.1, and `close` means that a FIN ends the body. HTTP/2 treats them alike. */
export type Framing = 'none' | 'length' | 'stream' | 'close';

export interface Receiver {
  head(fields: Fields): void;
  data(text: string): void;
  end(trailers: Fields): void;
  /** The proxy has closed the connection or reset the stream. */
  close(): void;
}

export interface Sender {
  head(fields: Fields, framing: Framing): void;
  data(text: string, framing: Framing): void;
  end(trailers: Fields | null, framing: Framing): void;
  /** Sends a FIN after all data. An HTTP/2 backend shares its connection, so it resets the stream with NO_ERROR. */
  close(): void;
  reset(): void;
  pauseReading(durationMs: number): void;
}

/** A backend calls this for each request head. */
export type Accept = (fields: Fields, sender: Sender) => Receiver;

export const isInterim = (fields: Fields): boolean => ['100', '103'].includes(fields[':status'] ?? '');
