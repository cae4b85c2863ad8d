/**
 * A bounded table of response counts by client and group. Each response is stored once, under its narrowest group, and the
 * wider groups are computed on reading. If the table is full, rare groups and harmless clients lose their names, but no
 * response is lost.
 */
import { addResponses, type CountedResponse, failuresIn, noResponses, type ResponseCounts } from './classes.ts';
import { widerGroups } from './groups.ts';

/** The part of a table that is sent as JSON. Counts of zero are left out, and the client '' stands for all unnamed ones. */
export type ResponseRow = readonly [client: string, group: string, counts: Readonly<Partial<ResponseCounts>>];

export type ResponseGroups = ReadonlyMap<string, Readonly<ResponseCounts>>;

/** Each method has its own room, so that endless pages cannot displace a form. Twice as many are collected between trims. */
const GROUPS_PER_METHOD_COUNT = 100;
/** This many clients keep their names for their failures, and as many for their other bad responses. */
const WORST_CLIENTS_COUNT = 6;
const CLIENTS_MAX_COUNT = 48;

/** The responses of all classes other than success. */
export const badResponsesIn = (counts: Readonly<ResponseCounts>): number =>
  counts.redirect + counts.moved + counts.denied + counts.missing + counts.refused + counts.error + counts.hang;

type Groups = Map<string, ResponseCounts>;

const sumOf = (groups: Groups): ResponseCounts => groups.values().reduce(addResponses, noResponses());

export class ResponseTable {
  readonly #byClient = new Map<string, Groups>();
  /** By method, the number of requests of each stored group. */
  readonly #sizes = new Map<string, Map<string, number>>();

  constructor(rows: Iterable<ResponseRow> = []) {
    this.addRows(rows);
  }

  add({ client, group, result, isSequel, weight }: CountedResponse): void {
    const counts = noResponses();
    counts[result] = weight;
    if (!isSequel) [counts.total, counts.squares] = [weight, weight * weight];
    this.#add(client, group, counts);
  }

  addRows(rows: Iterable<ResponseRow>): void {
    for (const [client, group, counts] of rows) this.#add(client, group, addResponses(noResponses(), counts));
  }

  rows(): ResponseRow[] {
    return [...this.#byClient].flatMap(([client, groups]) =>
      Array.from(groups, ([group, counts]): ResponseRow => {
        return [client, group, Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0))];
      }),
    );
  }

  /** Returns the sum of all groups, optionally without one client. */
  total(leftOut: string | null = null): ResponseCounts {
    return this.#others(leftOut).map(sumOf).reduce(addResponses, noResponses());
  }

  /** Returns the counts of all groups of all levels, optionally without one client. */
  groups(leftOut: string | null = null): ResponseGroups {
    const all: Groups = new Map();
    for (const groups of this.#others(leftOut))
      for (const [group, counts] of groups)
        for (const name of [group, ...widerGroups(group)])
          addResponses(all.getOrInsertComputed(name, noResponses), counts);
    return all;
  }

  /**
   * Returns the client to leave out: the one with the most bad responses, if others are served. Another client is served
   * if it has had a response that is not bad. Pass `failuresIn` if only failures are bad.
   */
  worstClient(badIn: (counts: ResponseCounts) => number = badResponsesIn): string | null {
    const [worst] = this.#worstClients(badIn);
    if (worst === undefined) return null;
    const others = this.total(worst);
    return others.success > 0 || others.total > badIn(others) ? worst : null;
  }

  #others(leftOut: string | null): Groups[] {
    return [...this.#byClient].flatMap(([client, groups]) => (client === leftOut ? [] : [groups]));
  }

  /** Returns the named clients that have had bad responses, the worst first. */
  #worstClients(badIn: (counts: ResponseCounts) => number): string[] {
    return Array.from(this.#byClient, ([client, groups]) => ({ client, bad: badIn(sumOf(groups)) }))
      .filter(({ client, bad }) => client !== '' && bad > 0)
      .sort((a, b) => b.bad - a.bad)
      .map(({ client }) => client);
  }

  #add(client: string, group: string, counts: ResponseCounts): void {
    // The first clients are named in any case, which shows whether a site has only one.
    const isNamed =
      this.#byClient.has(client) ||
      this.#byClient.size < WORST_CLIENTS_COUNT ||
      badResponsesIn(counts) + counts.unanswered > 0;
    this.#store(isNamed ? client : '', group, counts);
    const sizes = this.#sizes.getOrInsertComputed(widerGroups(group).at(-1) ?? group, () => new Map());
    sizes.set(group, (sizes.get(group) ?? 0) + counts.total);
    if (sizes.size > 2 * GROUPS_PER_METHOD_COUNT) this.#trimGroups(sizes);
    if (this.#byClient.size > CLIENTS_MAX_COUNT) this.#trimClients();
  }

  #store(client: string, group: string, counts: ResponseCounts): void {
    const groups = this.#byClient.getOrInsertComputed(client, () => new Map());
    addResponses(groups.getOrInsertComputed(group, noResponses), counts);
  }

  /** Moves the rarest groups into their wider ones. The results play no part in that, so the shares stay unbiased. */
  #trimGroups(sizes: Map<string, number>): void {
    while (sizes.size > GROUPS_PER_METHOD_COUNT + 1) {
      const rarest = [...sizes].sort((a, b) => a[1] - b[1]).slice(0, sizes.size - GROUPS_PER_METHOD_COUNT);
      for (const [group] of rarest) this.#widen(group, sizes);
    }
  }

  #widen(group: string, sizes: Map<string, number>): void {
    const [wider] = widerGroups(group);
    if (wider === undefined) return;
    sizes.set(wider, (sizes.get(wider) ?? 0) + (sizes.get(group) ?? 0));
    sizes.delete(group);
    for (const [client, groups] of this.#byClient) {
      const counts = groups.get(group);
      if (counts !== undefined) this.#store(client, wider, counts);
      groups.delete(group);
    }
  }

  #trimClients(): void {
    const kept = [failuresIn, badResponsesIn].flatMap((badIn) =>
      this.#worstClients(badIn).slice(0, WORST_CLIENTS_COUNT),
    );
    for (const [client, groups] of this.#byClient) {
      if (client === '' || kept.includes(client)) continue;
      for (const [group, counts] of groups) this.#store('', group, counts);
      this.#byClient.delete(client);
    }
  }
}
