/** Sends the DNS view to the steering agent whenever it changes. */
import type { DnsView, SteeringPort } from '@flotilla/shared';
import { dnsRestRatio } from '../../../limits.ts';
import { dnsSerial, type ReadonlyState, steeringOf } from '../../../state-machine/index.ts';
import type { DnsOverlay } from './endpoints.ts';
import { dnsView } from './zones.ts';
import { type AnswersChange, answersChanges } from './name-status.ts';
import type { LocalDns } from './local.ts';

export interface DnsListenOptions {
  readonly node: string;
  readonly bindAddress: string;
  readonly portOffset: number;
}

export class DnsFeed {
  readonly #listen: DnsListenOptions;
  readonly #local: LocalDns;
  readonly #onAnswers: (change: AnswersChange) => void;
  #sets: DnsView['sets'] = {};
  /** The inputs of the last view that was sent, or null if it had no zones or none was sent yet. */
  #sent: string | null = null;
  #throttledUntilMs = 0;

  constructor(listen: DnsListenOptions, local: LocalDns, onAnswers: (change: AnswersChange) => void) {
    this.#listen = listen;
    this.#local = local;
    this.#onAnswers = onAnswers;
  }

  get overlay(): DnsOverlay {
    return this.#local.overlay;
  }

  /**
   * Sends the view if it has changed. Must be called periodically. The longer a view takes to build, the less often
   * updates are sent.
   */
  update(port: SteeringPort, state: ReadonlyState): void {
    const hasZones = steeringOf(state).dns !== null;
    if (hasZones) this.#local.confirm((current) => this.#updateNow(port, current));
    const startMs = performance.now();
    if (startMs < this.#throttledUntilMs) return;
    const { overlay, isStale, unservedAddresses } = this.#local;
    const inputs = hasZones ? JSON.stringify([dnsSerial(state), isStale, overlay]) : null;
    if (inputs === this.#sent) return;
    const view = dnsView(state, overlay);
    const { node, bindAddress, portOffset } = this.#listen;
    const own = { node, bindAddress, unservedAddresses, isStale };
    port.send({ type: 'dns', dns: view && { ...view, ...own, port: view.port + portOffset } });
    this.#sent = inputs;
    if (view !== null) for (const change of answersChanges(this.#sets, view)) this.#onAnswers(change);
    this.#sets = view?.sets ?? {};
    const endMs = performance.now();
    this.#throttledUntilMs = endMs + (endMs - startMs) * dnsRestRatio;
  }

  #updateNow(port: SteeringPort, state: ReadonlyState): void {
    this.#throttledUntilMs = 0;
    this.update(port, state);
  }
}
