/** A local etcd cluster. Its keys and values are copied through the JSON gateway, without the code under test. */
import { EtcdCluster } from '@flotilla/store/testing';

/** As the start and the end of a range, a zero byte selects all keys. */
const ALL_KEYS = { key: btoa('\0'), range_end: btoa('\0') };

export class EtcdKeys {
  readonly #servers = new EtcdCluster();

  static async create(): Promise<EtcdKeys> {
    await using resources = new AsyncDisposableStack();
    const keys = resources.use(new EtcdKeys());
    await keys.#servers.start();
    resources.move();
    return keys;
  }

  /** The environment of a node that keeps its log in this cluster. */
  get env(): Record<string, string> {
    return { FLOTILLA_STORE: `etcd://${this.#servers.members.map(({ port }) => `127.0.0.1:${port}`).join()}/recorded` };
  }

  /** Returns the items in the order of their last changes, which `writeItems` preserves. */
  async readItems(): Promise<object[]> {
    const { kvs } = await this.#servers.control('kv/range', { ...ALL_KEYS, sort_target: 'MOD', sort_order: 'ASCEND' });
    return (kvs as { key: string; value: string }[]).map(({ key, value }) => ({ key, value }));
  }

  async writeItems(items: readonly object[]): Promise<void> {
    for (const item of items) await this.#servers.control('kv/put', item);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#servers.stop();
  }
}
