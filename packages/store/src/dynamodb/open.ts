/** Opens a DynamoDB table as a store. The AWS SDK is loaded lazily, so that clusters without DynamoDB never load it. */
import type { Store } from '../port.ts';
import type { DynamoOptions } from './options.ts';

/** Connects on the first call, so that a node can start while the database is unavailable. */
export async function openDynamo(options: DynamoOptions): Promise<Store> {
  const { DynamoStore } = await import('./store.ts');
  return DynamoStore.open(options);
}
