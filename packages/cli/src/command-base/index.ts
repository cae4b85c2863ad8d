/** What commands are built from: common options, the choice of server and credentials, and prompts. */
export * from './api-command.ts';
export * from './backend-addresses.ts';
export * from './confirm.ts';
export { findConfiguredNode } from './container-node.ts';
export * from './data-dir.ts';
export * from './duration.ts';
export * from './foreign-address.ts';
export * from './local-node.ts';
export * from './quick-read.ts';
export * from './stale-read.ts';
