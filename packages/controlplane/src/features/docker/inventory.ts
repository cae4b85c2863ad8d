/**
 * Keeps a copy of the labelled containers of an engine. The list is the source of truth: events only tell when to read it
 * again, so a lost event delays a change by at most one period.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { hasLocalAddress } from './address.ts';
import type { ContainerSummary, Engine, EngineEvent, Network } from './engine.ts';
import { ENABLE_LABEL, PROJECT_LABEL } from './labels.ts';
import { Stops } from './stops.ts';
import { Wakeup } from './wakeup.ts';

const CONTAINERS_MAX_COUNT = 10_000;
const INSPECTIONS_MAX_COUNT = 8;
/** The time for all inspections of one refresh. The engine blocks them while a container is stuck. */
const INSPECTION_TIMEOUT_MS = 1_000;
/** Limits the load on the engine during a burst of events. */
const REFRESH_PAUSE_MS = 50;
/** Container ids are sent in the URL. */
const IDS_PER_REQUEST_COUNT = 100;
/** The engine treats a start time of 0 as "no past events". */
const EARLIEST_MS = 1_000;

export interface Container {
  readonly summary: ContainerSummary;
  /** The container whose network namespace it uses, which is usually itself. */
  readonly owner: ContainerSummary;
  readonly isStopping: boolean;
}

export class Inventory {
  /** Empty if the engine does not reveal it. */
  engineId = '';
  /** The Compose container in which this node runs, if any. It is looked up at most once in each period. */
  self: ContainerSummary | undefined;
  /** By name. Empty if the engine does not reveal them. */
  networks: ReadonlyMap<string, Network> = new Map();
  #isSelfDue = true;
  readonly #engine: Engine;
  readonly #onChange: () => void;
  readonly #stops = new Stops();
  readonly #needsRefresh = new Wakeup();
  /** The containers that had an event since the last refresh began. */
  readonly #changed = new Set<string>();
  #listed: Map<string, ContainerSummary> | null = null;
  #owners = new Map<string, ContainerSummary>();
  #lastEventMs = EARLIEST_MS;

  constructor(engine: Engine, onChange: () => void) {
    this.#engine = engine;
    this.#onChange = onChange;
  }

  /** Null until the engine has listed its containers. */
  get containers(): Container[] | null {
    if (this.#listed === null) return null;
    return Array.from(this.#listed.values(), (summary) => ({
      summary,
      owner: this.#owners.get(ownerIdOf(summary) ?? '') ?? summary,
      isStopping: this.#stops.isStopping(summary.Id),
    }));
  }

  /**
   * Watches the engine for one period, or throws. Each period has a new subscription that continues at the last event,
   * because a hung stream looks like an idle one. `onListed` is called after each successful listing.
   */
  async watch(periodMs: number, outer: AbortSignal, onListed: () => void): Promise<void> {
    const ended = new AbortController();
    const signal = AbortSignal.any([outer, ended.signal]);
    let isOver = false;
    const timer = setTimeout(() => {
      isOver = true;
      this.#needsRefresh.notify();
    }, periodMs);
    try {
      await this.#engine.negotiate(signal);
      const events = await this.#engine.subscribe(this.#lastEventMs, signal);
      this.#consume(events).catch((error: unknown) => ended.abort(error));
      this.engineId ||= await this.#engine.identify(
        AbortSignal.any([signal, AbortSignal.timeout(INSPECTION_TIMEOUT_MS)]),
      );
      this.#isSelfDue = true;
      // The start event of a restarted container can be lost in a restart of the engine.
      for (const { summary, isStopping } of this.containers ?? [])
        if (isStopping && summary.State === 'running') this.#changed.add(summary.Id);
      for (;;) {
        await this.#refresh(signal);
        onListed();
        await sleep(REFRESH_PAUSE_MS, undefined, { signal });
        if (!isOver) await this.#needsRefresh.wait(signal);
        signal.throwIfAborted();
        if (isOver) return;
      }
    } catch (error) {
      throw ended.signal.aborted ? ended.signal.reason : error;
    } finally {
      clearTimeout(timer);
      ended.abort();
    }
  }

  async #consume(events: AsyncIterable<EngineEvent>): Promise<never> {
    for await (const event of events) this.#handle(event);
    throw new Error('the engine closed the stream of events');
  }

  #handle({ Type, Action, Actor, timeNano }: EngineEvent): void {
    const atMs = Math.floor(timeNano / 1e6);
    // Not the maximum: after the engine's clock is set back, that would exclude all new events.
    if (atMs > EARLIEST_MS) this.#lastEventMs = atMs;
    const attributes = Actor?.Attributes ?? {};
    const id = (Type === 'network' ? attributes['container'] : Actor?.ID) ?? '';
    if (!(ENABLE_LABEL in attributes || this.#listed?.has(id) === true || this.#owners.has(id))) return;
    this.#needsRefresh.notify();
    if (this.#changed.size >= CONTAINERS_MAX_COUNT) return;
    this.#changed.add(id);
    if (Action !== 'kill') return;
    this.#stops.recordSignal(id, attributes['signal'] ?? '', atMs);
    // Drain without waiting for a request to the engine.
    this.#onChange();
  }

  async #refresh(signal: AbortSignal): Promise<void> {
    const changed = new Set(this.#changed);
    this.#changed.clear();
    // The engine sends some events before it updates the list. An inspection waits until the operation is complete.
    await this.#inspect([...changed], signal);
    const summaries = await this.#engine.list({ label: [ENABLE_LABEL] }, signal);
    if (summaries.length > CONTAINERS_MAX_COUNT)
      throw new Error(`more than ${CONTAINERS_MAX_COUNT} containers have the label ${ENABLE_LABEL}`);

    if (this.#isSelfDue && summaries.some(({ Labels }) => Labels?.[PROJECT_LABEL] !== undefined)) {
      this.self = (await this.#engine.list({ label: [PROJECT_LABEL], status: ['running'] }, signal)).find(
        hasLocalAddress(),
      );
      this.#isSelfDue = false;
    }

    const running = summaries.filter(({ State }) => State === 'running');
    const owners = await this.#listOwners(running, signal);
    await this.#readNetworks([...running, ...owners.values()], signal);
    const unknown = running.map(({ Id }) => Id).filter((id) => !this.#stops.knowsRun(id) && !changed.has(id));
    await this.#inspect(unknown, signal);
    signal.throwIfAborted();

    const listed = new Map(summaries.map((summary) => [summary.Id, summary]));
    this.#listed = listed;
    this.#owners = owners;
    this.#stops.retain((id) => listed.has(id) || this.#changed.has(id));
  }

  /** A network can be replaced only while it has no containers, so the list is read only for a new container or name. */
  async #readNetworks(containers: readonly ContainerSummary[], signal: AbortSignal): Promise<void> {
    const needsList = ({ Id, NetworkSettings }: ContainerSummary): boolean =>
      Object.keys(NetworkSettings?.Networks ?? {}).some((name) => !this.networks.has(name) || !this.#listed?.has(Id));
    if (!containers.some(needsList)) return;
    const all = await this.#engine.networks(AbortSignal.any([signal, AbortSignal.timeout(INSPECTION_TIMEOUT_MS)]));
    if (all !== null) this.networks = new Map(all.map((network) => [network.Name, network]));
  }

  async #listOwners(running: readonly ContainerSummary[], signal: AbortSignal): Promise<Map<string, ContainerSummary>> {
    const ids = [...new Set(running.flatMap((summary) => ownerIdOf(summary) ?? []))];
    const owners = new Map<string, ContainerSummary>();
    while (ids.length > 0) {
      const found = await this.#engine.list({ id: ids.splice(0, IDS_PER_REQUEST_COUNT) }, signal);
      for (const owner of found) owners.set(owner.Id, owner);
    }
    return owners;
  }

  async #inspect(ids: readonly string[], outer: AbortSignal): Promise<void> {
    const signal = AbortSignal.any([outer, AbortSignal.timeout(INSPECTION_TIMEOUT_MS)]);
    const queue = ids.values();
    const work = async (): Promise<void> => {
      for (const id of queue) {
        if (signal.aborted) return;
        try {
          this.#stops.recordRun(id, await this.#engine.inspect(id, signal));
        } catch {
          // The container is removed or stuck. The list still has its state; only the early drain needs the details.
        }
      }
    };
    await Promise.all(Array.from({ length: INSPECTIONS_MAX_COUNT }, work));
  }
}

function ownerIdOf({ HostConfig }: ContainerSummary): string | undefined {
  return /^container:(.+)$/.exec(HostConfig?.NetworkMode ?? '')?.[1];
}
