/**
 * Finds the busiest clients and paths of a proxy thread in bounded memory and CPU time. It has no timer, and sends
 * nothing until the control thread requests a report.
 *
 * Each sample goes into the tables of all hosts, and into those of its host's group. A hash chooses the group, so the
 * number of hosts does not matter. It differs between threads, so no site shares its group with a flooded one everywhere.
 */
import { type BusiestReport, hash32, type OutcomeName, OUTCOMES, pathPattern } from '@flotilla/shared';
import { hostName } from '../../message/host.ts';
import { clientNetwork } from '../../routing/address.ts';
import { reportOf } from './report.ts';
import { Sampler } from './sampler.ts';
import { keyOf, type Sample, type TableName, Tables } from './tally.ts';

export const SLOW_WAIT_MS = 250;
/** Samples are recorded together, because loading the code and the tables into the processor's caches is most of the cost. */
const BATCH_COUNT = 64;
const SLOT_MS = 120_000;
const SLOTS_COUNT = 3;
const GROUP_BITS_COUNT = 7;
const TABLE_CAPACITY_COUNT = 128;
/** The groups that have traffic share this capacity, for each kind of table. */
const GROUPS_CAPACITY_COUNT = 1_024;
const HOST_MAX_CHARS = 100;

export const hashOfHost = (host: string): number => hash32(host, 0) | 0;
export const NO_HOST_HASH = hashOfHost('');

export interface EndedRequest {
  readonly clientIp: string;
  readonly host: string;
  /** Empty if the request could not be parsed. */
  readonly path: string;
}

type Measurement = Pick<Sample, 'nowMs' | 'waitMs' | 'weight'>;

/** The tables of one period. */
interface Slot {
  readonly index: number;
  readonly all: Tables;
  readonly groups: Map<number, Tables>;
}

export class Busiest {
  readonly #clock: { readonly nowMs: number };
  /** An odd number, which makes the high bits of its product with a hash a new hash. */
  readonly #multiplier: number;
  /** Slow and failed requests have their own budgets, so that a few of them are noticed in a flood of others. */
  readonly #usual: Sampler;
  readonly #slow: Sampler;
  readonly #failed: Sampler;
  readonly #connections: Sampler;
  #slots: Slot[] = [];
  readonly #pending: (() => void)[] = [];

  constructor(clock: { readonly nowMs: number }, random: () => number = Math.random) {
    this.#clock = clock;
    this.#multiplier = (random() * 2 ** 32) | 1;
    this.#usual = new Sampler(random);
    this.#slow = new Sampler(random);
    this.#failed = new Sampler(random);
    this.#connections = new Sampler(random);
  }

  /** Call this for every request. Returns the weight to pass to `addRequest`, or 0 if the request is not sampled. */
  weigh(hostHash: number, isFailure: boolean, waitMs: number): number {
    const sampler = isFailure ? this.#failed : waitMs >= SLOW_WAIT_MS ? this.#slow : this.#usual;
    return sampler.weigh(this.#groupOf(hostHash), this.#clock.nowMs);
  }

  addRequest(request: EndedRequest, outcome: OutcomeName, waitMs: number, weight: number): void {
    const { nowMs } = this.#clock;
    this.#defer(() => this.#recordRequest(request, outcome, { nowMs, waitMs, weight }));
  }

  #recordRequest(request: EndedRequest, outcome: OutcomeName, { nowMs, waitMs, weight }: Measurement): void {
    const host = cut(request.host, HOST_MAX_CHARS);
    const client = clientNetwork(request.clientIp);
    const pathKey = request.path === '' ? null : keyOf(host, pathPattern(request.path));
    const failure = OUTCOMES[outcome].isFailure ? outcome : null;
    const isSlow = waitMs >= SLOW_WAIT_MS;
    const sample: Sample = { nowMs, weight, waitMs, isSlow, isRefused: outcome === 'refused', failure, pathKey };
    const paths: TableName = failure !== null ? 'failedPaths' : isSlow ? 'slowPaths' : 'usualPaths';
    const addTo = (tables: Tables, scope: string): void => {
      tables.add('totals', keyOf(scope, ''), sample);
      tables.add('clients', keyOf(scope, client), sample);
      if (pathKey !== null) tables.add(paths, pathKey, sample);
    };
    const slot = this.#currentSlot(nowMs);
    addTo(slot.all, '');
    addTo(groupTables(slot, this.#groupOf(hashOfHost(request.host))), host);
  }

  /** Call this for every new connection. Those of a trusted proxy belong to many clients, and are left out. */
  countConnection(clientIp: string, listener: { trustsProxy(ip: string): boolean }): void {
    const { nowMs } = this.#clock;
    const weight = this.#connections.weigh(0, nowMs);
    if (weight === 0 || listener.trustsProxy(clientIp)) return;
    const sample: Sample = { nowMs, weight, waitMs: 0, isSlow: false, isRefused: false, failure: null, pathKey: null };
    this.#defer(() => this.#currentSlot(nowMs).all.add('connections', keyOf('', clientNetwork(clientIp)), sample));
  }

  #defer(record: () => void): void {
    if (this.#pending.push(record) === BATCH_COUNT) this.#recordPending();
  }

  #recordPending(): void {
    for (const record of this.#pending.splice(0)) record();
  }

  /** `authority` is a host in any case and with an optional port, or null for all hosts. */
  report(authority: string | null, limit: number): BusiestReport {
    const { nowMs } = this.#clock;
    this.#recordPending();
    this.#expire(nowMs);
    const query = { limit, nowMs, windowMs: Math.round(nowMs - Math.max(0, oldestSlotIndex(nowMs) * SLOT_MS)) };
    const host = authority === null ? null : hostName(authority);
    const sources = this.#slots.flatMap(({ all, groups }) =>
      host === null ? all : (groups.get(this.#groupOf(hashOfHost(host))) ?? []),
    );
    return reportOf(sources, { ...query, host: host === null ? null : cut(host, HOST_MAX_CHARS) });
  }

  #groupOf(hostHash: number): number {
    return Math.imul(hostHash, this.#multiplier) >>> (32 - GROUP_BITS_COUNT);
  }

  #currentSlot(nowMs: number): Slot {
    const index = Math.floor(nowMs / SLOT_MS);
    const last = this.#slots.at(-1);
    if (last?.index === index) return last;
    this.#expire(nowMs);
    const slot: Slot = { index, all: new Tables(TABLE_CAPACITY_COUNT), groups: new Map() };
    this.#slots.push(slot);
    return slot;
  }

  #expire(nowMs: number): void {
    this.#slots = this.#slots.filter(({ index }) => index >= oldestSlotIndex(nowMs));
  }
}

const oldestSlotIndex = (nowMs: number): number => Math.floor(nowMs / SLOT_MS) - SLOTS_COUNT + 1;

function groupTables({ groups }: Slot, group: number): Tables {
  return groups.getOrInsertComputed(group, () => {
    const capacity = Math.min(TABLE_CAPACITY_COUNT, Math.floor(GROUPS_CAPACITY_COUNT / (groups.size + 1)));
    for (const tables of groups.values()) tables.shrink(capacity);
    return new Tables(capacity);
  });
}

const cut = (text: string, maxChars: number): string => (text.length > maxChars ? `${text.slice(0, maxChars)}…` : text);
