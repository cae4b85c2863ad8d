/** The data plane, which runs in the proxy threads. `./table` exports the routing logic, which does no I/O. */
export { runProxyThread } from './thread/proxy-thread.ts';
