/** Test helpers for the data plane and the packages that embed it. */
export * from './certificates.ts';
export { configuredSnapshot, send, type SendOptions, startApp } from './configured-proxy.ts';
export * from './distant-link.ts';
export * from './http-backend.ts';
export * from './in-process-proxy.ts';
export { missingIoReason } from './io.ts';
export * from './model-pool.ts';
export * from './model-proxy.ts';
export * from './model-thread.ts';
export * from './other-nodes.ts';
export * from './proxy-threads.ts';
export * from './random.ts';
export * from './raw-http2.ts';
export * from './snapshots.ts';
export { checkStreamIsolation, checkSuccessiveStalls } from './stream-isolation.ts';

/** Loads the OpenID Connect provider on demand, because most tests do not need its large library. */
export const loadIdentityProvider = () => import('./identity-provider.ts');
