/** Checks that each combination of transport, port and address leads to at most one listener. */
import { isUnicast } from './address.ts';
import type { Config } from './config.ts';
import { LISTENER_ADDRESSES_TOTAL_MAX_COUNT } from './limits.ts';
import { transportOf } from './listener.ts';
import { listenerIps, resolveListenerAddress, virtualIp } from './listener-addresses.ts';
import type { RelationContext } from './relation-context.ts';

export function checkListenerPorts(config: Config, context: RelationContext): void {
  checkPorts(config, context);
  const total = config.listeners.reduce((sum, { addresses }) => sum + addresses.length, 0);
  const { faults } = context;
  if (total > LISTENER_ADDRESSES_TOTAL_MAX_COUNT)
    faults.add('listeners', `have ${total} addresses together; at most ${LISTENER_ADDRESSES_TOTAL_MAX_COUNT}`);
  else if (total > 0 && !faults.has('steering') && !faults.has('steering.addresses')) {
    checkAddresses(config, context);
    warnOfUnusedAddresses(config, context);
  }
}

/** One listener without addresses per port. TCP and UDP have ports of their own. */
function checkPorts({ listeners }: Config, { faults, level }: RelationContext): void {
  // Messages are part of the replicated state, so those of released levels must not change.
  const hint = level >= 5 ? '; to share it, give one of them addresses' : '';
  const seen = new Map<string, number>();
  for (const [at, { port, protocol, addresses }] of listeners.entries()) {
    if (addresses.length > 0 || faults.has(`listeners[${at}].addresses`)) continue;
    const transport = transportOf(protocol);
    const first = seen.get(`${transport} ${port}`);
    if (first === undefined) seen.set(`${transport} ${port}`, at);
    else
      faults.add(`listeners[${at}].port`, `${port} (${transport}) is already the port of listeners[${first}]${hint}`);
  }
}

function checkAddresses({ listeners, steering }: Config, { faults }: RelationContext): void {
  const seen = new Map<string, string>();
  for (const [at, { port, protocol, addresses }] of listeners.entries()) {
    const transport = transportOf(protocol);
    for (const [position, entry] of addresses.entries()) {
      const path = `listeners[${at}].addresses[${position}]`;
      const ip = resolveListenerAddress(entry, steering.addresses);
      const key = `port ${port} (${transport}) of ${ip}`;
      const error = addressError(entry, ip) ?? (seen.has(key) ? `${key} is already used by ${seen.get(key)}` : null);
      if (error === null) seen.set(key, path);
      else faults.add(path, error);
    }
  }
}

function addressError(entry: string, ip: string | null): string | null {
  if (ip === null)
    return /[.:/*]/.test(entry)
      ? `must be the name of a virtual address, or an IP address without prefix length or port, is "${entry}"`
      : `there is no virtual address "${entry}"`;
  if (ip === '0.0.0.0' || ip === '::')
    return `must be a single address, is "${entry}"; leave addresses empty to accept on all of them`;
  const isLoopback = ip === '::1' || ip.startsWith('127.');
  return isLoopback || isUnicast(ip)
    ? null
    : `must not be a multicast, link-local or IPv4-mapped address, is "${entry}"`;
}

function warnOfUnusedAddresses({ listeners, steering }: Config, { warnings }: RelationContext): void {
  if (steering.dns !== null || listeners.some(({ addresses }) => addresses.length === 0)) return;
  const used = new Set(listeners.flatMap((listener) => listenerIps(listener, steering.addresses)));
  for (const [at, one] of steering.addresses.entries())
    if (!used.has(virtualIp(one)) && !listeners.some(({ gateway }) => gateway === one.name))
      warnings.add(`steering.addresses[${at}]`, `no listener has "${one.name}" in its addresses, so no node holds it`);
}
