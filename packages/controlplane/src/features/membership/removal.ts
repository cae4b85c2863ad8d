/**
 * Detects that this node was removed from its cluster, and then drains its traffic. A node that was down during its
 * removal finds out when its peers reject it and report a configuration without it. The removal is recorded on
 * disk, because the peers cannot confirm it again if they are down or have new credentials. The node serves again only
 * if a quorum has it as a member. A node that expired or left does not count as removed.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DATA_FILES, errorText } from '@flotilla/shared';
import { alignedInterval } from '@flotilla/shared/runtime';
import { replicasOf } from '../../host/cluster-host.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { readSuccessor } from '../../recovery/successor.ts';
import { DRAIN_DEADLINE_DEFAULT_MS, type DrainRow } from '../../state-machine/index.ts';
import { REMOVED } from '../../views/readiness.ts';
import { propagationMs } from '../configuration/state/index.ts';
import type { Healing } from './healing.ts';
import { REMOVAL_QUERIED_COUNT, SEARCH_EVERY_MS } from './limits.ts';
import { mayBeAbsent } from './returning.ts';

export class Removal {
  /** Whether this node has read the log in an external store, and was not allowed to rejoin. */
  isRefused = false;
  readonly #node: NodeServices;
  readonly #member: Member;
  readonly #healing: Healing;
  readonly #stopTimer: () => void;
  readonly #file: string;
  #isClosed = false;
  #isQuerying = false;
  #sinceMs: number | null = null;
  /** False once the removed node has drained. */
  #accepts = true;

  constructor(node: NodeServices, member: Member, healing: Healing) {
    this.#node = node;
    this.#member = member;
    this.#healing = healing;
    const { host } = member;
    this.#file = join(node.settings.dataDir, DATA_FILES.removed);
    if (existsSync(this.#file) && readFileSync(this.#file, 'utf8') === host.raft.replica) {
      host.isRemoved = true;
      this.#sinceMs = -Infinity;
      this.#accepts = false;
      node.log.error(REMOVED);
    }
    host.raft.on('conf', () => {
      if (!this.#isJoining) this.#update(false);
    });
    this.#stopTimer = alignedInterval(SEARCH_EVERY_MS, () => void this.#check());
  }

  close(): void {
    this.#isClosed = true;
    this.#stopTimer();
  }

  /** A local drain that the proxy threads apply like a committed one. Null while this node is a member. */
  get drain(): Pick<DrainRow, 'phase' | 'phaseSinceMs' | 'deadlineMs'> | null {
    if (this.#sinceMs === null) return null;
    const { state } = this.#member.host;
    const isOver = performance.now() - this.#sinceMs >= propagationMs(state);
    const phaseSinceMs = state.meta.logTimeMs;
    return { phase: isOver ? 'draining' : 'withdrawing', phaseSinceMs, deadlineMs: DRAIN_DEADLINE_DEFAULT_MS };
  }

  /** Whether this replica is new, in which case its peers may legitimately not list it. */
  get #isJoining(): boolean {
    return (this.#member.blank && !this.#member.tasks.caughtUp) || this.#healing.isCatchingUp;
  }

  async #check(): Promise<void> {
    if (this.#isQuerying) return;
    this.#isQuerying = true;
    try {
      this.#update(await this.#confirmWithPeers());
    } finally {
      this.#isQuerying = false;
    }
  }

  #update(isConfirmedByPeers: boolean): void {
    if (this.#isClosed) return;
    const { host, feed } = this.#member;
    // Until this node has caught up, its configuration may be from an old log.
    const { caughtUp } = this.#member.tasks;
    const { conf, quorum } = host.status();
    const isListed = this.#isAmong(replicasOf(conf));
    const isMember = caughtUp && isListed && quorum;
    const isDropped = !isListed && (this.isRefused || (caughtUp && !mayBeAbsent(host, host.raft.replica)));
    const isRemoved = !isMember && (host.isRemoved || isConfirmedByPeers || isDropped);
    if (isRemoved !== host.isRemoved) this.#record(isRemoved);
    else if (!isRemoved) return;
    this.#accepts =
      !isRemoved || (this.#accepts && !(this.drain?.phase === 'draining' && this.#node.publisher.drained));
    this.#member.reconcileDrain();
    feed.accept(this.#accepts);
  }

  /** A node that heals stays a member while its successor takes the place of this replica. */
  #isAmong(replicas: readonly string[]): boolean {
    if (replicas.includes(this.#member.host.raft.replica)) return true;
    return replicas.includes(readSuccessor(this.#node.settings.dataDir)?.successor ?? '');
  }

  #record(isRemoved: boolean): void {
    const { host } = this.#member;
    const { log } = this.#node;
    host.isRemoved = isRemoved;
    this.#sinceMs = isRemoved ? performance.now() : null;
    if (isRemoved) log.error(REMOVED);
    try {
      if (isRemoved) writeFileSync(this.#file, host.raft.replica, { mode: 0o600, flush: true });
      else rmSync(this.#file, { force: true });
    } catch (error) {
      log.warn({ reason: errorText(error) }, 'cannot record on disk whether this node is a member');
    }
  }

  /**
   * Whether the peers confirm the removal. A peer rejects this node only if its configuration is at least as new as
   * this node's; one that merely lags behind accepts it.
   */
  async #confirmWithPeers(): Promise<boolean> {
    const { host, options } = this.#member;
    const { leader } = host.status();
    if (host.isRemoved || leader !== null || this.#isJoining) return false;
    const requests = options
      .contacts()
      .flatMap(({ faults }) => faults.filter(({ why }) => why === 'NOT_MEMBER'))
      .slice(0, REMOVAL_QUERIED_COUNT)
      .map(({ place }) => options.membersBy(place).catch((): readonly string[] => []));
    const responses = (await Promise.all(requests)).filter((members) => members.length > 0);
    return responses.length > 0 && responses.every((members) => !this.#isAmong(members));
  }
}
