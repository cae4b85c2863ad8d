/** Explains where a request would be sent and why, based on this node's state. */
import {
  canonicalIp,
  type ExplainRequest,
  type Explanation,
  FlotillaError,
  type HealthOverlay,
  learnsSessions,
  overlayVerdicts,
  type RoutingSnapshot,
} from '@flotilla/shared';
import { virtualAddressesOf } from '@flotilla/shared/schema';
import type { Member } from '../../node/member.ts';
import type { ControlLinks } from '../../ports.ts';
import { sessionName } from '../../secrets/session-names.ts';
import { backendKey } from '../../state-machine/index.ts';
import { readSession } from '../sessions/state/index.ts';
import { dnsNameOf, kernelServices, steeringStatus } from '../steering/index.ts';

export function explainLocally(
  { explain, kernelChoice }: Pick<ControlLinks, 'explain' | 'kernelChoice'>,
  member: Member | null,
  request: ExplainRequest,
): Explanation {
  const snapshot = member?.feed.current() ?? null;
  if (explain === undefined || member === null || snapshot === null)
    throw new FlotillaError('NOT_FOUND', 'this node has no proxy threads that could explain the request');
  const pinOf = (pool: string, key: string) => readSession(member.host.state, pool, key)?.backend ?? null;
  const { overlay } = member.options.publisher;
  const result = explain(withOverlay(snapshot, overlay), { ...request, pinOf });
  if (result === null) throw new FlotillaError('NOT_FOUND', `there is no listener ${request.listener}`);
  const { state } = member.host;
  // The index is omitted because it advances by itself, and all nodes must give the same response.
  const { index: _index, pools, ...route } = result;
  // Only learned keys are secret. Other hash keys come from the caller's own query.
  const isLearned = (pool: string): boolean => learnsSessions(state.pools.get(pool)?.affinity);
  const shown = pools.map((item) => ({
    ...item,
    key: isLearned(item.pool) ? sessionName(state, item.pool, item.key) : item.key,
    candidates: item.candidates.map((candidate) => {
      const outage = state.verdicts.get(backendKey(item.pool, candidate.backend))?.outage;
      return outage === undefined || candidate.reason === '' ? candidate : { ...candidate, reason: outage };
    }),
  }));
  const services = kernelServices(state, overlay, member.options.publisher.withheld).filter(
    ({ listener }) => listener === request.listener,
  );
  const clientIp = canonicalIp(request.clientIp);
  const choices = clientIp === null ? [] : services.flatMap((item) => kernelChoice?.(item, clientIp) ?? []);
  // A listener of the kernel engine has one pool.
  const byKernel =
    choices.length === 0 || clientIp === null ? {} : { choice: choices[0] ?? null, key: clientIp, deterministic: true };
  // A request's path starts with its DNS name and the node that holds its virtual address.
  const { addresses, dns } = steeringStatus(state, member.service('steering').dns.overlay);
  const resolvedBy = dnsNameOf(dns, request.host.replace(/:\d+$/, ''));
  const listeners = [...state.listeners.entries()].map(([, item]) => item);
  const requested = state.listeners.get(request.listener);
  const own = requested === undefined ? [] : virtualAddressesOf(requested, listeners, addresses);
  const reachedBy = own.map(({ name, address, holders }) => ({ name, address, holders }));
  return { resolvedBy, reachedBy, ...route, pools: shown.map((item) => ({ ...item, ...byKernel })) };
}

function withOverlay(snapshot: RoutingSnapshot, overlay: HealthOverlay): RoutingSnapshot {
  if (overlay.down.length + (overlay.up?.length ?? 0) === 0) return snapshot;
  const here = overlayVerdicts(overlay);
  const pools = snapshot.pools.map((pool) => ({
    ...pool,
    backends: pool.backends.map((backend) => ({ ...backend, verdict: here(pool.name, backend.id) ?? backend.verdict })),
  }));
  return { ...snapshot, pools };
}
