/**
 * The only code that handles raw pointers. Other code sees buffers, descriptors and objects with checked methods.
 *
 * Ownership rules:
 *
 * 1. No pointer leaves this folder, as an argument, a result or a public field.
 * 2. The kernel and OpenSSL use JavaScript memory only during a call. Nothing is in flight between calls, so a buffer
 *    is free as soon as the call that used it has returned.
 * 3. An object that stores the address of a buffer also holds the buffer, which therefore cannot be collected. Every
 *    offset and length is checked against it before a call.
 * 4. A descriptor, mapping or OpenSSL object has one owner, whose `close` forgets it before releasing it. Later calls
 *    fail, and never reach another object that has the same number or address.
 * 5. A thread records what it owns in a `Resources` table, so that the supervisor can release it after a crash.
 */
export * from './datagram-filter.ts';
export * from './datagram-socket.ts';
export { isSystemError, libcFunctions, releaseFreeMemory, type SystemError, systemError } from './libc.ts';
export { hasOpenssl } from './openssl.ts';
export * from './poller.ts';
export { BATCH_READ_BYTES, type ReadBatch, SequentialReads } from './read-batch.ts';
export * from './readable-watch.ts';
export { allocateResources, releaseResources, Resources, threadResources } from './resources.ts';
export * from './ring.ts';
export * from './splice-pipe.ts';
export { type IpEndpoint, TcpSocket, TRANSFER_BYTES, transferBuffers } from './tcp-socket.ts';
export * from './tls-context.ts';
export { TICKET_KEYS_BYTES, type TlsSession } from './tls-session.ts';
