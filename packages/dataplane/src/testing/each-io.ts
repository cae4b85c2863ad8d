/** Runs the same tests with every I/O implementation. */
import { PROXY_IO, type ProxyIo } from '@flotilla/shared';
import { beforeEach, describe } from 'vitest';
import { missingIoReason } from './io.ts';

/** The tests of an implementation that this machine cannot use are skipped, with the reason. */
export function describeIo(list: readonly ProxyIo[], define: (io: ProxyIo) => void): void {
  describe.each(list)('%s', (io) => {
    const reason = missingIoReason(io);
    beforeEach((context) => context.skip(reason !== '', reason));
    define(io);
  });
}

export const describeEachIo = (define: (io: ProxyIo) => void): void => describeIo(PROXY_IO, define);
