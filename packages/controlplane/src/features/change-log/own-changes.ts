/** Describes the changes that a node undergoes even without a quorum: its readiness, addresses and own verdicts. */
import { type AddressStatus, hasProblem, NO_HEALTH_OVERLAY, type ReadyResponse, type Verdict } from '@flotilla/shared';
import { backendKey, type ReadonlyState } from '../../state-machine/index.ts';
import type { Overlay } from '../health/index.ts';
import type { WriteLine } from './flood-log.ts';

export class OwnChanges {
  readonly #write: WriteLine;
  #reasons: string | null = null;
  #overlay = NO_HEALTH_OVERLAY;
  /** By `pool/id`. */
  #deviations = new Map<string, Verdict>();
  #held = new Set<string>();

  constructor(write: WriteLine) {
    this.#write = write;
  }

  readiness({ ready, operational, reasons }: ReadyResponse): void {
    const before = this.#reasons;
    this.#reasons = reasons.join('; ');
    if (this.#reasons === before) return;
    this.#write({
      event: ready ? 'node-ready' : 'node-not-ready',
      subject: 'this node',
      text: `this node is ${ready ? 'ready' : 'not ready'}`,
      reason: this.#reasons,
      isWarning: before === '' && !operational && hasProblem({ reasons }),
      fields: {},
    });
  }

  /** `statuses` is the report of the steering process, so these lines show the effect of an assignment. */
  addresses(statuses: readonly AddressStatus[], { stale, reasons }: ReadyResponse): void {
    const before = this.#held;
    this.#held = new Set(statuses.flatMap(({ address, held }) => (held ? address : [])));
    for (const address of this.#held.symmetricDifference(before)) {
      const line = { subject: address, isWarning: false, fields: { address } };
      if (this.#held.has(address)) {
        this.#write({ ...line, event: 'address-held', text: `this node holds ${address}`, reason: '' });
        continue;
      }
      const error = statuses.find((status) => status.address === address)?.fault ?? 'it is no longer configured';
      const reason = error || reasons.join('; ') || (stale ? 'no quorum' : 'its assignment ended');
      this.#write({ ...line, event: 'address-released', text: `this node released ${address}`, reason });
    }
  }

  verdicts(overlay: Overlay, state: ReadonlyState): void {
    if (overlay.current === this.#overlay) return;
    const { down, up = [] } = (this.#overlay = overlay.current);
    const before = this.#deviations;
    this.#deviations = new Map([
      ...down
        .filter(({ joining }) => joining === undefined)
        .map(({ pool, id, isEjected }) => [backendKey(pool, id), isEjected ? 'ejected' : 'down'] as const),
      ...up.map(({ pool, id }) => [backendKey(pool, id), 'up'] as const),
    ]);
    // A node's own first success precedes every first verdict by milliseconds, which is no disagreement.
    for (const [key, own] of this.#deviations)
      if (own === 'up' && !overlay.isActive && state.verdicts.get(key)?.verdict === 'unknown')
        this.#deviations.delete(key);
    for (const key of new Set([...before.keys(), ...this.#deviations.keys()])) {
      const own = this.#deviations.get(key);
      const clusterVerdict = state.verdicts.get(key)?.verdict;
      if (own === before.get(key) || clusterVerdict === undefined) continue;
      const [pool = '', backend = ''] = key.split('/');
      const line = {
        subject: key,
        fields: { pool, backend, verdict: own, clusterVerdict, check: overlay.ownDetail(pool, backend) },
      };
      if (own === undefined) {
        const text = `this node no longer overrides the verdict on backend ${key}`;
        this.#write({ ...line, event: 'local-ended', text, reason: '', isWarning: false });
        continue;
      }
      this.#write({
        ...line,
        event: `local-${own}`,
        text: `backend ${key} is ${own} on this node`,
        reason: deviationReason(own, overlay.isActive),
        isWarning: own !== 'up' && overlay.isActive,
      });
    }
  }
}

function deviationReason(own: Verdict, isAlone: boolean): string {
  if (own === 'ejected') return 'requests or checks have failed recently';
  if (isAlone) return `its own check ${own === 'up' ? 'passes' : 'fails'}, and the cluster cannot commit verdicts`;
  return own === 'up' ? 'its own check passes, or the pool has no better backend' : 'its own check fails';
}
