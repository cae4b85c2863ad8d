/**
 * A small HTTP server to use as a backend in demos, tests and first experiments. See `respond.ts` for its endpoints.
 */
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { SAMPLE_KEEP_ALIVE_MS, SAMPLE_STOP_MS } from '../limits.ts';
import { recover, respond, type SampleState } from './respond.ts';
import { Workers } from './workers.ts';

// An import would also load Node's WebSocket client, which doubles the startup time.
const { createServer } = process.getBuiltinModule('node:http');

const BACKLOG_COUNT = 4096;
const RESTART_MS = 1_000;

export interface SampleBackend {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  /** Number of requests received so far. */
  readonly requestCount: number;
  /** Gives in-flight requests a moment to finish, then closes all connections. */
  close(): Promise<void>;
}

export async function startSampleBackend(options: {
  readonly id: string;
  readonly host: string;
  /** Use 0 to pick a free port. */
  readonly port: number;
}): Promise<SampleBackend> {
  let restarting: NodeJS.Timeout | undefined;
  const restart = (): void => {
    if (!server.listening) return;
    server.close().closeAllConnections();
    recover(state);
    restarting = setTimeout(() => server.listen({ host: options.host, port, backlog: BACKLOG_COUNT }), RESTART_MS);
  };
  const state: SampleState = { id: options.id, failing: false, isBroken: false, workers: new Workers(), restart };
  let requestCount = 0;
  const server = createServer({ keepAliveTimeout: SAMPLE_KEEP_ALIVE_MS, requestTimeout: 0 }, (request, response) => {
    requestCount += 1;
    respond(state, request, response).catch((error: unknown) => response.destroy(error as Error));
  });
  server.maxRequestsPerSocket = 0;
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host: options.host, port: options.port, backlog: BACKLOG_COUNT }, resolve);
  });
  const { port } = server.address() as AddressInfo;
  return {
    id: options.id,
    host: options.host,
    port,
    get requestCount() {
      return requestCount;
    },
    close() {
      clearTimeout(restarting);
      return closeServer(server);
    },
  };
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    const limit = setTimeout(() => server.closeAllConnections(), SAMPLE_STOP_MS);
    server.close(() => {
      clearTimeout(limit);
      resolve();
    });
    server.closeIdleConnections();
  });
}
