/** Helpers for tests of every package. */
export * from './wait-for.ts';
export * from './node-log.ts';
export * from './ports.ts';
export { ONE as CERTIFICATE_ONE, TWO as CERTIFICATE_TWO } from '../schema/testing/certificates.ts';
export * from './rounds.ts';
export * as sites from './generated-site.ts';
export { forgetNames, resolveName } from './names.ts';
export { NameServer, type ServiceRecord } from './name-server.ts';
export { portZeroSender } from './port-zero.ts';
export * from './requirements.ts';
