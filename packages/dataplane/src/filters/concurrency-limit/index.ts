/** The `concurrency-limit` filter: rejects a request while its client has too many others in progress. */
import type { LocalResponse } from '@flotilla/shared';
import type { BuiltInFilter } from '../../filter/built-in.ts';

const LIMITED: LocalResponse = { status: 429, reason: 'concurrency-limited' };

export const concurrencyLimit: BuiltInFilter<'concurrency-limit', { key: string }> = (config, _services, context) => {
  const counts = context.clientCounts;
  return {
    onRequest({ clientIp }, state) {
      const key = `filter ${config.name} ${clientIp}`;
      if (!counts.enter(key, config.requests)) return LIMITED;
      state.key = key;
      return undefined;
    },
    onComplete(_request, { key }) {
      if (key !== undefined) counts.leave(key);
    },
  };
};
