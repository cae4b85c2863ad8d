/**
 * The record by which a node with an empty disk recognizes its own cluster. Two clusters that are given the same
 * database and the same name would otherwise become one. It guards against mistakes: anyone with write access to the
 * database can replace it.
 */
import { scrypt } from 'node:crypto';
import { promisify } from 'node:util';
import { COMPACTS_WITHOUT_RECORD } from '../migrations/compaction.ts';
import type { Pair, Store } from '../port.ts';
import { ownerKey, parse } from './records.ts';
import { WrongStore } from './wrong-store.ts';

const PROOF_BYTES = 32;

interface OwnerRecord {
  /** A slow hash of the cluster secret, so that reading the database does not help much in guessing it. */
  readonly proof: string;
  /** Whether the cluster compacts the history of etcd unless told otherwise. False for a new cluster. */
  readonly compactsByDefault: boolean;
}

export class Ownership {
  readonly #store: Store;
  readonly #secrets: () => readonly [string, ...string[]];
  readonly #proofs = new Map<string, string>();
  /** The secret that the latest update found or wrote. */
  #recorded: string | null = null;

  constructor(store: Store, secrets: () => readonly [string, ...string[]]) {
    this.#store = store;
    this.#secrets = secrets;
  }

  get isUpToDate(): boolean {
    return this.#recorded === this.#secrets()[0];
  }

  /** Call this while the node does not lead, because another leader may replace the record. */
  invalidate(): void {
    this.#recorded = null;
  }

  /** Returns the record to write with the first entry of a new log. */
  async initialRecord(cluster: string): Promise<Pair> {
    return this.#pair(cluster, false);
  }

  /** Throws if the cluster has a different secret. Clusters that have not been upgraded yet have no record. */
  async check(cluster: string): Promise<void> {
    const record = await this.#read(cluster);
    if (record === null) return;
    for (const secret of this.#secrets()) if (record.proof === (await this.#proof(cluster, secret))) return;
    throw new WrongStore('OTHER_SECRET');
  }

  /**
   * Updates the record with the leader's secret, which is authoritative. Returns whether the cluster compacts by
   * default.
   */
  async update(cluster: string): Promise<boolean> {
    const [secret] = this.#secrets();
    const record = await this.#read(cluster);
    const compactsByDefault = record?.compactsByDefault ?? COMPACTS_WITHOUT_RECORD;
    if (record?.proof !== (await this.#proof(cluster)))
      await this.#store.put(await this.#pair(cluster, compactsByDefault));
    this.#recorded = secret;
    return compactsByDefault;
  }

  async #read(cluster: string): Promise<OwnerRecord | null> {
    const stored = await this.#store.get(ownerKey(cluster));
    return stored === null ? null : (parse(stored.value) as OwnerRecord | null);
  }

  async #pair(cluster: string, compactsByDefault: boolean): Promise<Pair> {
    const record: OwnerRecord = { proof: await this.#proof(cluster), compactsByDefault };
    return { key: ownerKey(cluster), value: Buffer.from(JSON.stringify(record)) };
  }

  async #proof(cluster: string, secret = this.#secrets()[0]): Promise<string> {
    const derive = promisify<string, string, number, Buffer>(scrypt);
    const proof = this.#proofs.get(cluster + secret) ?? (await derive(secret, cluster, PROOF_BYTES)).toString('hex');
    // Keep the proofs of all accepted secrets: a node that hashes between reading and replacing the tail loses the race.
    const accepted = this.#secrets().map((each) => cluster + each);
    for (const key of this.#proofs.keys()) if (!accepted.includes(key)) this.#proofs.delete(key);
    this.#proofs.set(cluster + secret, proof);
    return proof;
  }
}
