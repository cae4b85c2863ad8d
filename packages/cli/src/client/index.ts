/** The client of the API. */
export * from './api-client.ts';
export * from './endpoint.ts';
export * from './errors.ts';
export * from './exchange.ts';
export * from './may-stop.ts';
export { parseResponse } from './response-body.ts';
export type { ServerEvent } from './server-events.ts';
export * from './servers.ts';
export * from './transient.ts';
