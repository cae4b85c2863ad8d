/** The client of the API. */
export * from './api-client.ts';
export * from './endpoint.ts';
export * from './exchange.ts';
export * from './may-stop.ts';
export * from './servers.ts';
export * from './transient.ts';
