/**
 * Decides what the result of an attempt means for its backend. No other code records suspicion, penalties or errors.
 * `docs/load-balancing.md` shows the same table to users.
 *
 * A failure that any client can cause must never count toward an ejection.
 */
import type { DataplaneContext } from '../base/context.ts';
import { SUSPECT_MS } from '../limits.ts';
import type { Backend } from '../routing/table.ts';

type Effect = 'add' | 'clear' | 'keep';

export interface Outcome {
  /** All algorithms skip a suspect backend if another one is available. */
  readonly suspicion: Effect;
  /** Only load-aware algorithms avoid a backend that has a penalty. */
  readonly penalty: Effect;
  /** Consecutive errors eject a backend if its pool has `outlier`. */
  readonly errors: Effect;
}

export const OUTCOME = {
  /** An HTTP connection was established. */
  connected: { suspicion: 'clear', penalty: 'keep', errors: 'keep' },
  connectFailed: { suspicion: 'add', penalty: 'add', errors: 'add' },
  /** A response head with a status below 500 arrived. */
  responded: { suspicion: 'keep', penalty: 'clear', errors: 'clear' },
  /** A 5xx status, a reset, a broken body, or a timeout of the pool or the listener. */
  failed: { suspicion: 'keep', penalty: 'add', errors: 'add' },
  /** A failure that the client, or the timeout of a single route or filter, may have caused. */
  possiblyFailed: { suspicion: 'keep', penalty: 'add', errors: 'keep' },
  /** The suspicion stays, because it may concern the UDP port of the same backend. */
  streamConnected: { suspicion: 'keep', penalty: 'keep', errors: 'clear' },
  /** There is no penalty, because the backend of a one-way protocol never sends the data that would end it. */
  streamConnectFailed: { suspicion: 'add', penalty: 'keep', errors: 'add' },
  streamResponded: { suspicion: 'keep', penalty: 'clear', errors: 'keep' },
  /** A datagram was refused, or a backend for whose restart clients are waiting still refuses connections. */
  unreachable: { suspicion: 'add', penalty: 'keep', errors: 'keep' },
} as const satisfies Record<string, Outcome>;

interface Details {
  /** The status of the response head, if that has been recorded and the body has failed afterwards. */
  readonly afterStatus?: number;
  readonly suspectMs?: number;
}

export function recordOutcome(
  context: Pick<DataplaneContext, 'nowMs' | 'table' | 'reportOutlier'>,
  backend: Backend | null,
  { suspicion, penalty, errors }: Outcome,
  details?: Details,
): void {
  const status = details?.afterStatus ?? 0;
  // The head of a 5xx response has already been counted as a failure.
  if (backend === null || status >= 500) return;
  const { runtime } = backend;
  if (suspicion === 'clear') runtime.suspectUntilMs = 0;
  else if (suspicion === 'add') runtime.suspectUntilMs = context.nowMs() + (details?.suspectMs ?? SUSPECT_MS);
  if (penalty === 'clear') runtime.penalty.responded();
  else if (penalty === 'add') runtime.penalty.failed(context.nowMs(), status !== 0);
  if (errors === 'clear') runtime.countSuccess();
  else if (errors === 'add') {
    runtime.countError(status !== 0);
    const pool = context.table().pools.get(backend.pool);
    const limit = pool?.spec.outlier?.consecutiveErrors ?? 0;
    // Reports name a backend by its ID, so late failures of its previous address must not be reported.
    if (limit > 0 && runtime.consecutiveErrors >= limit && pool?.backend(backend.id)?.runtime === runtime)
      context.reportOutlier(backend);
  }
}
