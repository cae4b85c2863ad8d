/** Wraps a database so that a test can intercept its writes. */
import type { Database } from '../storage/host.ts';

/** Replaces the database's `batch` method with one that can forward, delay or fail writes. */
export function databaseWith(database: Database, batch: Database['batch']): Database {
  return {
    get status() {
      return database.status;
    },
    open: () => database.open(),
    close: () => database.close(),
    get: (key) => database.get(key),
    iterator: (options) => database.iterator(options),
    keys: (options) => database.keys(options),
    batch,
  };
}
