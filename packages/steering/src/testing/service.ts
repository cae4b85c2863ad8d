/** A kernel engine listener for tests: TCP on 10.0.0.100:5432, without limits. */
import type { KernelService } from '@flotilla/shared';

export function testService(more: Pick<KernelService, 'backends'> & Partial<KernelService>): KernelService {
  return {
    listener: 'db',
    engine: 'kernel',
    protocol: 'tcp',
    port: 5432,
    isV6: false,
    addresses: ['10.0.0.100'],
    isRouted: false,
    isBySource: false,
    idleMs: 3_600_000,
    maxConnections: 0,
    maxPerBackend: 0,
    ...more,
  };
}
