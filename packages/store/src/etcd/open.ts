/** Opens etcd as a store. The client library is loaded here and not before: a cluster without etcd never pays for it. */
import type { Store } from '../port.ts';
import type { EtcdOptions } from './options.ts';

/** Connects with the first call, so that a node starts without the database too. */
export async function openEtcd(options: EtcdOptions): Promise<Store & { renew(options: EtcdOptions): void }> {
  const { EtcdStore } = await import('./store.ts');
  return new EtcdStore(options);
}
