/** Shared code that needs libraries, I/O or the clock, such as logging, sockets and certificate parsing. */
export * from './backend-tls.ts';
export * from './certificate-facts.ts';
export * from './http-client.ts';
export * from './listening-socket.ts';
export * from './log.ts';
export * from './log-output.ts';
export * from './native-socket.ts';
export * from './nodejs.ts';
export * from './plugin-files.ts';
export * from './open-files.ts';
export * from './ports.ts';
export * from './regex.ts';
export * from './tcp-exchange.ts';
export * from './text-file.ts';
export * from '../native/index.ts';
export * from '../schema/certificate-chain.ts';
export * from '../schema/certificates.ts';
