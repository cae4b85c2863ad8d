/** Tells the control thread about backends whose consecutive errors have reached the limit of their pool's `outlier`. */
import { OUTLIER_REPORT_MS } from '../listeners/limits.ts';
import type { Backend, BackendRuntime } from '../routing/table.ts';
import type { ControlLink } from './control-link.ts';

/** The reports are rate-limited, because every further error also exceeds the limit. */
export function outlierReports(link: Pick<ControlLink, 'send'>): (backend: Backend) => void {
  const reportedMs = new WeakMap<BackendRuntime, number>();
  return ({ pool, id, runtime }) => {
    const nowMs = performance.now();
    if (nowMs - (reportedMs.get(runtime) ?? -Infinity) < OUTLIER_REPORT_MS) return;
    reportedMs.set(runtime, nowMs);
    link.send({ type: 'outlier', pool, backend: id, consecutiveErrors: runtime.consecutiveErrors });
  };
}
