/**
 * The control thread's part of adaptive pools: it owns the memory in which the proxy threads keep the conditions of
 * backends, measures the backlogs of strained ones, and logs what happens. Nothing of it is in the log of the cluster.
 * @dependsOn configuration, health
 */
import { allocateConditions, ConditionTable, sharedClockMs } from '@flotilla/shared';
import type { Feature } from '../../node/feature.ts';
import { AdaptivePools } from './adaptive-pools.ts';
import { affectedFamilies, findAffected, isInUse } from './affected.ts';
import { conditionOf, type Conditions } from './condition.ts';
import { overloadFindings } from './findings.ts';
import { logEvent, logOverload } from './log-lines.ts';
import { type CheckEnd, TICK_MS, Watcher } from './watcher.ts';

export { isAffectedList } from './affected.ts';

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    readonly conditions: Conditions;
  }
}

/** A check that times out leaves the backlog unknown, so these wait longer than the scheduled ones usually do. */
const CHECK_TIMEOUT_MS = 60_000;

/** Every condition begins with an event, so a calm node need not read the conditions of all backends. */
const CALM_AFTER_MS = 60_000;

const nowMs = (): number => sharedClockMs(performance.now());

export const overload: Feature = ({ publisher, links, log, settings }) => {
  const memory = allocateConditions();
  const table = new ConditionTable(memory);
  if (settings.witness !== true) publisher.retain({ type: 'conditions', memory });
  return {
    metrics: (member) => affectedFamilies(member?.service('conditions').affected() ?? []),
    attach(member) {
      const checks = member.service('extraChecks');
      const pools = new AdaptivePools((backend) => watcher.unwatch(backend));
      const watcher: Watcher = new Watcher({
        table,
        inFlight: new Int32Array(links.memory.inFlight),
        nowMs,
        check: ({ pool, id }, done) => checks.run(pool, id, CHECK_TIMEOUT_MS, ({ ok }, code) => done(endOf(ok, code))),
        onOverload(backend, limit) {
          if (pools.get(backend.pool, backend.id)?.usesLimit !== false) logOverload(log, backend, limit);
        },
      });
      let timer: NodeJS.Timeout | undefined;
      let timerMs: number | null = null;
      const schedule = (): void => {
        clearTimeout(timer);
        timerMs = watcher.tickAfterMs;
        if (timerMs !== null) timer = setTimeout(tick, timerMs);
      };
      const tick = (): void => {
        watcher.tick();
        schedule();
      };
      checks.onPass = (pool, id, latencyMs) => {
        const backend = pools.get(pool, id);
        if (backend !== undefined) watcher.noteScheduledCheck(backend, latencyMs);
      };
      let activeMs = -Infinity;
      publisher.subscribe({
        onBackendEvent(event) {
          activeMs = nowMs();
          const backend = pools.get(event.pool, event.backend);
          if (event.event !== 'strained') logEvent(log, event);
          else if (backend?.isMeasurable === true) {
            watcher.watch(backend);
            if (timerMs !== TICK_MS) schedule();
          }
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
          if (nowMs() - activeMs > CALM_AFTER_MS && timerMs === null) return [];
          const affected = member.service('conditions').affected();
          if (affected.length > 0) activeMs = nowMs();
          return overloadFindings(member.host.state, affected);
        },
        close() {
          pools.update([]);
          clearTimeout(timer);
        },
      };
    },
  };
};

function endOf(ok: boolean, code?: string): CheckEnd {
  if (ok) return 'responded';
  return code === 'ETIMEDOUT' ? 'timeout' : 'failed';
}
