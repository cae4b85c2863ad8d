/** Counts the errors of a backend and checks that it is still in service, for client requests and subrequests. */
import type { DataplaneContext } from '../base/context.ts';
import type { Backend, Pool } from '../routing/table.ts';

interface BackendRequest {
  readonly backend: Backend | null;
  readonly pool: Pool | null;
  readonly engine: { readonly context: DataplaneContext };
}

/** Updates the backend's count of consecutive errors, and reports the backend if it reaches the outlier limit. */
export function recordOutcome(request: BackendRequest, failed: boolean, hadResponded = false): void {
  const { backend, pool } = request;
  if (backend === null || pool === null) return;
  const { runtime } = backend;
  if (!failed) {
    runtime.penalty.responded();
    runtime.countSuccess();
    return;
  }
  runtime.penalty.failed(request.engine.context.nowMs(), hadResponded);
  runtime.countError(hadResponded);
  const { outlier } = pool.spec;
  if (outlier !== null && runtime.consecutiveErrors >= outlier.consecutiveErrors)
    request.engine.context.reportOutlier(backend);
}

/** Looks up a previously chosen backend. Returns null if it was removed, changed address or is in maintenance. */
export function stillConfigured(pool: Pool | null, backend: Backend | null): Backend | null {
  const current = pool === null || backend === null ? null : pool.backend(backend.id);
  return current !== null && current.runtime === backend?.runtime && current.spec.state !== 'maintenance'
    ? current
    : null;
}
