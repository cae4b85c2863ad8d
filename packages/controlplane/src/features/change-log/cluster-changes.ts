/** Describes changes of the replicated state: verdicts, holders of addresses, and the condition of other nodes. */
import { conditionOf, reword, STALLED_REASON, type Verdict } from '@flotilla/shared';
import { backendKey, type Changes, type ReadonlyState } from '../../state-machine/index.ts';
import { addressLease, singleAddresses } from '../steering/state/index.ts';
import type { WriteLine } from './flood-log.ts';

const isFailure = (verdict: Verdict): boolean => verdict === 'down' || verdict === 'ejected';

export class ClusterChanges {
  readonly #nodeId: string;
  readonly #write: WriteLine;
  /** The backends whose last line reported a failure, by `pool/id`. */
  readonly #failed = new Map<string, Verdict>();
  /** The lease in the last line about each address, by its name. */
  #leases = new Map<string, { readonly holder: string; readonly token: number } | undefined>();
  /** The event of the last line about each peer. */
  readonly #peers = new Map<string, string>();

  constructor(nodeId: string, write: WriteLine) {
    this.#nodeId = nodeId;
    this.#write = write;
  }

  /** Reports how the state differs from the lines so far, if the changes in between are old or unknown. */
  reconcile(state: ReadonlyState): void {
    this.reconcileVerdicts(state);
    this.#addresses(state, () => 'found while catching up with the cluster');
    for (const id of new Set([...this.#peers.keys(), ...state.members.sortedKeys()])) this.#peer(state, id);
  }

  reconcileVerdicts(state: ReadonlyState): void {
    for (const [key, { verdict, reason, sinceMs }] of state.verdicts.entries()) {
      const from = this.#failed.get(key);
      if (from === undefined ? isFailure(verdict) : from !== verdict)
        this.#verdict(state, key, { verdict, reason, since: new Date(sinceMs).toISOString() });
    }
  }

  apply(state: ReadonlyState, { verdicts, members, notices, config }: Changes): void {
    for (const { pool, id, from, to, reason } of verdicts)
      this.#verdict(state, backendKey(pool, id), { from, verdict: to, reason });
    if (config) for (const key of this.#failed.keys()) if (!state.verdicts.has(key)) this.#failed.delete(key);
    for (const id of members) this.#peer(state, id);
    if (notices.leases === undefined) return;
    const ends = new Map(notices.leaseEnds);
    this.#addresses(
      state,
      (lease, from) => ends.get(lease) ?? (from ? `the lease of ${from} ended` : 'it had no holder'),
    );
  }

  #verdict(
    state: ReadonlyState,
    key: string,
    { reason, ...change }: { verdict: Verdict; reason: string; from?: Verdict; since?: string },
  ): void {
    const { verdict, from } = change;
    if (isFailure(verdict)) this.#failed.set(key, verdict);
    else this.#failed.delete(key);
    const [pool, backend] = key.split('/');
    const config = state.backends.get(key)?.config;
    this.#write({
      event: `backend-${verdict}`,
      subject: key,
      text: `backend ${key} is ${verdict}`,
      reason: reword(reason),
      // Failed checks are expected while a backend is starting or out of service.
      isWarning: isFailure(verdict) && from !== 'unknown' && config?.state === 'enabled',
      fields: { pool, backend, address: config?.address, ...change },
      occurrence: state.verdicts.get(key)?.sinceMs,
    });
  }

  #addresses(state: ReadonlyState, reasonOf: (lease: string, from: string | null) => string): void {
    const before = this.#leases;
    this.#leases = new Map();
    for (const { name, address } of singleAddresses(state)) {
      const lease = addressLease(address);
      const [previous, current] = [before.get(lease), state.leases.get(lease)];
      const [from, holder] = [previous?.holder ?? null, current?.holder ?? null];
      this.#leases.set(lease, current);
      if (holder === from) continue;
      this.#write({
        event: holder === null ? 'address-unassigned' : 'address-assigned',
        subject: address,
        text: `address ${address} (${name}) ${holder === null ? 'has no holder' : `is assigned to ${holder}`}`,
        reason: reword(reasonOf(lease, from)),
        isWarning: holder === null,
        fields: { address, from, holder },
        occurrence: (current ?? previous)?.token,
      });
    }
  }

  #peer(state: ReadonlyState, id: string): void {
    if (id === this.#nodeId) return;
    // A node that is starting or returning has no row until it announces itself.
    if (!state.members.has(id) && !this.#peers.has(id)) return;
    const [event, text, reason] = peerCondition(state, id);
    if (event === this.#peers.get(id)) return;
    if (state.members.has(id)) this.#peers.set(id, event);
    else this.#peers.delete(id);
    const isWarning = event === 'peer-down' && !state.drains.has(id);
    // A removed node has no row, and removals are rare enough for the minute to tell them apart.
    const occurrence = state.members.get(id)?.aliveSinceMs ?? Math.floor(state.meta.logTimeMs / 60_000);
    this.#write({
      event,
      subject: id,
      text: `node ${id} ${text}`,
      reason,
      isWarning,
      fields: { peer: id },
      occurrence,
    });
  }
}

function peerCondition({ members }: ReadonlyState, id: string): [event: string, text: string, reason: string] {
  const row = members.get(id);
  if (row === undefined) return ['peer-removed', 'is no longer a member', ''];
  if (!row.alive) {
    const condition = conditionOf(row);
    const reason = condition === 'stopped' ? 'it was stopped' : 'it does not respond to the leader';
    return ['peer-down', 'is down', condition === 'stalled' ? STALLED_REASON : reason];
  }
  return row.ready ? ['peer-ready', 'is ready', ''] : ['peer-not-ready', 'is not ready', row.reasons.join('; ')];
}
