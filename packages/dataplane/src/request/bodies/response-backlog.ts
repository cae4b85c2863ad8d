/** Holds the content of a response that arrives while its client cannot take it, and sends it as the client reads. */
import { Spool } from '../../base/spool.ts';
import { warnOfBuffer } from './buffered-request.ts';
import type { Exchange } from '../exchange.ts';
import { writeContent } from '../respond.ts';

/** The share of the spool disk for responses. They can wait for space, whereas a request would fail without it. */
const DISK_SHARE = 0.5;

export interface BacklogEvents {
  regulate(isCongested: boolean): void;
  flush(): void;
  /** Called when the client has everything. The spool is closed by then. */
  caughtUp(): void;
  failed(): void;
}

export function startBacklog(exchange: Exchange, events: BacklogEvents): Spool {
  const backlog: Spool = new Spool(exchange.engine.spoolDisk, DISK_SHARE, () => events.regulate(backlog.isCongested));
  backlog.readInto({
    isReady: () => !exchange.client.out.isCongested,
    data: (chunk) => {
      writeContent(exchange, chunk, 0, chunk.length);
      events.flush();
    },
    caughtUp: () => {
      if (exchange.client.out.isCongested) return;
      if (backlog.error !== null) warnOfBuffer(exchange, backlog.error);
      backlog.close();
      events.caughtUp();
    },
    failed: (error) => {
      warnOfBuffer(exchange, error);
      events.failed();
    },
  });
  return backlog;
}
