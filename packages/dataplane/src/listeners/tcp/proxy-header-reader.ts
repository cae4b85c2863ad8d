/** Reads the PROXY header at the start of a connection, with time and size limits, and puts back the bytes after it. */
import type { Endpoints } from '../../base/connection.ts';
import type { Timers } from '../../base/timers.ts';
import type { Wire } from '../../wire/wire.ts';
import { parseProxyHeader } from './proxy-header.ts';

export type ProxyHeaderOutcome =
  | { readonly type: 'error'; readonly reason: string }
  | { readonly type: 'header'; readonly endpoints: Endpoints | null };

export function readProxyHeader(
  socket: Wire,
  limits: { readonly timers: Timers; readonly timeoutMs: number },
  done: (outcome: ProxyHeaderOutcome) => void,
): void {
  let received: Buffer = Buffer.alloc(0);
  const timer = limits.timers.after(limits.timeoutMs, () => finish({ type: 'error', reason: 'proxy-header-timeout' }));

  function finish(outcome: ProxyHeaderOutcome): void {
    timer.cancel();
    socket.off('data', read);
    socket.off('close', onClose);
    socket.off('end', onClose);
    socket.pause();
    done(outcome);
  }

  function onClose(): void {
    finish({ type: 'error', reason: 'proxy-header-missing' });
  }

  function read(chunk: Buffer): void {
    received = received.length === 0 ? chunk : Buffer.concat([received, chunk]);
    const result = parseProxyHeader(received);
    if (result.type === 'more') return;
    if (result.type === 'error') {
      finish(result);
      return;
    }
    const rest = received.subarray(result.length);
    finish({ type: 'header', endpoints: result.endpoints });
    // Put the rest back after the protocol handler has attached, so that it sees one continuous stream.
    if (rest.length > 0) socket.unshift(rest);
  }

  socket.on('data', read);
  socket.once('close', onClose);
  socket.once('end', onClose);
}
