/**
 * The control thread's part of adaptive pools: it owns the memory in which the proxy threads keep the conditions of
 * backends, and reports what they find. Nothing of it is in the log of the cluster.
 * @dependsOn configuration, health
 */
import { allocateConditions, ConditionTable, sharedClockMs } from '@flotilla/shared';
import type { Feature } from '../../node/feature.ts';
import { type AdaptiveBackend, AdaptivePools } from './adaptive-pools.ts';
import { affectedFamilies, findAffected, isInUse } from './affected.ts';
import { conditionOf, type Conditions } from './condition.ts';
import { overloadFindings } from './findings.ts';
import { logEvent } from './log-lines.ts';

export { isAffectedList } from './affected.ts';

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    readonly conditions: Conditions;
  }
}

/** How often the end of an overload is looked for. */
const POLL_MS = 1_000;

/** Every condition begins with an event, so a calm node need not read the conditions of all backends. */
const CALM_AFTER_MS = 60_000;

const nowMs = (): number => sharedClockMs(performance.now());

export const overload: Feature = ({ publisher, log, settings }) => {
  const memory = allocateConditions();
  const table = new ConditionTable(memory);
  if (settings.witness !== true) publisher.retain({ type: 'conditions', memory });
  return {
    metrics: (member) => affectedFamilies(member?.service('conditions').affected() ?? []),
    attach(member) {
      const pools = new AdaptivePools();
      const overloaded = new Set<AdaptiveBackend>();
      let timer: NodeJS.Timeout | undefined;
      const logEnds = (): void => {
        for (const backend of overloaded) {
          if (typeof member.service('conditions').of(backend.pool, backend.id)?.limit === 'number') continue;
          overloaded.delete(backend);
          log.info({ pool: backend.pool, backend: backend.id }, 'a backend is no longer overloaded');
        }
        timer = overloaded.size > 0 ? setTimeout(logEnds, POLL_MS) : undefined;
      };
      let activeMs = -Infinity;
      publisher.subscribe({
        onBackendEvent(event) {
          activeMs = nowMs();
          logEvent(log, event);
          const backend = pools.get(event.pool, event.backend);
          if (event.event !== 'overloaded' || backend === undefined) return;
          overloaded.add(backend);
          timer ??= setTimeout(logEnds, POLL_MS);
        },
      });
      member.provide('conditions', {
        of(pool, id) {
          const backend = pools.get(pool, id);
          const values = backend && table.of(pool, backend);
          return values ? conditionOf(values, nowMs()) : null;
        },
        affected: () => findAffected(table, pools.all(), nowMs()).filter((item) => isInUse(member.host.state, item)),
      });
      return {
        onRouting: (snapshot, removed) => pools.update(snapshot.pools, removed?.pools),
        findings() {
          if (nowMs() - activeMs > CALM_AFTER_MS) return [];
          const affected = member.service('conditions').affected();
          if (affected.length > 0) activeMs = nowMs();
          return overloadFindings(member.host.state, affected);
        },
        close: () => clearTimeout(timer),
      };
    },
  };
};
