/**
 * The control side of the response cache: its purges, and the memory in which the proxy threads keep it.
 * @dependsOn apps, configuration, deployments, guards, health, memory
 */
import { countOpenItems } from '@flotilla/shared';
import { MemoryGauge } from '@flotilla/shared/runtime';
import { gauge } from '../../metrics/node-families.ts';
import type { Feature } from '../../node/feature.ts';
import { readSettings } from '../configuration/state/index.ts';
import { CacheMemory } from './cache-memory.ts';
import { cacheRoutes } from './routes.ts';
import { hasCacheFilter } from './state/reads.ts';

export const cache: Feature = ({ api, publisher, links, log, settings }) => {
  let memory: CacheMemory | undefined;
  return {
    routes: (app) => cacheRoutes(app, api),
    metrics: () => [gauge('cache_bytes', 'The memory that is reserved for the response cache.', memory?.bytes ?? 0)],
    attach(member) {
      if (settings.witness) return {};
      let memoryGauge: MemoryGauge | undefined;
      memory = new CacheMemory({
        publisher,
        log,
        read: () => (memoryGauge ??= new MemoryGauge()).read(() => countOpenItems(links.memory)),
        isUnderPressure: () => member.service('memory').isUnderPressure(),
      });
      // The feed publishes in a later microtask, so the threads get the memory before the routing that needs it.
      const configure = (): void => {
        const { state } = member.host;
        memory?.configure(hasCacheFilter(state), readSettings(state).cacheMaxBytes);
      };
      return {
        prepareRouting() {
          configure();
          return true;
        },
        onChange({ config }) {
          if (config && member.feed.opened) configure();
        },
        onRestore() {
          if (member.feed.opened) configure();
        },
        close() {
          memory?.close();
          memoryGauge?.close();
        },
      };
    },
  };
};
