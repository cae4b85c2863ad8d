/** Checks whether a revision is being served and whether ports are free, on this node or on all live nodes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { isWildcard, type PortError, type ServedResponse } from '@flotilla/shared';
import { canBindTransparently } from '@flotilla/shared/runtime';
import type { ServingStatus, Wait } from '../api/context.ts';
import type { ClusterHost } from '../host/cluster-host.ts';
import { CONFIRM_TIMEOUT_MS } from '../limits.ts';
import type { Caller } from '../rpc/delegated-call.ts';
import type { CallMember, NodePortError } from '../rpc/peer-client.ts';
import { checkPeerPorts, checkPorts, type PortQuery } from '../rpc/port-check.ts';
import { refuseUnserved, servedByPeer, type ServedQuery } from '../rpc/served.ts';
import type { ControlSettings } from '../ports.ts';
import type { Publisher } from '../publish/publisher.ts';
import type { StartupGate } from './startup-gate.ts';

const INDEX_POLL_MS = 5;

export interface ServingOptions {
  readonly settings: ControlSettings;
  readonly publisher: Publisher;
  readonly gate: StartupGate;
  readonly callMember: CallMember;
}

export class Serving implements ServingStatus {
  readonly #options: ServingOptions;

  constructor(options: ServingOptions) {
    this.#options = options;
  }

  servesAtOnce(revision: number): boolean {
    this.#options.gate.member?.feed.flush();
    return this.#options.publisher.activeRevision >= revision;
  }

  async whenServed(query: ServedQuery, wait: Wait, caller: Caller): Promise<void> {
    const { gate, callMember } = this.#options;
    const peers = wait === 'all' ? livePeers(gate.host()) : [];
    const others = peers.map((id) => servedByPeer({ host: gate.host(), callMember }, id, query, caller));
    refuseUnserved(query.revision, (await Promise.all([this.served(query), ...others])).flat());
  }

  async unconfirmed(
    ids: readonly string[],
    { revision, index }: { revision: number; index: number },
    caller: Caller,
  ): Promise<string[]> {
    const { gate, callMember } = this.#options;
    const { state, nodeId } = gate.host();
    const timeoutMs = CONFIRM_TIMEOUT_MS;
    const confirms = async (id: string): Promise<boolean> => {
      if (id === nodeId) return this.#reaches(index, timeoutMs);
      if (state.members.get(id)?.alive !== true) return false;
      const path = `/v1/served?revision=${revision}&index=${index}&timeoutMs=${timeoutMs}`;
      const response = await callMember(id, { method: 'GET', path, caller, timeoutMs, keepAlive: true }).catch(
        () => null,
      );
      return (response as ServedResponse | null)?.served === true;
    };
    const results = await Promise.all(ids.map(confirms));
    return ids.filter((_id, at) => results[at] !== true);
  }

  async served(query: ServedQuery): Promise<ServedResponse> {
    const { gate, publisher, settings } = this.#options;
    if (query.index !== undefined && !(await this.#reaches(query.index, query.timeoutMs)))
      return { id: settings.nodeId, served: false, faults: [] };
    gate.member?.feed.flush();
    const endMs = performance.now() + query.timeoutMs;
    const isActive = await publisher.whenActive(query.revision, query.timeoutMs);
    const served = isActive && (await publisher.whenReachable(Math.max(0, endMs - performance.now())));
    return { id: settings.nodeId, served, faults: served ? publisher.refusals(query.listeners) : [] };
  }

  /** Resolves to true once all proxy threads route by a state that includes the log entry `index`. */
  async #reaches(index: number, timeoutMs: number): Promise<boolean> {
    const { gate, publisher } = this.#options;
    const endMs = performance.now() + timeoutMs;
    let published: number | null = null;
    for (;;) {
      const { member } = gate;
      if (member !== null && member.host.state.meta.index >= index) published ??= member.feed.flushedIndex();
      const active = Math.min(...publisher.threads.map(({ activeIndex }) => activeIndex));
      if (published !== null && active >= published) return true;
      if (performance.now() >= endMs) return false;
      await sleep(INDEX_POLL_MS);
    }
  }

  portErrors(query: PortQuery): Promise<readonly PortError[]> {
    const { settings, publisher } = this.#options;
    const isDiverting = publisher.isDiverting && canBindTransparently();
    const ports = query.ports.filter(({ address = '' }) => !isDiverting || !isWildcard(address));
    return checkPorts({ ...query, ports }, settings, publisher.threads.length);
  }

  async clusterPortErrors(query: PortQuery, caller: Caller): Promise<readonly NodePortError[]> {
    const { gate, callMember } = this.#options;
    const host = gate.host();
    const errorsOf = async (node: string): Promise<NodePortError[]> => {
      const errors = node === host.nodeId ? this.portErrors(query) : checkPeerPorts(callMember, node, query, caller);
      return (await errors).map((error) => ({ ...error, node }));
    };
    return (await Promise.all([host.nodeId, ...livePeers(host)].map(errorsOf))).flat();
  }
}

function livePeers({ state, nodeId }: ClusterHost): string[] {
  return [...state.members.entries()].filter(([id, { alive }]) => alive && id !== nodeId).map(([id]) => id);
}
