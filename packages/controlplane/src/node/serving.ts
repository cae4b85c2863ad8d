/**
 * Whether a revision is served and ports are free: on this node, and on all living ones.
 */
import type { ServingAnswers, Wait } from '../api/context.ts';
import type { Caller } from '../rpc/delegated-call.ts';
import type { FellowNodes, NodePortFault } from '../rpc/peer-client.ts';
import { type ListenerPort, portFaults, type PortFault } from '../rpc/port-check.ts';
import { refuseUnserved, type ServedAnswer, servedHere, type ServedQuestion } from '../rpc/served.ts';
import type { ControlSettings } from '../ports.ts';
import type { Publisher } from '../publish/publisher.ts';
import type { Opening } from './startup-gate.ts';

export interface ServingOptions {
  readonly settings: ControlSettings;
  readonly publisher: Publisher;
  readonly opening: Opening;
  readonly fellows: FellowNodes;
}

export class Serving implements ServingAnswers {
  readonly #options: ServingOptions;

  constructor(options: ServingOptions) {
    this.#options = options;
  }

  servesAtOnce(revision: number): boolean {
    this.#options.opening.session?.feed.flush();
    return this.#options.publisher.activeRevision >= revision;
  }

  async whenServed(question: ServedQuestion, wait: Wait, caller: Caller): Promise<void> {
    const { revision } = question;
    const asked = wait === 'all' ? this.#options.fellows.served(question, caller) : [];
    const [own, others] = await Promise.all([this.served(question), asked]);
    refuseUnserved(revision, [own, ...others]);
  }

  served(question: ServedQuestion): Promise<ServedAnswer> {
    this.#options.opening.session?.feed.flush();
    return servedHere(this.#options.publisher, this.#options.settings.nodeId, question);
  }

  portFaults(ports: readonly ListenerPort[]): Promise<readonly PortFault[]> {
    return portFaults(ports, this.#options.settings);
  }

  portFaultsOfAll(ports: readonly ListenerPort[], caller: Caller): Promise<readonly NodePortFault[]> {
    return this.#options.fellows.portFaults(ports, caller);
  }
}
