/** Kernel engine listeners with three backends and the paths to them, for tests that render rules. */
import type { KernelBackend, KernelService } from '@flotilla/shared';
import { bucketsOf } from '../kernel/buckets.ts';
import type { ServedService } from '../kernel/service-rules.ts';
import { testService } from './service.ts';

export function served(more: Partial<KernelService> = {}): ServedService {
  const isV6 = more.isV6 === true;
  const backends = [1, 2, 3].map((slot): KernelBackend => {
    const ip = isV6 ? `fd00::${slot}` : `10.0.0.${slot}`;
    return { id: `b${slot}`, ip, port: 5432, slot, weight: 100, priority: 0, takesNew: true, keepsOpen: true };
  });
  const service = testService({
    listener: 'my-db',
    addresses: isV6 ? ['fd00::100'] : ['10.0.0.100', '10.0.0.101'],
    backends,
    ...more,
  });
  const paths = service.backends.map(({ slot, ip, port }) => ({
    slot,
    ip,
    port,
    device: { name: 'lo', mac: '02:00:00:00:00:01' },
  }));
  return { service, buckets: bucketsOf(service.backends, null), paths };
}

export const ALL_KINDS = [false, true].flatMap((isRouted) =>
  [false, true].flatMap((isV6) =>
    (['tcp', 'udp'] as const).map((protocol) =>
      served({
        listener: `${protocol}${isRouted ? '-routed' : ''}`,
        port: isRouted ? 80 : 81,
        protocol,
        isV6,
        isBySource: isV6,
        isRouted,
        maxConnections: 100,
        maxPerBackend: 50,
      }),
    ),
  ),
);
