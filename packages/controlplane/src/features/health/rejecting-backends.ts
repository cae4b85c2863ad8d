/** Lists the backends that pass this node's check, although their response shows that they reject all clients. */
import { isInService, isRejection } from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import type { Opinion } from './opinion.ts';
import type { Prober } from './prober.ts';

export class RejectingBackends {
  /** Only these are read again, so that healthy backends cost nothing. */
  readonly #suspects = new Map<string, Opinion>();

  note(opinion: Opinion): void {
    if (isRejection(opinion.detail)) this.#suspects.set(backendKey(opinion.pool, opinion.backend), opinion);
  }

  findings(state: ReadonlyState, prober: Prober): Finding[] {
    return [...this.#suspects].flatMap(([subject, { pool, backend }]): Finding[] => {
      const config = state.backends.get(subject)?.config;
      const { ok = false, detail = '' } = prober.opinion(pool, backend) ?? {};
      if (config === undefined) this.#suspects.delete(subject);
      if (config === undefined || !ok || !isRejection(detail) || !isInService(config)) return [];
      return [{ code: 'backend-rejecting', subject, summary: `Backend ${subject} responds with ${detail}` }];
    });
  }
}
