/** The plain TCP check, for targets that are not backends of a pool. */
import type { HealthSpec } from '@flotilla/shared';
import { probe } from './probe.ts';
import type { ProbeResult } from './target.ts';

export const TCP_CHECK: Omit<HealthSpec, 'intervalMs' | 'timeoutMs'> = {
  protocol: 'tcp',
  unhealthyAfter: 1,
  healthyAfter: 1,
  observers: 'majority',
  path: '/',
  method: 'GET',
  host: null,
  expectStatus: [],
  port: null,
  tls: false,
  tlsOptions: null,
  proxyProtocol: false,
};

/** Connects once, and calls `done` within the timeout. */
export function probeConnection(
  { host, port, timeoutMs }: { readonly host: string; readonly port: number; readonly timeoutMs: number },
  done: (result: ProbeResult, errorCode?: string) => void,
): void {
  const health = { ...TCP_CHECK, intervalMs: timeoutMs, timeoutMs };
  const plain = { http2: false, proxyProtocol: 'none', tls: null, secret: () => undefined } as const;
  probe({ pool: '', backend: '', host, port, health, ...plain }, done);
}
