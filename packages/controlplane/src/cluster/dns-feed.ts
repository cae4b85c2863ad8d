/** Tells the process beside this node what DNS answers with, whenever that changed. */
import type { DnsView, SteeringPort } from '@flotilla/shared';
import { dnsRestRatio } from '../limits.ts';
import { dnsSerial, type ReadonlyState, steeringOf } from '../state/index.ts';
import { type AnswersChange, answersChanges, dnsView } from '../views/dns-view.ts';

export interface DnsPlace {
  readonly node: string;
  readonly bindAddress: string;
  readonly portOffset: number;
}

export class DnsFeed {
  readonly #place: DnsPlace;
  readonly #onAnswers: (change: AnswersChange) => void;
  #sets: DnsView['sets'] = {};
  /** Null: it was told that there are no zones, or nothing yet. */
  #serial: number | null = null;
  #restUntilMs = 0;

  constructor(place: DnsPlace, onAnswers: (change: AnswersChange) => void) {
    this.#place = place;
    this.#onAnswers = onAnswers;
  }

  /** To be called again and again: where zones are so large that this takes long, changes wait for one another. */
  follow(port: SteeringPort, state: ReadonlyState): void {
    const serial = steeringOf(state).dns === null ? null : dnsSerial(state);
    const startMs = performance.now();
    if (serial === this.#serial || startMs < this.#restUntilMs) return;
    const view = dnsView(state);
    const { node, bindAddress, portOffset } = this.#place;
    port.send({ type: 'dns', dns: view && { ...view, node, bindAddress, port: view.port + portOffset } });
    this.#serial = serial;
    if (view !== null) for (const change of answersChanges(this.#sets, view)) this.#onAnswers(change);
    this.#sets = view?.sets ?? {};
    const endMs = performance.now();
    this.#restUntilMs = endMs + (endMs - startMs) * dnsRestRatio;
  }
}
