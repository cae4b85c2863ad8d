/**
 * Publishes the differences between the cluster's verdicts and what this node uses (see local-verdicts.ts), and keeps
 * the ejections that apply only to this node.
 */
import { awaitsCheck, type HealthOverlay } from '@flotilla/shared';
import type { Publisher } from '../../publish/publisher.ts';
import { backendKey, type BackendKey, type ReadonlyState } from '../../state-machine/index.ts';
import { EJECTION_FORGET_MS } from '../../state/limits.ts';
import { OVERLAY_AFTER_MS, OVERLAY_LINGER_MS } from './limits.ts';
import { isDown, isUsable, type LocalFacts, localVerdicts } from './local-verdicts.ts';
import type { Prober } from './prober.ts';
import { checkId } from './state/checks.ts';
import { type Ejection, ejectionCap, nextEjection } from './state/observations.ts';

const NEVER_EJECTED: Ejection = { ejectionCount: 0, lastEjectedMs: 0, ejectedUntilMs: 0 };

type OverlayTarget = Pick<Publisher, 'overlay' | 'setOverlay'>;

export class Overlay {
  readonly #prober: Prober;
  readonly #publisher: OverlayTarget;
  readonly #reachesMachine: LocalFacts['reachesMachine'];
  /** Called before each update reads the results, because a node that is alone must check more backends. */
  readonly #setAlone: (isAlone: boolean) => void;
  /** By `pool/id`. */
  readonly #ejections = new Map<string, Ejection & { readonly check: number }>();
  #noQuorumSinceMs: number | null = null;
  #aloneUntilMs = -Infinity;
  /**
   * The overlay last sent to the proxy threads. While this is null, they may still have one from a previous control
   * thread.
   */
  #published: string | null = null;
  #isActive = false;
  #isIdle = false;

  constructor(
    prober: Prober,
    publisher: OverlayTarget,
    reachesMachine: LocalFacts['reachesMachine'] = () => undefined,
    setAlone: (isAlone: boolean) => void = () => undefined,
  ) {
    this.#setAlone = setAlone;
    this.#reachesMachine = reachesMachine;
    this.#prober = prober;
    this.#publisher = publisher;
  }

  /** True if the cluster has been unable to commit verdicts for so long that local probe results apply. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /** True if this node needs no verdicts, because there is no quorum and it has checked every backend itself. */
  get replacesVerdicts(): boolean {
    return this.#isActive && this.#prober.settled;
  }

  /** True if no update is needed until an opinion, a verdict, the configuration or the quorum changes. */
  get isIdle(): boolean {
    return this.#isIdle;
  }

  /** True if a change of these pools needs no update, which would read all pools. */
  staysIdle(state: ReadonlyState, pools: readonly string[], nowMs: number): boolean {
    if (!this.#isIdle) return false;
    const facts = this.#facts(state, nowMs);
    return pools.every((pool) => {
      const row = state.pools.get(pool);
      return (row === undefined ? [] : localVerdicts(facts, row)).every(
        ({ id, routed, here }) => isUsable(routed) && isUsable(here) && this.#prober.opinion(pool, id)?.ok !== false,
      );
    });
  }

  get current(): HealthOverlay {
    return this.#publisher.overlay;
  }

  /** Describes the last result of this node's own check, such as `connection refused`. */
  ownDetail(pool: string, id: string): string | undefined {
    return this.#prober.opinion(pool, id)?.detail;
  }

  /** `isOverdue` skips the wait for an election, because the log has already made no progress for longer. */
  update(state: ReadonlyState, canCommit: boolean, nowMs: number, isOverdue = false): void {
    if (canCommit) this.#noQuorumSinceMs = null;
    else if (isOverdue) this.#noQuorumSinceMs = -Infinity;
    else this.#noQuorumSinceMs ??= nowMs;
    this.#isActive = this.#noQuorumSinceMs !== null && nowMs - this.#noQuorumSinceMs >= OVERLAY_AFTER_MS;
    // The quorum may be lost again before the verdicts have caught up.
    if (this.#isActive || (!canCommit && nowMs < this.#aloneUntilMs)) this.#aloneUntilMs = nowMs + OVERLAY_LINGER_MS;
    this.#setAlone(nowMs < this.#aloneUntilMs);
    // After a restart without a quorum, keep the threads' previous overlay until all backends have been probed.
    if (this.#published === null && !canCommit && !this.replacesVerdicts) return;
    for (const [key, { check, lastEjectedMs }] of this.#ejections)
      if (check !== checkId(state, key) || nowMs - lastEjectedMs > EJECTION_FORGET_MS) this.#ejections.delete(key);
    const facts = this.#facts(state, nowMs);
    const down: HealthOverlay['down'][number][] = [];
    const up: BackendKey[] = [];
    let isDisputed = false;
    for (const [pool, row] of state.pools.entries()) {
      for (const { id, routed, here } of localVerdicts(facts, row)) {
        const own = this.#prober.opinion(pool, id)?.ok;
        isDisputed ||= isUsable(routed) ? own === false : own === true || !isPlainlyDown(state, pool, id);
        if (isDown(here)) {
          if (routed !== here || (this.#isActive && own === false))
            down.push({ pool, id, ...(here === 'busy' && { isBusy: true }) });
        } else if (isUsable(here) && !isUsable(routed)) up.push({ pool, id });
        else if (!isUsable(here) && isUsable(routed))
          down.push({ pool, id, ...(here !== 'held' && awaitsCheck(here) ? { joining: here } : { isEjected: true }) });
      }
    }
    this.#isIdle = canCommit && !facts.isAlone && !isDisputed && down.length + up.length + this.#ejections.size === 0;
    const serialized = JSON.stringify([down, up]);
    if (serialized === this.#published) return;
    this.#published = serialized;
    this.#publisher.setOverlay({ down, up });
  }

  /** Ejects a backend on this node with the next update, if the pool's limits allow it. Returns true if they do. */
  eject(state: ReadonlyState, { pool, id }: BackendKey, nowMs: number): boolean {
    const row = state.pools.get(pool);
    if (row === undefined || row.outlier === null) return false;
    const key = backendKey(pool, id);
    const facts = this.#facts(state, nowMs);
    if (facts.isEjectedHere(key)) return false;
    const all = localVerdicts(facts, row);
    const usable = all.filter(({ here }) => isUsable(here));
    if (!usable.some((item) => item.id === id) || !usable.some((item) => item.id !== id && item.isEnabled))
      return false;
    const ejectedCount = all.filter(({ here }) => here === 'ejected').length;
    if (ejectedCount >= ejectionCap(all.length, row.outlier.maxEjectedRatio)) return false;
    const ejection = nextEjection(this.#ejections.get(key) ?? NEVER_EJECTED, row.outlier.baseEjectionMs, nowMs);
    this.#ejections.set(key, { ...ejection, check: checkId(state, key) });
    return true;
  }

  #facts(state: ReadonlyState, nowMs: number): LocalFacts {
    return {
      state,
      isAlone: nowMs < this.#aloneUntilMs,
      checks: this.#prober,
      reachesMachine: this.#reachesMachine,
      isEjectedHere: (key) => (this.#ejections.get(key)?.ejectedUntilMs ?? -Infinity) > nowMs,
    };
  }
}

/** True if the backend cannot become usable, even as a last resort, without a change of its verdict. */
function isPlainlyDown({ verdicts, meta }: ReadonlyState, pool: string, id: string): boolean {
  const row = verdicts.get(backendKey(pool, id));
  return row?.probe === 'down' && row.holdUntilMs <= meta.logTimeMs;
}
