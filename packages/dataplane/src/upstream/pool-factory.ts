/**
 * Provides a backend's connection pool. The pool is created on first use, stored in the backend's runtime, and given
 * the current settings on every request.
 */
import type { UpstreamSpec } from '@flotilla/shared';
import type { DataplaneContext } from '../base/context.ts';
import type { Backend, BackendRuntime, Pool } from '../routing/table.ts';
import { credentialsOf } from './dial.ts';
import { Http1Pool } from './http1-pool.ts';
import { Http2Pool } from './http2-pool.ts';
import { recordOutcome } from './outcome.ts';
import { PoolQueue } from './pool-queue.ts';

export function upstreamPoolOf(backend: Backend, pool: Pool, context: DataplaneContext): Http1Pool | Http2Pool {
  const { runtime } = backend;
  const { pools, certificates } = context.table();
  // A request that began before a change, such as a retried one, must not bring the previous settings back.
  const current = pools.get(pool.spec.name);
  const { upstream: spec } = (current !== pool && current?.backend(backend.id)?.runtime === runtime ? current : pool)
    .spec;
  const tls = spec.tls === null ? null : credentialsOf(spec.tls, certificates);
  const PoolClass = poolFor(spec.protocol);
  if (runtime.upstream instanceof PoolClass) {
    runtime.upstream.configure(spec, tls);
    return runtime.upstream;
  }
  // If the protocol has changed, retire the old pool. Its requests in flight finish normally.
  retireUpstream(runtime);
  const record = recordOutcome.bind(null, context, backend);
  const { timers, memory } = context;
  const options = { host: backend.host, port: backend.port, access: context, runtime, timers, memory, record };
  const upstreams = new PoolClass(options, spec, tls);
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

/** Closes the pooled connections of a backend that was removed from the table. */
export function retireUpstream({ upstream }: BackendRuntime): void {
  if (upstream instanceof Http1Pool || upstream instanceof Http2Pool) upstream.retire();
}
