/**
 * Accumulates the kernel's traffic counters per backend. The totals are kept here because `nft reset counters` is fast,
 * whereas listing the counters also reads the whole flow table, which takes seconds.
 */
import type { KernelCount, KernelService } from '@flotilla/shared';
import { runNft } from '../system/nft.ts';
import { counterNames } from './rule-names.ts';

/** A counter in the JSON output of `nft`. */
interface Counter {
  readonly name: string;
  readonly packets: number;
  readonly bytes: number;
}

export class Counters {
  readonly #table: string;
  readonly #sums = new Map<string, Counter>();

  constructor(table: string) {
    this.#table = table;
  }

  /** Reads and resets the kernel's counters, and adds them to the totals. */
  async read(): Promise<void> {
    let text = '';
    const error = await runNft(['-j', 'reset', 'counters', 'table', 'netdev', this.#table], {
      onOutput: (part) => (text += part),
    });
    if (error !== null || text === '') return;
    const { nftables } = JSON.parse(text) as { readonly nftables: readonly { readonly counter?: Counter }[] };
    for (const { counter } of nftables) {
      if (counter === undefined || counter.packets === 0) continue;
      const { name, packets, bytes } = counter;
      const sum = this.#sums.get(name);
      this.#sums.set(name, { name, packets: packets + (sum?.packets ?? 0), bytes: bytes + (sum?.bytes ?? 0) });
    }
  }

  /** Returns the totals for these services, and drops those of all others. */
  of(services: readonly KernelService[]): KernelCount[] {
    const current = new Set<string>();
    const counts = services.flatMap((service) =>
      service.backends.map(({ id, slot }) => {
        const { all, begun, limited } = counterNames(service, slot);
        current.add(all).add(begun).add(limited);
        return {
          listener: service.listener,
          backend: id,
          connections: this.#sums.get(begun)?.packets ?? 0,
          limited: this.#sums.get(limited)?.packets ?? 0,
          bytes: this.#sums.get(all)?.bytes ?? 0,
        };
      }),
    );
    for (const name of this.#sums.keys()) if (!current.has(name)) this.#sums.delete(name);
    return counts;
  }
}
