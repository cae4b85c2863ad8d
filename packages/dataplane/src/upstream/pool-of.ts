/**
 * The pool of connections that hangs on a backend's runtime: made for its first request, told of new settings with every one.
 */
import type { UpstreamSpec } from '@flotilla/shared';
import type { DataplaneContext } from '../base/context.ts';
import type { Backend, BackendRuntime, Pool } from '../routing/table.ts';
import { secureContext } from './dial.ts';
import { Http1Pool } from './http1-pool.ts';
import { Http2Pool } from './http2-pool.ts';
import { PoolQueue } from './pool-queue.ts';

export function upstreamPoolOf(backend: Backend, pool: Pool, context: DataplaneContext): Http1Pool | Http2Pool {
  const { runtime } = backend;
  const { upstream: spec } = pool.spec;
  const tls = spec.tls === null ? null : secureContext(spec.tls, context.table().certificates);
  const Kind = poolFor(spec.protocol);
  if (runtime.upstream instanceof Kind) {
    runtime.upstream.configure(spec, tls);
    return runtime.upstream;
  }
  // Another protocol than before: what is under way finishes.
  retireUpstream(runtime);
  const options = { host: backend.host, port: backend.port, runtime, timers: context.timers };
  const upstreams = new Kind(options, spec, tls);
  runtime.upstream = upstreams;
  return upstreams;
}

export function poolQueueOf({ waiting }: Pool, { timers }: DataplaneContext): PoolQueue {
  return waiting.queue instanceof PoolQueue ? waiting.queue : (waiting.queue = new PoolQueue(timers));
}

function poolFor(protocol: UpstreamSpec['protocol']): typeof Http1Pool | typeof Http2Pool {
  switch (protocol) {
    case 'http1':
      return Http1Pool;
    case 'h2':
    case 'h2c':
      return Http2Pool;
  }
}

/** Lets go of the pooled connections of a backend that left the table. */
export function retireUpstream({ upstream }: BackendRuntime): void {
  if (upstream instanceof Http1Pool || upstream instanceof Http2Pool) upstream.retire();
}
