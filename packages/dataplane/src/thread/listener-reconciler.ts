/**
 * Keeps the listeners of a proxy thread in line with its routing table, and reports to the control thread when a table
 * is active. Binding ports is asynchronous, so only one reconciliation runs at a time.
 */
import type { DataplaneContext } from '../base/context.ts';
import type { ListenerSet } from '../listeners/listener-set.ts';
import type { CurrentTable } from '../routing/current-table.ts';
import type { ControlLink } from './control-link.ts';
import type { Drain } from './drain.ts';

interface ListenerReconcilerOptions {
  readonly listeners: ListenerSet;
  readonly routing: CurrentTable;
  readonly link: ControlLink;
  readonly drain: Drain;
  readonly log: DataplaneContext['log'];
}

export class ListenerReconciler {
  readonly #listeners: ListenerSet;
  readonly #routing: CurrentTable;
  readonly #link: ControlLink;
  readonly #drain: Drain;
  readonly #log: DataplaneContext['log'];
  /** True while listeners are being reconciled. When that finishes, it runs again if the table has changed. */
  #isReconciling = false;
  /** True if the listeners must be reconciled even though the table is the same. */
  #hasNewDiversion = false;
  /** The table index in the last `active` message. */
  #activeIndex = 0;

  constructor({ listeners, routing, link, drain, log }: ListenerReconcilerOptions) {
    this.#listeners = listeners;
    this.#routing = routing;
    this.#link = link;
    this.#drain = drain;
    this.#log = log;
  }

  setDiversion(isEnabled: boolean): void {
    if (!this.#listeners.setDiversion(isEnabled)) return;
    this.#hasNewDiversion = true;
    this.reconcile();
  }

  /** Sends the full state of the listeners, which a new control thread does not have. */
  reportAll(): void {
    const { index, revision } = this.#routing.table();
    for (const state of this.#listeners.states()) this.#link.send({ type: 'listener', ...state });
    this.reportPorts();
    if (index > 0 && !this.#isReconciling) this.#link.send({ type: 'active', index, revision });
  }

  reconcile(): void {
    if (this.#isReconciling || this.#drain.stopping) return;
    this.#isReconciling = true;
    this.#hasNewDiversion = false;
    const table = this.#routing.table();
    this.#listeners.reconcile(table).then(
      () => this.#onReconciled(table.listeners),
      (error: unknown) => {
        this.#log.error({ err: error }, 'failed to update listeners');
        this.#onReconciled(table.listeners);
      },
    );
  }

  #onReconciled(listeners: object): void {
    this.#isReconciling = false;
    this.reportPorts();
    // Deltas keep the same listeners object, so a different one means that a new snapshot has arrived.
    if (this.#routing.table().listeners === listeners && !this.#hasNewDiversion) this.#announceActive();
    else this.reconcile();
  }

  reportPorts(): void {
    const ports = this.#listeners.ports();
    if (ports !== null) this.#link.send({ type: 'ports', ports });
  }

  #announceActive(): void {
    const { index, revision } = this.#routing.table();
    if (index === this.#activeIndex) return;
    this.#activeIndex = index;
    this.#link.send({ type: 'active', index, revision });
  }
}
