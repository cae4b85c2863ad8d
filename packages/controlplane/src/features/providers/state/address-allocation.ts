/**
 * Allocates virtual addresses from `steering.addressRanges`. An owner keeps its address for as long as that satisfies
 * its request, and no change of the configuration can take it away.
 */
import { type AddressRange, type ErrorDetail, isSame, type RangeUsage, type StoredSteering } from '@flotilla/shared';
import {
  ADDRESSES_MAX_COUNT,
  canonicalIp,
  closed,
  ipFromNumber,
  isCidr,
  isIpv6,
  isUnicast,
  oneOf,
  parseAddress,
  rangeOf,
  since,
  usableSpan,
  virtualIp,
} from '@flotilla/shared/schema';
import Type from 'typebox';
import { nodeIdField, textField } from '../../../state/command-schema.ts';
import type { Context } from '../../../state/context.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import {
  allocatedIp,
  ALLOCATIONS_ROW,
  allocationsOf,
  type AllocationsRow,
  steeringOf,
  virtualAddressesOf,
} from '../../configuration/state/index.ts';
import { notifyLease } from '../../locks/state/index.ts';
import type { AddressRequest } from './resources.ts';

/** An address that was released longer ago than this many others counts as never used. */
const RELEASED_MAX_COUNT = 256;
const FAMILY_NAMES = { ipv4: 'IPv4', ipv6: 'IPv6' } as const;

const PortsSchema = Type.Array(Type.Integer({ minimum: 1, maximum: 65_535 }));
const ForwardingSchema = closed({
  ports: Type.Array(
    closed({
      tcp: PortsSchema,
      udp: PortsSchema,
      allow: Type.Optional(Type.Array(textField)),
      isIdle: Type.Optional(Type.Boolean()),
      targets: Type.Optional(Type.Array(textField, { minItems: 1 })),
    }),
  ),
  nodes: Type.Optional(Type.Array(nodeIdField)),
});

export const AddressRequestSchema = closed({
  family: oneOf(['ipv4', 'ipv6']),
  range: Type.Optional(textField),
  required: Type.Optional(textField),
  preferred: Type.Optional(textField),
  forwarding: since(7, ForwardingSchema),
});

type Choice = { readonly ip: string } | { readonly reason: string };

/** Gives `name` an address that satisfies the request. Otherwise, changes nothing and returns the reason. */
export function allocateAddress(context: Context, name: string, request: AddressRequest): string | null {
  const { state } = context;
  const { family, forwarding } = request;
  // The networks become part of the nodes' firewall rules.
  const networks = forwarding?.ports.flatMap(({ allow = [], targets = [] }) => [...allow, ...targets]) ?? [];
  const invalid = networks.find(
    (text) => !isCidr(text) || /[^\da-f.:/]/i.test(text) || text.includes(':') !== (family === 'ipv6'),
  );
  if (invalid !== undefined) return `forwarding: "${invalid}" is not an ${FAMILY_NAMES[family]} network`;
  const choice = chooseAddress(state, name, request);
  if ('reason' in choice) return choice.reason;
  const { ip } = choice;
  const allocation = { name, ip, ...(forwarding && { forwarding }) };
  const row = allocationsOf(state);
  const at = row.allocated.findIndex((other) => other.name === name && other.ip === ip);
  if (at !== -1) {
    if (!isSame(row.allocated[at], allocation))
      write(context, name, { ...row, allocated: row.allocated.with(at, allocation) });
    return null;
  }
  releaseAddress(context, name);
  const { allocated, released } = allocationsOf(state);
  write(context, name, {
    allocated: [...allocated, allocation],
    released: released.filter((previous) => previous.ip !== ip),
  });
  return null;
}

/** The lease of the address is left to expire, so a new owner cannot get a second holder. */
export function releaseAddress(context: Context, name: string): void {
  const { allocated, released } = allocationsOf(context.state);
  const own = allocated.find((allocation) => allocation.name === name);
  if (own === undefined) return;
  write(context, name, {
    allocated: allocated.filter((allocation) => allocation !== own),
    released: [...released, { name, ip: own.ip }].slice(-RELEASED_MAX_COUNT),
  });
}

function write({ state, changes }: Context, name: string, row: AllocationsRow): void {
  state.allocations.set(ALLOCATIONS_ROW, row);
  for (const [listener, { addresses }] of state.listeners.entries())
    if (addresses?.includes(name) === true) changes.items.listeners.add(listener);
  notifyLease(changes, '');
  changes.config = true;
}

function chooseAddress(state: ReadonlyState, name: string, request: AddressRequest): Choice {
  const { addresses, addressRanges = [] } = steeringOf(state);
  if (addresses.some((configured) => configured.name === name))
    return { reason: `"${name}" is already the name of an address in steering.addresses; rename that address` };
  const current = allocatedIp(state, name);
  if (current === undefined && addresses.length + allocationsOf(state).allocated.length >= ADDRESSES_MAX_COUNT)
    return { reason: `the cluster already has ${ADDRESSES_MAX_COUNT} virtual addresses; release one, or share one` };
  const ranges = addressRanges.filter(
    (range) => usableSpan(range).family === request.family && (request.range ?? range.name) === range.name,
  );
  const family = FAMILY_NAMES[request.family];
  const kind = request.range === undefined ? `${family} range` : `${family} range "${request.range}"`;
  if (ranges.length === 0) return { reason: `there is no ${kind}; add one to steering.addressRanges` };
  const users = addressUsers(state);
  if (request.required !== undefined) {
    const ip = canonicalIp(request.required);
    if (ip === null || !isUnicast(ip) || isIpv6(ip) !== (request.family === 'ipv6'))
      return { reason: `"${request.required}" is not an ${family} unicast address` };
    if (rangeOf(ranges, ip) === undefined)
      return { reason: `no ${kind} can allocate ${ip}; request another address, or extend steering.addressRanges` };
    const user = ip === current ? undefined : users.get(ip);
    return user === undefined ? { ip } : { reason: `${ip} is already ${user}; request another address` };
  }
  if (current !== undefined && rangeOf(ranges, current) !== undefined) return { ip: current };
  const preferred = canonicalIp(request.preferred ?? '');
  if (preferred !== null && !users.has(preferred) && rangeOf(ranges, preferred) !== undefined) return { ip: preferred };
  const open = ranges.filter(({ autoAssign }) => autoAssign || request.range !== undefined);
  if (open.length === 0) return { reason: `no ${kind} has autoAssign; request a range by its name, or an address` };
  const ip = freeAddress(state, name, open, users);
  if (ip !== undefined) return { ip };
  const names = open.map((range) => `"${range.name}"`).join(', ');
  return { reason: `no ${family} address is free in ${names}; extend steering.addressRanges, or release an address` };
}

/** Describes the user of each address that is not free. A range may include nodes and routers by mistake. */
function addressUsers(state: ReadonlyState): Map<string, string> {
  const users = new Map<string, string>();
  const add = (text: string | null | undefined, user: string): void => {
    const ip = canonicalIp(text ?? '');
    if (ip !== null) users.set(ip, user);
  };
  const { addresses, bgp } = steeringOf(state);
  for (const id of state.members.sortedKeys()) {
    const { raft = '', api = '', publicAddresses = [] } = state.members.get(id) ?? {};
    for (const host of [parseAddress(raft)?.host, parseAddress(api)?.host, ...publicAddresses])
      add(host, `an address of the node ${id}`);
  }
  for (const { address } of bgp?.neighbors ?? []) add(address, 'the address of a BGP neighbor');
  for (const address of addresses) users.set(virtualIp(address), `"${address.name}" in steering.addresses`);
  for (const { name, ip } of allocationsOf(state).allocated) users.set(ip, `allocated to ${name}`);
  return users;
}

/**
 * Clients, caches and DNS records may still refer to a released address. So it goes back to its last owner if that
 * returns, and to another owner only after all unused addresses.
 */
function freeAddress(
  state: ReadonlyState,
  name: string,
  ranges: readonly AddressRange[],
  users: ReadonlyMap<string, string>,
): string | undefined {
  const { released } = allocationsOf(state);
  const isAvailable = (ip: string) => !users.has(ip) && rangeOf(ranges, ip) !== undefined;
  const own = released.findLast((previous) => previous.name === name && isAvailable(previous.ip));
  if (own !== undefined) return own.ip;
  const usedBefore = new Set(released.map(({ ip }) => ip));
  for (const range of ranges) {
    const { family, from, to } = usableSpan(range);
    // Each step skips a used or released address, so the size of the range does not matter.
    for (let value = from; value <= to; value++) {
      const ip = ipFromNumber(value, family);
      if (!isUnicast(ip)) break;
      if (!users.has(ip) && !usedBefore.has(ip)) return ip;
    }
  }
  return released.find(({ ip }) => isAvailable(ip))?.ip;
}

export function rangeUsage(state: ReadonlyState): RangeUsage[] {
  const { addressRanges = [] } = steeringOf(state);
  if (addressRanges.length === 0) return [];
  const used = Map.groupBy(addressUsers(state).keys(), (ip) => rangeOf(addressRanges, ip));
  const allocated = Map.groupBy(allocationsOf(state).allocated, ({ ip }) => rangeOf(addressRanges, ip));
  const room = ADDRESSES_MAX_COUNT - virtualAddressesOf(state).length;
  return addressRanges.map((range) => {
    const { name, first, last } = range;
    const { from, to } = usableSpan(range);
    const free = Math.min(room, Number(to - from + 1n) - (used.get(range)?.length ?? 0));
    return { name, first, last, allocated: allocated.get(range)?.map((allocation) => allocation.name) ?? [], free };
  });
}

/** Returns the reasons why `steering` cannot replace the current settings while the allocated addresses are in use. */
export function allocationConflicts(state: ReadonlyState, steering: StoredSteering): ErrorDetail[] {
  const { addresses, addressRanges = [] } = steering;
  const { allocated } = allocationsOf(state);
  const errors: ErrorDetail[] = allocated
    .filter(({ ip }) => rangeOf(addressRanges, ip) === undefined)
    .map(({ name, ip }) => ({
      path: 'steering.addressRanges',
      message: `must include ${ip}, which is allocated to ${name}; set autoAssign to false, and delete or move its owner first`,
    }));
  for (const [at, address] of addresses.entries()) {
    const path = `steering.addresses[${at}]`;
    const ip = virtualIp(address);
    const owner = allocated.find((allocation) => allocation.ip === ip);
    if (owner !== undefined) errors.push({ path: `${path}.address`, message: `${ip} is allocated to ${owner.name}` });
    if (allocated.some(({ name }) => name === address.name))
      errors.push({ path: `${path}.name`, message: `"${address.name}" is the name of an allocated address` });
  }
  const room = ADDRESSES_MAX_COUNT - allocated.length;
  if (addresses.length > room) {
    const message = `must have at most ${room} items, because ${allocated.length} addresses are allocated`;
    errors.push({ path: 'steering.addresses', message });
  }
  return errors;
}
