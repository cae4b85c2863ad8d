/** Runs while there are active guards: every node collects its counts often, and the leader judges those of all nodes. */
import { isObject, type NodeReports } from '@flotilla/shared';
import { logFailure } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import { isAffectedList } from '../overload/index.ts';
import { ResponseFeed } from './response-feed.ts';
import { GUARD_CALLER, ShiftTraffic } from './shift-traffic.ts';
import { POLL_MS, POLL_TIMEOUT_MS } from './state/limits.ts';
import { GuardSupervisor, type Report } from './state/index.ts';
import { joinDetails } from './state/series.ts';

/** The state of one term of leadership. */
class Term {
  readonly supervisor = new GuardSupervisor();
  readonly cursors = new Map<string, string>();
  readonly bindErrors = new Map<string, NodeReports['bindErrors'] | null>();
  /** The nodes whose response is outstanding. A slow node must not delay the verdict. */
  readonly polled = new Set<string>();
  readonly reports: Report[] = [];
  /** The first responses have the time before the change, so nothing is judged until each node has responded or failed. */
  readonly tried = new Set<string>();
  /** By the revision of the guard. */
  readonly shifts = new Map<number, ShiftTraffic>();
  /** By `stepRevision`. */
  readonly feeds = new Map<number, ResponseFeed>();
  isProposing = false;
}

export class GuardLoop {
  readonly #node: NodeServices;
  readonly #host: ClusterHost;
  readonly #readOwn: (cursor: string) => NodeReports;
  readonly #timer = setInterval(() => this.#round(), POLL_MS);
  /** Runs after the proxy threads have got the change, so that their counts start with it. */
  readonly #firstRound = setImmediate(() => this.#round());
  #term: Term | null = null;

  constructor(node: NodeServices, host: ClusterHost, readOwn: (cursor: string) => NodeReports) {
    this.#node = node;
    this.#host = host;
    this.#readOwn = readOwn;
  }

  close(): void {
    clearInterval(this.#timer);
    clearImmediate(this.#firstRound);
  }

  #round(): void {
    const { state, nodeId } = this.#host;
    const isWatching = [...state.guards.entries()].some(([, { watchUntilMs }]) => watchUntilMs !== null);
    if (isWatching) this.#node.publisher.collectRoutes();
    if (this.#node.gate.member === null || this.#host.status().role !== 'leader') return void (this.#term = null);
    const term = (this.#term ??= new Term());
    const nodes = [...state.members.entries()].flatMap(([id, { alive }]) =>
      isWatching && (alive || id === nodeId) ? id : [],
    );
    // A member that has left is no longer polled, so its last port errors would never end.
    for (const id of term.bindErrors.keys()) if (!state.members.has(id)) term.bindErrors.delete(id);
    for (const id of nodes) if (!term.polled.has(id)) void this.#poll(term, id);
    this.#compareShifts(term, nodes);
    term.supervisor.probes = this.#node.gate.member.optionalService('probes');
    this.#fetchResponses(term, nodes);
    if (term.isProposing) return;
    const isComplete = nodes.every((id) => term.tried.has(id));
    const proposals = term.supervisor.review(state, term.reports.splice(0), term.bindErrors, performance.now());
    term.isProposing = true;
    void (async () => {
      for (const proposal of proposals) {
        if (proposal.type === 'guard.baseline' && !isComplete) continue;
        const { changed } = await this.#host.proposeAsLeader(proposal);
        if (changed && proposal.type !== 'guard.baseline') this.#logDecision(proposal.revision);
      }
    })()
      .catch((error: unknown) => logFailure(this.#node.log, error, 'a guard has to wait'))
      .finally(() => (term.isProposing = false));
  }

  #compareShifts({ shifts, supervisor }: Term, nodes: readonly string[]): void {
    const { guards, guardedChanges, pools } = this.#host.state;
    supervisor.comparisons.clear();
    for (const revision of shifts.keys()) if (!guardedChanges.has(String(revision))) shifts.delete(revision);
    for (const row of [...guardedChanges.keys()].flatMap((key) => guards.get(key) ?? [])) {
      const { revision, shift } = row;
      if (shift === null) continue;
      const traffic = shifts.getOrInsertComputed(revision, () => new ShiftTraffic(this.#node, row, shift));
      void traffic.update(nodes, shift.percent, Boolean(pools.get(shift.to)?.affinity));
      supervisor.comparisons.set(revision, traffic.comparison);
    }
  }

  #fetchResponses({ feeds, supervisor }: Term, nodes: readonly string[]): void {
    const wanted = supervisor.wantedRoutes();
    for (const step of feeds.keys()) if (!wanted.has(step)) feeds.delete(step);
    for (const [step, routes] of wanted)
      feeds
        .getOrInsertComputed(step, () => new ResponseFeed(this.#node))
        .read(nodes, routes)
        .then((slices) => slices && supervisor.addResponses(this.#host.state, step, slices, performance.now()))
        .catch((error: unknown) => logFailure(this.#node.log, error, 'cannot compare the responses for a guard'));
  }

  async #poll(term: Term, id: string): Promise<void> {
    const cursor = term.cursors.get(id) ?? '';
    const call = {
      method: 'GET',
      path: `/v1/traffic/reports?cursor=${cursor}`,
      caller: GUARD_CALLER,
      timeoutMs: POLL_TIMEOUT_MS,
      keepAlive: true,
    } as const;
    term.polled.add(id);
    term.bindErrors.getOrInsert(id, null);
    try {
      const response = id === this.#host.nodeId ? this.#readOwn(cursor) : await this.#node.api.callMember(id, call);
      if (!isNodeReports(response)) throw new Error('unknown response');
      const nowMs = performance.now();
      for (const { ageMs, revision, listeners, ...rows } of response.items)
        term.reports.push({ revision, listeners, routes: joinDetails(rows), atMs: nowMs - ageMs });
      term.cursors.set(id, response.cursor);
      term.bindErrors.set(id, response.bindErrors);
      term.supervisor.affected.set(id, response.affected ?? []);
    } catch (error) {
      term.bindErrors.set(id, null);
      term.supervisor.affected.delete(id);
      logFailure(this.#node.log, error, 'cannot fetch the counts for a guard', { peer: id });
    } finally {
      term.polled.delete(id);
      term.tried.add(id);
    }
  }

  #logDecision(revision: number): void {
    const { status, cause = null, evidence } = this.#host.state.guards.get(String(revision)) ?? {};
    if (cause !== null) this.#node.log.warn({ revision, status, cause, evidence }, 'a guard has rejected a change');
  }
}

/** An unrelated server may be listening at a peer's address. */
function isNodeReports(response: unknown): response is NodeReports {
  if (!isObject(response)) return false;
  const { cursor, items, bindErrors, affected } = response;
  const isRows = (rows: unknown): boolean =>
    isObject(rows) && Object.values(rows).every((row) => Array.isArray(row) && row.every(Number.isSafeInteger));
  const isReport = (item: unknown): boolean =>
    isObject(item) &&
    [item['ageMs'], item['revision']].every(Number.isSafeInteger) &&
    isRows(item['routes']) &&
    isRows(item['details'] ?? {}) &&
    isRows(item['listeners']);
  return (
    typeof cursor === 'string' &&
    /^[\w-]+$/.test(cursor) &&
    isObject(bindErrors) &&
    isAffectedList(affected) &&
    Array.isArray(items) &&
    items.every(isReport)
  );
}
