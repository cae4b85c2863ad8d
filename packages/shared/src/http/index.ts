/** Rules for configured text in HTTP messages, which validation and the proxy both apply. */
export { parseHtpasswd } from './htpasswd.ts';
export * from './message-text.ts';
export * from './path-key.ts';
export * from './reserved-headers.ts';
export * from './template.ts';
export * from './underscore-headers.ts';
