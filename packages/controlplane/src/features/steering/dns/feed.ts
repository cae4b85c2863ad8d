/** Sends the DNS view to the steering process whenever it changes. */
import type { DnsView, SteeringPort } from '@flotilla/shared';
import { dnsRestRatio } from '../../../limits.ts';
import { dnsSerial, type ReadonlyState, steeringOf } from '../../../state-machine/index.ts';
import type { DnsOverlay } from './endpoints.ts';
import { dnsView } from './zones.ts';
import { type AnswersChange, answersChanges } from './name-status.ts';
import type { LocalDns } from './local.ts';

export interface DnsPlace {
  readonly node: string;
  readonly bindAddress: string;
  readonly portOffset: number;
}

export class DnsFeed {
  readonly #place: DnsPlace;
  readonly #local: LocalDns;
  readonly #onAnswers: (change: AnswersChange) => void;
  #sets: DnsView['sets'] = {};
  /** The inputs of the last view. Null: it had no zones, or none was sent yet. */
  #sent: string | null = null;
  #restUntilMs = 0;

  constructor(place: DnsPlace, local: LocalDns, onAnswers: (change: AnswersChange) => void) {
    this.#place = place;
    this.#local = local;
    this.#onAnswers = onAnswers;
  }

  get overlay(): DnsOverlay {
    return this.#local.overlay;
  }

  /** Must be called periodically. If zones are so large that this takes long, changes are sent less often. */
  follow(port: SteeringPort, state: ReadonlyState): void {
    const hasZones = steeringOf(state).dns !== null;
    if (hasZones) this.#local.confirm((current) => this.#followAtOnce(port, current));
    const startMs = performance.now();
    if (startMs < this.#restUntilMs) return;
    const { overlay, isStale, unservedAddresses } = this.#local;
    const inputs = hasZones ? JSON.stringify([dnsSerial(state), isStale, overlay]) : null;
    if (inputs === this.#sent) return;
    const view = dnsView(state, overlay);
    const { node, bindAddress, portOffset } = this.#place;
    const own = { node, bindAddress, unservedAddresses, isStale };
    port.send({ type: 'dns', dns: view && { ...view, ...own, port: view.port + portOffset } });
    this.#sent = inputs;
    if (view !== null) for (const change of answersChanges(this.#sets, view)) this.#onAnswers(change);
    this.#sets = view?.sets ?? {};
    const endMs = performance.now();
    this.#restUntilMs = endMs + (endMs - startMs) * dnsRestRatio;
  }

  #followAtOnce(port: SteeringPort, state: ReadonlyState): void {
    this.#restUntilMs = 0;
    this.follow(port, state);
  }
}
