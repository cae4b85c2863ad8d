/** Use this instead of importing `node:http`, which also loads Node's WebSocket client: 60 ms in each thread. */

// The annotation lets the bundler leave this file out of the threads that do not use it.
export const nodeHttp = /* @__PURE__ */ process.getBuiltinModule('node:http');
