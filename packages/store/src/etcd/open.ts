/** Opens etcd as a store. The gRPC library is loaded lazily, so that clusters without etcd never load it. */
import type { Store } from '../port.ts';
import type { EtcdOptions } from './options.ts';

/** Connects on the first call, so that a node can start while the database is unavailable. */
export async function openEtcd(options: EtcdOptions): Promise<Store & { renew(options: EtcdOptions): void }> {
  const { EtcdStore } = await import('./store.ts');
  return new EtcdStore(options);
}
