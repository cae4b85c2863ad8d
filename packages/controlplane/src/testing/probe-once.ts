/** Runs a single health check against a local port, without a cluster. */
import { createSecureContext } from 'node:tls';
import { validatePool } from '@flotilla/shared/schema';
import { probe } from '../features/health/probe.ts';
import { failureKind } from '../features/health/role-memory.ts';
import type { ProbeResult, ProbeTarget } from '../features/health/target.ts';

/** Returns `up: DETAIL` or `down: DETAIL`. `health` is written as in a document. TLS certificates are not verified. */
export async function probeOnce(port: number, health: object, rest: Partial<ProbeTarget> = {}): Promise<string> {
  const { ok, detail } = await runProbe(port, health, rest);
  return `${ok ? 'up' : 'down'}: ${detail}`;
}

/** Like `probeOnce`, but with the kind of a failure in place of `down`. */
export async function probeKind(port: number, health: object, rest: Partial<ProbeTarget> = {}): Promise<string> {
  const { ok, detail, code, target } = await runProbe(port, health, rest);
  return `${failureKind({ target, opinion: null, role: 'unchanged' }, ok, code) ?? 'up'}: ${detail}`;
}

/** Returns the code of a failure, such as `SERVER_FULL`, with which a backend keeps its last role. */
export const probeCode = async (port: number, health: object): Promise<string | undefined> =>
  (await runProbe(port, health, {})).code;

async function runProbe(port: number, health: object, rest: Partial<ProbeTarget>) {
  const pool = validatePool({ name: 'api', health: { intervalMs: 60_000, timeoutMs: 30_000, ...health } });
  if (!pool.ok) throw new Error(JSON.stringify(pool.errors));
  const target: ProbeTarget = {
    pool: 'api',
    backend: 'b1',
    host: '127.0.0.1',
    port,
    health: pool.value.health,
    isTrafficPort: true,
    http2: false,
    proxyProtocol: 'none',
    tls: pool.value.health.tlsOptions && UNVERIFIED_TLS,
    secret: () => undefined,
    ...rest,
  };
  const [result, code] = await new Promise<[ProbeResult, string | undefined]>(
    (resolve) => void probe(target, (probed, reason) => resolve([probed, reason])),
  );
  return { ...result, code, target };
}

const UNVERIFIED_TLS = { verify: false, serverName: null, context: () => createSecureContext() };
