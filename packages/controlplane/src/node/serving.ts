/** Checks whether a revision is being served and whether ports are free, on this node or on all live nodes. */
import { isWildcard, type PortError, type ServedResponse } from '@flotilla/shared';
import { canBindTransparently } from '@flotilla/shared/runtime';
import type { ServingStatus, Wait } from '../api/context.ts';
import type { Caller } from '../rpc/delegated-call.ts';
import type { PeerClient, NodePortError } from '../rpc/peer-client.ts';
import { checkPorts, type PortQuery } from '../rpc/port-check.ts';
import { refuseUnserved, servedHere, type ServedQuery } from '../rpc/served.ts';
import type { ControlSettings } from '../ports.ts';
import type { Publisher } from '../publish/publisher.ts';
import type { StartupGate } from './startup-gate.ts';

export interface ServingOptions {
  readonly settings: ControlSettings;
  readonly publisher: Publisher;
  readonly gate: StartupGate;
  readonly peerClient: PeerClient;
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
    const { revision } = query;
    const peerResponses = wait === 'all' ? this.#options.peerClient.served(query, caller) : [];
    const [own, others] = await Promise.all([this.served(query), peerResponses]);
    refuseUnserved(revision, [own, ...others]);
  }

  served(query: ServedQuery): Promise<ServedResponse> {
    this.#options.gate.member?.feed.flush();
    return servedHere(this.#options.publisher, this.#options.settings.nodeId, query);
  }

  portErrors(query: PortQuery): Promise<readonly PortError[]> {
    const { settings, publisher } = this.#options;
    const isDiverting = publisher.isDiverting && canBindTransparently();
    const ports = query.ports.filter(({ address = '' }) => !isDiverting || !isWildcard(address));
    return checkPorts({ ...query, ports }, settings, publisher.threads.length);
  }

  clusterPortErrors(query: PortQuery, caller: Caller): Promise<readonly NodePortError[]> {
    return this.#options.peerClient.portErrors(query, caller);
  }
}
