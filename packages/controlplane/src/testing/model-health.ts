/** The health of one pool without sockets, timers or a log, for simulations. The opinions and verdicts follow the real rules. */
import { CONDITION_LENGTH, type ConditionTable, type PoolSpec, sharedClockMs, type Verdict } from '@flotilla/shared';
import { doPeersPass, type LateMemory, weighLateness } from '../features/health/late-checks.ts';
import { type OpinionMemory, updateOpinion } from '../features/health/opinion.ts';
import { SOFT_INTERVAL_RATIO } from '../features/health/prober.ts';
import type { Observation, VerdictRow } from '../features/health/state/tables.ts';
import { nextVerdict, tally, UNKNOWN_VERDICT } from '../features/health/state/verdict-rule.ts';
import { conditionOf } from '../features/overload/condition.ts';

type Memory = OpinionMemory & LateMemory;

const NO_PRIOR = { isKnownUp: () => false, isKnownDown: () => false };

export interface ModelCheck {
  readonly node: number;
  readonly slot: number;
  /** False if the check has timed out. */
  readonly ok: boolean;
  readonly nowMs: number;
}

export class ModelHealth {
  readonly #pool: PoolSpec;
  readonly #tables: readonly ConditionTable[];
  /** By node, then by slot. */
  readonly #memories: Memory[][];
  /** By slot, then by node. */
  readonly #observations: Map<string, Observation>[];
  readonly #rows: VerdictRow[];

  /** Each node has one table, which its proxy threads write. The slots of the backends must count up from 0. */
  constructor(pool: PoolSpec, tables: readonly ConditionTable[]) {
    this.#pool = pool;
    this.#tables = tables;
    this.#memories = tables.map(() => pool.backends.map((backend) => newMemory(pool, backend)));
    this.#observations = pool.backends.map(() => new Map());
    this.#rows = pool.backends.map(() => ({ ...UNKNOWN_VERDICT, sinceMs: 0, reason: '' }));
  }

  /** Takes the result of a check. Returns the backend's verdict, and the time until the node's next check of it. */
  record({ node, slot, ok, nowMs }: ModelCheck): { readonly verdict: Verdict; readonly pauseMs: number } {
    const { health } = this.#pool;
    const peers = this.#memories[node]!;
    const memory = peers[slot]!;
    const code = ok ? '' : 'ETIMEDOUT';
    const values = this.#tables[node]!.values.subarray(slot * CONDITION_LENGTH);
    memory.passedCount = ok ? memory.passedCount + 1 : 0;
    const result = weighLateness(memory, { ok, latencyMs: 0, detail: '' }, code, () =>
      doPeersPass(memory, peers) ? Infinity : conditionOf(values, sharedClockMs(nowMs)).sinceResponseMs,
    );
    const { isSoft, report } = updateOpinion(memory, result, code, NO_PRIOR);
    const observations = this.#observations[slot]!;
    if (report !== null) observations.set(String(node), { ...report, node: String(node), sinceMs: nowMs });
    const voters = new Set(this.#tables.keys().map(String));
    const row = (this.#rows[slot] = nextVerdict(
      this.#rows[slot]!,
      health,
      tally([...observations.values()], voters),
      nowMs,
    ));
    return { verdict: row.verdict, pauseMs: health.intervalMs * (isSoft ? SOFT_INTERVAL_RATIO : 1) };
  }
}

function newMemory({ name, health }: PoolSpec, { id, host, port }: PoolSpec['backends'][number]): Memory {
  const connection = { http2: false, proxyProtocol: 'none', tls: null, secret: () => undefined } as const;
  return {
    target: { pool: name, backend: id, host, port, health, isTrafficPort: true, ...connection },
    opinion: null,
    startingSinceMs: null,
    isStale: false,
    reportedDetail: '',
    streak: 0,
    kindStreak: 0,
    isFalling: false,
    role: 'unchanged',
    passedCount: 0,
    hasOtherFailure: false,
    lateChecksCount: 0,
  };
}
