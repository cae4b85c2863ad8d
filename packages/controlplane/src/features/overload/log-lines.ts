/** The log lines that say what a node does with a backend of an adaptive pool, and why. */
import type { BackendEvent } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';

const PERCENT = 100;

export function logEvent(log: Logger, event: BackendEvent): void {
  const { pool, backend } = event;
  if (event.event === 'overloaded')
    log.warn(
      { pool, backend, limit: event.limit },
      'a backend has no free worker, so further requests wait in the queue',
    );
  else if (event.event === 'recovered')
    log.info({ pool, backend }, 'a backend gets its share again, because it serves well');
  else if (event.event === 'pardoned')
    log.info({ pool, backend }, 'a backend gets its share again, because the others do no better');
  else if (event.event === 'avoided') {
    const { reason, badCount, count, peersRatio } = event;
    const what = reason === 'errors' ? 'failed' : 'were late';
    const detail = `${badCount} of its last ${count} requests ${what}, but ${Math.round(peersRatio * PERCENT)} % on the others`;
    log.warn({ pool, backend, reason, detail }, 'avoiding a backend, because it serves worse than the others');
  }
}
