/** Reconciles the nftables tables of one name: it serializes loads, retries failed ones, and restores lost rules. */
import { RULES_RETRY_MAX_MS, RULES_RETRY_MIN_MS } from './limits.ts';
import { type NftError, runNftScript } from './nft.ts';
import { NFT_FAMILIES, type NftFamily, NftMarker, tableDeletion } from './nft-marker.ts';

/** The lines inside the table of each family. Families without lines have no table. */
export type NftRules = Partial<Record<NftFamily, readonly string[]>>;

export interface NftTableOptions<T> {
  readonly name: string;
  readonly render: (value: T) => NftRules;
  readonly nowMs: () => number;
  /** Called when the load of `value` has succeeded or failed. The owner should call `reconcile` again. */
  readonly onLoad: (value: T) => void;
}

const familiesOf = (rules: NftRules): NftFamily[] => NFT_FAMILIES.filter((family) => (rules[family]?.length ?? 0) > 0);

/**
 * Renders the transaction from `before` (null if unknown) to `rules`. Base chains stay if possible,
 * so no packet slips past.
 */
export function nftScript(name: string, rules: NftRules, before: NftRules | null): string {
  const [wanted, present] = [familiesOf(rules), before === null ? NFT_FAMILIES : familiesOf(before)];
  const lines = NFT_FAMILIES.flatMap((family) => {
    const table = `${family} ${name}`;
    const stays = before !== null && wanted.includes(family);
    const clearing = stays ? [`table ${table}`, `flush table ${table}`] : tableDeletion(table);
    const definition = [`table ${table} {`, ...(rules[family] ?? []), '}'];
    return [...(present.includes(family) ? clearing : []), ...(wanted.includes(family) ? definition : [])];
  });
  return `${lines.join('\n')}\n`;
}

/** A set of nftables tables whose rules are rendered from a JSON value of type `T`. */
export class NftTable<T> {
  error: NftError | null = null;
  readonly #options: NftTableOptions<T>;
  #loaded: { readonly value: T; readonly key: string; readonly marker: NftMarker } | null = null;
  #loading: Promise<void> | null = null;
  #failed: { readonly key: string; readonly retryAtMs: number; readonly delayMs: number } | null = null;

  constructor(options: NftTableOptions<T>) {
    this.#options = options;
  }

  /**
   * The value whose rules are loaded. Null before the first load, after a failed one, and after the rules were lost.
   */
  get loaded(): T | null {
    return this.#loaded?.value ?? null;
  }

  get isLoading(): boolean {
    return this.#loading !== null;
  }

  /** Returns false if the loaded rules are no longer in the kernel. The next `reconcile` then restores them. */
  verify(): boolean {
    const isLost = this.#loading === null && this.#loaded?.marker.isPresent() === false;
    if (isLost) this.#loaded = null;
    return !isLost;
  }

  /** Starts a load if the kernel's rules differ from those of `value` and no load is running. */
  reconcile(value: T): void {
    const key = JSON.stringify(value);
    const isBackingOff = this.#failed?.key === key && this.#options.nowMs() < this.#failed.retryAtMs;
    if (this.#loading !== null || this.#loaded?.key === key || isBackingOff) return;
    this.#loading = this.#load(value, key).then(() => {
      this.#loading = null;
      // `verify` ignores firewall flushes during a load, so check now.
      this.verify();
      this.#options.onLoad(value);
    });
  }

  /** Resolves when no load is running. */
  async idle(): Promise<void> {
    while (this.#loading !== null) await this.#loading;
  }

  async #load(value: T, key: string): Promise<void> {
    const { name, render, nowMs } = this.#options;
    const rules = render(value);
    const marker = new NftMarker(name, familiesOf(rules));
    const before = this.#loaded === null ? null : render(this.#loaded.value);
    this.error = await runNftScript(nftScript(name, rules, before) + marker.script);
    if (this.error === null) {
      this.#loaded = { value, key, marker };
      this.#failed = null;
      return;
    }
    const delayMs = this.#failed === null ? RULES_RETRY_MIN_MS : Math.min(2 * this.#failed.delayMs, RULES_RETRY_MAX_MS);
    this.#loaded = null;
    this.#failed = { key, delayMs, retryAtMs: nowMs() + delayMs };
  }
}
