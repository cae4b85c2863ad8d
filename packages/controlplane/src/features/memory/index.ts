/**
 * Reports the steps that the proxy threads take when memory runs out. They decide without the control thread, which
 * only provides their shared memory, because the supervisor may be that of the previous release after an upgrade in place.
 */
import { allocateMemoryReports, countOpenItems, MEMORY_PRESSURES } from '@flotilla/shared';
import { alignedInterval, readMemory } from '@flotilla/shared/runtime';
import { ownMemoryBytes } from '../../host/size-limit.ts';
import { family, type Sample } from '../../metrics/exposition.ts';
import { gauge } from '../../metrics/node-families.ts';
import type { Feature } from '../../node/feature.ts';
import type { Finding } from '../../node/finding.ts';
import { garbageCollector } from './garbage.ts';

/** A proxy thread keeps each step for longer than this. */
const POLL_MS = 500;
const STEPS = MEMORY_PRESSURES.slice(1);
const EFFECTS = ['responses are sent uncompressed', 'transfers are slowed', 'new connections and requests are refused'];

const describe = (step: number): string =>
  `memory is low: ${EFFECTS.slice(0, step).join(', ')}; raise the memory limit or add nodes`;

declare module '../../node/member-hooks.ts' {
  interface MemberServices {
    readonly memory: { readonly isUnderPressure: () => boolean };
  }
}

export const memory: Feature = ({ publisher, links, log }) => {
  const reports = allocateMemoryReports(links.memory.connections.byteLength / Int32Array.BYTES_PER_ELEMENT);
  publisher.retain({ type: 'memory-reports', reports });
  const read = () => readMemory(() => countOpenItems(links.memory));
  const seconds = STEPS.map(() => 0);
  let step = 0;
  const collectGarbage = garbageCollector(ownMemoryBytes());
  const close = alignedInterval(POLL_MS, () => {
    collectGarbage();
    const previous = step;
    step = Math.max(0, ...reports.steps);
    for (let at = 0; at < step; at++) seconds[at] = (seconds[at] ?? 0) + POLL_MS / 1_000;
    if (step === previous) return;
    const fields = { step: MEMORY_PRESSURES[step], ...read() };
    if (step === 0) log.info(fields, 'memory is no longer low');
    else log.warn(fields, describe(step));
  });
  return {
    metrics() {
      const { limitBytes, availableBytes } = read();
      const times = STEPS.map((name, at): Sample => [{ step: name }, seconds[at] ?? 0]);
      return [
        gauge('memory_limit_bytes', 'The memory limit of the container or machine.', limitBytes),
        gauge('memory_available_bytes', 'The part of the memory limit that is free or reclaimable.', availableBytes),
        gauge('memory_pressure', '0 normally, 1 if sending uncompressed, 2 if also slowing, 3 if also refusing.', step),
        family(
          'counter',
          'flotilla_memory_pressure_seconds_total',
          'The time for which each step against low memory was in effect.',
          times,
        ),
      ];
    },
    attach(member) {
      const { nodeId } = member.host;
      member.provide('memory', { isUnderPressure: () => reports.steps.some((each) => each > 0) });
      return {
        findings(): Finding[] {
          if (step === 0) return [];
          const summary = `Node ${nodeId} is low on memory; raise its memory limit or add nodes`;
          const effect = `There, ${EFFECTS.slice(0, step).join(', ')}.`;
          const severity = step === STEPS.length ? 'critical' : 'warning';
          return [{ code: 'memory-low', subject: nodeId, summary, effect, severity, warnings: [describe(step)] }];
        },
      };
    },
    close,
  };
};
