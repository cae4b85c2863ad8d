/**
 * Session affinity: commits the pins that the proxy threads propose, and lets users list and delete them.
 * @dependsOn configuration, health
 */
import { PIN_PROPOSAL_WORDS } from '@flotilla/shared';
import { alignedInterval } from '@flotilla/shared/runtime';
import type { Feature } from '../../node/feature.ts';
import { findingOf } from '../../node/finding.ts';
import { sessionName } from '../../secrets/session-names.ts';
import { fullTableWarnings, pinFamily, usageFamily } from './metrics.ts';
import { PENDING_ROUND_MS, PendingPins } from './pending-pins.ts';
import { sessionRoutes } from './routes.ts';

export const sessions: Feature = ({ api, publisher, metrics }) => {
  let pending: PendingPins | undefined;
  publisher.subscribe({
    onPins(words, skipped) {
      if (pending === undefined) metrics.pinsSkipped(words.length / PIN_PROPOSAL_WORDS + skipped);
      else pending.offer(words, skipped);
    },
  });
  return {
    routes: (app) => sessionRoutes(app, api),
    metrics: (member) => [
      pinFamily(member?.feed.current() ?? null, (pool) => member?.host.state.pins.countOf(pool) ?? 0),
      usageFamily(member?.host.state ?? null),
    ],
    clusterFindings: (state) => findingOf(fullTableWarnings(state), { code: 'sessions-full', subject: 'cluster' }),
    attach({ host, learnerFlush }) {
      pending = new PendingPins({
        state: () => host.state,
        hasQuorum() {
          const { leader, quorum } = host.status();
          return leader !== null && quorum;
        },
        nowMs: () => performance.now(),
        propose: (items) => host.propose({ type: 'pins.put', items }),
        publish: (view) => publisher.retain({ type: 'pending-pins', view }),
        onSkipped: (count) => metrics.pinsSkipped(count),
      });
      let stopTimer: (() => void) | undefined;
      return {
        start() {
          stopTimer = alignedInterval(PENDING_ROUND_MS, () => pending?.round());
        },
        onChange({ notices }) {
          if (notices.pinned || notices.unpinned) learnerFlush.request();
        },
        watchEvents: ({ notices: { unpinned = [] } }) =>
          unpinned.map(({ pool, key }) => ({
            type: 'session',
            data: { pool, key: sessionName(host.state, pool, key), backend: null },
          })),
        close() {
          stopTimer?.();
          pending?.close();
        },
      };
    },
  };
};
