/** Runs the store test suite against dynalite, an in-memory implementation of the DynamoDB API. */
import { afterAll, beforeAll, describe, test } from 'vitest';
import type { Store } from '../port.ts';
import { storeCases } from '../testing/store-suite.ts';
import { openDynamo } from './open.ts';
import type { Dynalite } from './testing/dynalite.ts';
import { createTable, startDynalite } from './testing/dynalite.ts';

const opened: Store[] = [];
let server: Dynalite;

const open = async (): Promise<Store> => {
  const store = await openDynamo({ table: 'logs', region: 'eu-west-1', endpoint: server.url, prefix: 'flotilla' });
  opened.push(store);
  return store;
};

beforeAll(async () => {
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: 'AKIDTEST',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_EC2_METADATA_DISABLED: 'true',
  });
  server = await startDynalite();
  await createTable(server.url, 'logs');
});
afterAll(async () => {
  for (const store of opened) await store.close();
  await server.close();
});

describe('DynamoDB store', () => {
  test.each(storeCases)('$name', ({ run }) => run(open));
});
