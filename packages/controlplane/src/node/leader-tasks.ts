/**
 * What only the leader does, so that it is done once: log time, the cluster's secrets, the first configuration, who is
 * alive, promotion of learners, phases of drains, backends that are found by name. Every duty is idempotent: two leaders in
 * turn may both do it.
 */
import { randomBytes } from 'node:crypto';
import type { Divergence } from '@flotilla/raft';
import { errorText, FlotillaError } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import { affinityKeyBytes, leaderTickMs, livenessCheckMs, transferTimeoutMs } from '../limits.ts';
import { type Sealing, sealDraft } from '../secrets/seal-draft.ts';
import {
  clusterLevel,
  commandLevel,
  differences,
  findAhead,
  heldAddresses,
  type Inspection,
  raisableLevel,
  readFence,
} from '../state-machine/index.ts';
import { BackendDrains } from '../features/configuration/backend-drains.ts';
import { refuseControlCharacters } from '../features/configuration/control-characters.ts';
import { refuseDnsErrors } from '../features/configuration/dns-errors.ts';
import { drainStep } from '../features/membership/drain.ts';
import { type ClusterHost, nameOf } from '../host/cluster-host.ts';
import { HandOver } from './full-disk.ts';
import { Forgetting } from '../features/membership/member-expiry.ts';
import { countsAsAlive } from '../features/membership/liveness.ts';
import { promoteReady, replicasOf } from '../features/membership/membership.ts';
import type { Peers } from '../rpc/peers.ts';
import { Discovery } from '../features/discovery/discovery.ts';
import { replaceFenced, soundHeir } from '../features/membership/replacement.ts';

export interface LeaderDutiesOptions {
  readonly host: ClusterHost;
  readonly peers: Peers;
  /** This node's own view of itself, for its own drain. */
  readonly self: () => { readonly connections: number; readonly drained: boolean };
  readonly seedConfig: unknown;
  readonly sealing: Sealing;
  /** Members that are away for longer leave the list, where no majority is needed; 0: never. */
  readonly forgetAfterMs: number;
  readonly log: Logger;
}

export class LeaderDuties {
  readonly #options: LeaderDutiesOptions;
  readonly #discovery: Discovery;
  readonly #timer: NodeJS.Timeout;
  readonly #handOver: HandOver;
  readonly #forgetting: Forgetting;
  readonly #backendDrains: BackendDrains;
  #busy = false;
  #lastTickMs = -Infinity;
  #seedRefused = false;
  /** Replicas whose state differs, until they are fenced. */
  readonly #diverged = new Map<string, Divergence>();
  /** The term that this node leads, null where it does not; and since when it was noticed. */
  #term: number | null = null;
  #leadsSinceMs = 0;
  /** The term for which this node holds everything that was committed before it. */
  #completeTerm = 0;

  constructor(options: LeaderDutiesOptions) {
    this.#options = options;
    this.#discovery = new Discovery(options.host, options.log);
    this.#handOver = new HandOver(options.host, options.peers, options.log);
    this.#forgetting = new Forgetting(options.host, options.forgetAfterMs);
    this.#backendDrains = new BackendDrains(options.host);
    this.#timer = setInterval(() => this.run(), livenessCheckMs);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** Found while this node leads; who follows it finds the same by itself. */
  diverged(divergence: Divergence): void {
    this.#diverged.set(divergence.replica, divergence);
    this.run();
  }

  /** A fenced replica told what its state looks like: the leader says where that differs from its own. */
  compare({ id, replica, sections }: Inspection): void {
    const { host, log } = this.#options;
    const ours = host.machine.inspection(id);
    if (host.status().role !== 'leader' || id === host.nodeId || ours === undefined) return;
    const differs = differences(ours, sections);
    const where = differs === '' ? 'nothing any more' : differs;
    log.error({ id, replica, where }, 'differences between the state of a fenced node and this node');
    host.proposeOwn({ type: 'fence.explain', id, replica, differs }).catch((error: unknown) => {
      log.debug({ reason: errorText(error) }, 'cannot report the differences yet');
    });
  }

  /** Also called at once when this node becomes leader. */
  run(): void {
    const status = this.#options.host.status();
    // Beside the other duties: those are commands, which it refuses itself.
    if (status.role === 'leader' && status.disk.full) void this.#handOver.run();
    if (this.#busy) return;
    if (status.role !== 'leader') this.#term = null;
    else if (status.term !== this.#term) {
      this.#term = status.term;
      this.#leadsSinceMs = performance.now();
    }
    if (status.role !== 'leader' || !status.quorum) return;
    this.#busy = true;
    void this.#all().finally(() => (this.#busy = false));
  }

  /** One after the other, each by itself: what cannot be done, however often it is tried, must not hold up log time. */
  async #all(): Promise<void> {
    const { host, log } = this.#options;
    if (!(await this.#complete())) return;
    this.#discovery.run();
    const duties = [
      () => this.#initialise(),
      () => this.#fences(),
      () => this.#liveness(),
      () => this.#drains(),
      () => this.#tick(),
      () => this.#raiseLevel(),
      () => this.#replace(),
      () => this.#promote(),
      () => this.#forget(),
      () => this.#backendDrains.run(),
    ];
    for (const duty of duties) {
      if (host.status().role !== 'leader') return;
      try {
        await duty();
      } catch (error) {
        log.debug({ reason: errorText(error) }, 'a leader task has to wait');
      }
    }
  }

  async #forget(): Promise<void> {
    const id = await this.#forgetting.run();
    if (id !== null) this.#options.log.info({ id }, 'removed a member that was away for long');
  }

  async #replace(): Promise<void> {
    const id = await replaceFenced(this.#options.host);
    if (id !== null) this.#options.log.warn({ id }, 'replacing a fenced replica with a new one');
  }

  /** A new leader may still be applying what others committed: to decide by half of it would undo what they did. */
  async #complete(): Promise<boolean> {
    const { host, log } = this.#options;
    const { term } = host.status();
    if (this.#completeTerm === term) return true;
    try {
      await host.read('linearizable');
      this.#completeTerm = term;
      return true;
    } catch (error) {
      log.debug({ reason: errorText(error) }, 'leader tasks wait until the state is complete');
      return false;
    }
  }

  async #promote(): Promise<void> {
    const promoted = await promoteReady(this.#options.host);
    if (promoted !== null) this.#options.log.info({ replica: promoted }, 'learner caught up; it is now a voter');
  }

  async #initialise(): Promise<void> {
    const { host, seedConfig, sealing, log } = this.#options;
    if (host.state.meta.affinityKey === '')
      await host.proposeOwn({ type: 'cluster.init', affinityKey: randomBytes(affinityKeyBytes).toString('hex') });
    if (host.revision > 0 || seedConfig === null || seedConfig === undefined || this.#seedRefused) return;
    const draft = { type: 'config.replace', document: seedConfig, ifMatch: 0 } as const;
    const ahead = findAhead(host.state, { v: 1, ...draft });
    if (ahead?.isAll === true) throw new FlotillaError('CONFLICT', ahead.message, { details: ahead.details });
    try {
      refuseControlCharacters(host, draft);
      refuseDnsErrors(host.state, draft);
      await host.proposeOwn(sealDraft(sealing, draft));
      log.info({ revision: host.revision }, 'initial configuration applied');
    } catch (error) {
      const code = (error as { code?: string }).code;
      // Only a fault of the document is final; anything else is tried again.
      if (code !== 'INVALID_CONFIG' && code !== 'TOO_LARGE') throw error;
      this.#seedRefused = true;
      log.error(
        { reason: errorText(error), details: (error as { details?: unknown }).details },
        'the initial configuration is invalid',
      );
    }
  }

  /** Whoever must not be believed must not lead either: it would answer reads, and give its state to others. */
  async #fences(): Promise<void> {
    const { host, log } = this.#options;
    const { state, raft, nodeId } = host;
    if (clusterLevel(state) < commandLevel('member.fence')) return;
    for (const [replica, { index, ours, theirs }] of this.#diverged) {
      this.#diverged.delete(replica);
      const id = nameOf(replica);
      if (state.members.get(id)?.replica !== replica || readFence(state, id)?.replica === replica) continue;
      try {
        const [digest, itsDigest] = replica === raft.replica ? [theirs, ours] : [ours, theirs];
        await host.proposeOwn({ type: 'member.fence', id, replica, index, digest, itsDigest });
        log.error({ id, index }, 'node fenced: its state differs from the other nodes');
      } catch (error) {
        this.#diverged.set(replica, { replica, index, ours, theirs });
        throw error;
      }
    }
    if (readFence(state, nodeId)?.replica !== raft.replica) return;
    const heir = soundHeir(host);
    if (heir !== null) await raft.transferLeadership(heir, { timeoutMs: transferTimeoutMs });
  }

  async #liveness(): Promise<void> {
    const { host } = this.#options;
    const { peers, linked } = host.status();
    const silentMs = new Map(peers.map((peer) => [peer.id, peer.silentMs]));
    const items: { id: string; alive: boolean }[] = [];
    for (const [id, row] of host.state.members.entries()) {
      const facts = {
        wasAlive: row.alive,
        silentMs: silentMs.get(row.replica) ?? Infinity,
        linked: linked.includes(row.replica),
        leadsMs: performance.now() - this.#leadsSinceMs,
      };
      const alive = id === host.nodeId || countsAsAlive(facts);
      if (alive !== row.alive) items.push({ id, alive });
    }
    if (items.length > 0) await host.proposeOwn({ type: 'member.liveness', items });
  }

  async #drains(): Promise<void> {
    const { host, peers, self } = this.#options;
    for (const [id, row] of host.state.drains.entries()) {
      const { reachable, drained, connections } = id === host.nodeId ? { ...self(), reachable: true } : peers.view(id);
      const alive = host.state.members.get(id)?.alive === true;
      const addressCount = heldAddresses(host.state, id).length;
      const view = { alive, drained, connections: reachable ? connections : null, addressCount };
      const step = drainStep(row, host.state.meta.logTimeMs, view);
      if (step !== null) await host.proposeOwn({ type: 'drain.phase', id, ...step });
    }
  }

  /** The last member of a rolling upgrade has announced what it speaks: from now on all may use it. */
  async #raiseLevel(): Promise<void> {
    const { host, log } = this.#options;
    const level = raisableLevel(host.state, replicasOf(host.status().conf));
    if (level === null) return;
    await host.proposeOwn({ type: 'features.raise', level });
    log.info({ level }, 'feature level raised: all members support it');
  }

  async #tick(): Promise<void> {
    const nowMs = performance.now();
    // Timers are late by some milliseconds, and half a check too early is better than a whole one too late.
    if (nowMs - this.#lastTickMs < leaderTickMs - livenessCheckMs / 2) return;
    this.#lastTickMs = nowMs;
    await this.#options.host.proposeOwn({ type: 'tick' });
  }
}
