/** Checks that each combination of transport, port and address leads to at most one listener. */
import { LEVEL_OF } from '../../feature-levels.ts';
import { isUnicast, type PortRange, portsIn } from '../../net/index.ts';
import type { Config } from '../config.ts';
import { LISTENER_ADDRESSES_TOTAL_MAX_COUNT } from '../limits.ts';
import { transportOf } from './listener.ts';
import { listenerIps, resolveListenerAddress, virtualIp } from './addresses.ts';
import type { RelationContext } from '../language/relation-context.ts';
import { checkAccessTotal } from './relations-access.ts';
import { checkRanges } from './relations-ports-range.ts';

export function checkListenerPorts(config: Config, context: RelationContext): void {
  checkAccessTotal(config.listeners, context.errors);
  const ranges = checkRanges(config, context);
  checkPorts(config, ranges, context);
  const total = config.listeners.reduce((sum, { addresses }) => sum + addresses.length, 0);
  const { errors } = context;
  if (total > LISTENER_ADDRESSES_TOTAL_MAX_COUNT)
    errors.add('listeners', `have ${total} addresses together; at most ${LISTENER_ADDRESSES_TOTAL_MAX_COUNT}`);
  else if (total > 0 && !errors.has('steering') && !errors.has('steering.addresses')) {
    checkAddresses(config, ranges, context);
    warnAboutUnusedAddresses(config, context);
  }
}

/** Allows one listener without addresses per port. TCP and UDP ports are separate. */
function checkPorts({ listeners }: Config, ranges: readonly PortRange[], { errors, level }: RelationContext): void {
  // Messages are part of the replicated state, so those of released levels must not change.
  const hint = level >= LEVEL_OF.listenerAddresses ? '; to share it, give one of them addresses' : '';
  const seen = new Map<string, number>();
  for (const [at, { port, protocol, addresses }] of listeners.entries()) {
    if (addresses.length > 0 || errors.has(`listeners[${at}].addresses`)) continue;
    const transport = transportOf(protocol);
    const ports = portsIn(ranges[at] ?? { port });
    const taken = ports.find((candidate) => seen.has(`${transport} ${candidate}`));
    if (taken === undefined) {
      for (const free of ports) seen.set(`${transport} ${free}`, at);
      continue;
    }
    const first = seen.get(`${transport} ${taken}`) ?? 0;
    const role = ranges[first]?.lastPort === undefined ? 'the port' : 'in the port range';
    errors.add(`listeners[${at}].port`, `${taken} (${transport}) is already ${role} of listeners[${first}]${hint}`);
  }
}

function checkAddresses(
  { listeners, steering }: Config,
  ranges: readonly PortRange[],
  { errors }: RelationContext,
): void {
  const seen = new Map<string, string>();
  for (const [at, { port, protocol, addresses }] of listeners.entries()) {
    const transport = transportOf(protocol);
    for (const [position, entry] of addresses.entries()) {
      const path = `listeners[${at}].addresses[${position}]`;
      const ip = resolveListenerAddress(entry, steering.addresses);
      const keys = portsIn(ranges[at] ?? { port }).map((number) => `port ${number} (${transport}) of ${ip}`);
      const taken = keys.find((key) => seen.has(key));
      const error =
        addressError(entry, ip) ?? (taken === undefined ? null : `${taken} is already used by ${seen.get(taken)}`);
      if (error === null) for (const key of keys) seen.set(key, path);
      else errors.add(path, error);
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

function warnAboutUnusedAddresses({ listeners, steering }: Config, { warnings }: RelationContext): void {
  if (steering.dns !== null || listeners.some(({ addresses }) => addresses.length === 0)) return;
  const used = new Set(listeners.flatMap((listener) => listenerIps(listener, steering.addresses)));
  for (const [at, address] of steering.addresses.entries())
    if (!used.has(virtualIp(address)) && !listeners.some(({ gateway }) => gateway === address.name))
      warnings.add(
        `steering.addresses[${at}]`,
        `no listener has "${address.name}" in its addresses, so no node holds it`,
      );
}
