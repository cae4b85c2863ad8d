/** Finds the pools and the node that refuse clients for lack of capacity. Pure: the time is a parameter. */
import { type AccessRecord, isOutcomeName, type OutcomeName, problemId } from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import { explain } from './site-findings.ts';

/** Refusals are an overload if there are this many over this time. It ends after a pause. */
const OVERLOAD = { refusalsCount: 10, spanMs: 5_000, pauseMs: 15_000 };

const POOL_OVERLOADS: readonly OutcomeName[] = ['queue-full', 'queue-timeout'];
const NODE_OVERLOADS: readonly OutcomeName[] = ['overload', 'max-connections', 'max-open-files', 'no-socket'];

interface Series {
  readonly finding: Finding & { readonly sinceMs: number };
  readonly firstClient: string;
  hasOtherClients: boolean;
  count: number;
  lastMs: number;
}

export class Refusals {
  readonly #nodeId: string;
  /** By problem id. */
  readonly #series = new Map<string, Series>();

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  add({ outcome, retried, client, pool = '' }: AccessRecord, nowMs: number): void {
    if (retried === true || !isOutcomeName(outcome)) return;
    const isOfPool = POOL_OVERLOADS.includes(outcome);
    if (!isOfPool && !NODE_OVERLOADS.includes(outcome)) return;
    const [code, subject] = isOfPool
      ? (['pool-overloaded', pool] as const)
      : (['node-overloaded', this.#nodeId] as const);
    const series = this.#series.getOrInsertComputed(problemId(code, subject), () => {
      const summary = `${isOfPool ? 'Pool' : 'Node'} ${subject} is overloaded (${outcome}): ${explain(outcome)}`;
      const finding = { code, subject, summary, sinceMs: nowMs };
      return { finding, firstClient: client, hasOtherClients: false, count: 0, lastMs: 0 };
    });
    series.hasOtherClients ||= client !== series.firstClient;
    series.count++;
    series.lastMs = nowMs;
  }

  /** A pool's queue refuses its heaviest client first, so one refused client is a warning. A full node refuses all clients. */
  findings(nowMs: number): Finding[] {
    for (const [id, { lastMs }] of this.#series) if (nowMs - lastMs > OVERLOAD.pauseMs) this.#series.delete(id);
    return [...this.#series.values()]
      .filter(
        ({ finding, count, lastMs }) => count >= OVERLOAD.refusalsCount && lastMs - finding.sinceMs >= OVERLOAD.spanMs,
      )
      .map(({ finding, firstClient, hasOtherClients }) =>
        hasOtherClients || finding.code === 'node-overloaded'
          ? { ...finding, severity: 'critical', effect: 'Some clients are refused.' }
          : { ...finding, severity: 'warning', effect: `Only the client ${firstClient} is refused.` },
      );
  }
}
