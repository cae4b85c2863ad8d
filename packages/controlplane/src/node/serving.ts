/**
 * Whether a revision is served and ports are free: on this node, and on all living ones.
 */
import type { PortError, ServedResponse } from '@flotilla/shared';
import type { ServingStatus, Wait } from '../api/context.ts';
import type { Caller } from '../rpc/delegated-call.ts';
import type { PeerClient, NodePortFault } from '../rpc/peer-client.ts';
import { type ListenerPort, portFaults } from '../rpc/port-check.ts';
import { refuseUnserved, servedHere, type ServedQuestion } from '../rpc/served.ts';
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

  async whenServed(question: ServedQuestion, wait: Wait, caller: Caller): Promise<void> {
    const { revision } = question;
    const asked = wait === 'all' ? this.#options.peerClient.served(question, caller) : [];
    const [own, others] = await Promise.all([this.served(question), asked]);
    refuseUnserved(revision, [own, ...others]);
  }

  served(question: ServedQuestion): Promise<ServedResponse> {
    this.#options.gate.member?.feed.flush();
    return servedHere(this.#options.publisher, this.#options.settings.nodeId, question);
  }

  portFaults(ports: readonly ListenerPort[]): Promise<readonly PortError[]> {
    return portFaults(ports, this.#options.settings);
  }

  portFaultsOfAll(ports: readonly ListenerPort[], caller: Caller): Promise<readonly NodePortFault[]> {
    return this.#options.peerClient.portFaults(ports, caller);
  }
}
