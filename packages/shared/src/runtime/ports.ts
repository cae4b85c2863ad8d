/** Detects whether the platform lets several sockets listen on one port. */

/** Node.js rejects `reusePort` on all other platforms, including macOS and Windows. */
const SHARING: ReadonlySet<NodeJS.Platform> = new Set(['linux', 'android', 'freebsd', 'sunos', 'aix']);

/** Whether each proxy thread can have its own socket on every port. If not, the node runs one proxy thread. */
export const reusePort: boolean = SHARING.has(process.platform);
