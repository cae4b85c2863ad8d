/** The replicated table and the log command of the cache's purges. */
import type { CachePurge } from '@flotilla/shared';
import type { Envelope } from '../../../state/commands.ts';
import type { Table } from '../../../state/table.ts';

export interface CacheTables {
  /** By the fields of a purge other than its index. The order of the rows has no meaning. */
  readonly cachePurges: Table<CachePurge>;
}

export interface CachePurgeCommand extends Envelope {
  readonly type: 'cache.purge';
  /** In canonical form. */
  readonly host: string;
  readonly pathPrefix?: string;
  /** Makes `pathPrefix` the whole path. */
  readonly queryDigests?: readonly string[];
}

declare module '../../../state/state.ts' {
  interface Tables extends CacheTables {}
}

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly cache: CachePurgeCommand;
  }
}
