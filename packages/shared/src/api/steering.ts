/** Responses about virtual addresses, BGP, DNS names and leases. */
import Type, { type Static } from 'typebox';
import { oneOf } from '../schema/index.ts';
import { array, boolean, integer, logTime, map, nullable, number, object, string, strings } from './fields.ts';

export const addressFields = {
  name: string(),
  address: string('With its prefix length.'),
  holders: strings('Nodes that hold the address; at most one in mode `single`.'),
};

const AddressSchema = object({
  ...addressFields,
  mode: oneOf(['single', 'anycast']),
  since: nullable(logTime('When the current holder got its lease.')),
  token: nullable(integer(), "Fencing token of the holder's lease."),
  movingTo: nullable(string(), 'The next holder, during a move.'),
  former: nullable(string(), 'The previous holder, while it still serves connections to the address.'),
  reason: string('Why the address is on this node, or on none.'),
  isUnserved: Type.Optional(boolean('True if neither a node nor another program is known to serve the address.')),
  fix: Type.Optional(string('The steps that return the address to a node, one per line and the safest first.')),
});

export const OwnAddressSchema = object({
  name: string(),
  held: boolean('The node has the address on an interface.'),
  foreign: boolean("Another program has the address on the node's machine."),
  interface: nullable(string(), 'Null if the node cannot hold the address.'),
});

const RangeUsageSchema = object({
  name: string(),
  first: string('With its prefix length.'),
  last: string(),
  allocated: strings('Names of the addresses that are allocated from the range.'),
  free: integer("How many more it can allocate, within the cluster's limit of virtual addresses."),
});

export const DnsNameSchema = object({
  name: string(),
  answers: strings('The nodes, virtual addresses, backends or fixed values in answers.'),
  standby: strings('Targets that are available, but have lower precedence.'),
  missing: strings('Targets that are not available.'),
  reasons: map(string(), 'Why a target is missing, or is in answers only because no better one exists.'),
  records: array(object({ type: oneOf(['A', 'AAAA', 'CNAME', 'TXT', 'CAA']), data: string() })),
});

const neighborFields = {
  neighbor: string('Address or interface, with the port unless it is 179.'),
  asn: integer(),
  since: number("When the session went up or down on the node's clock, in milliseconds since 1970."),
  reason: string('Why the session is down, or what the router does not accept.'),
};

export const bgpSessionFields = { ...neighborFields, established: boolean() };

const SteeringNodeSchema = object({
  id: string(),
  can: strings('Names of the addresses that the node can hold.'),
  reasons: strings('Why it cannot hold the others.'),
  unreachable: Type.Optional(strings('Those of the addresses that cannot be reached on it, if there are any.')),
  lackingCount: Type.Optional(number('How many configured roots and sockets it cannot use, if there are any.')),
  bgp: array(object(bgpSessionFields)),
});

const LocalBgpSessionSchema = object({
  node: string(),
  ...neighborFields,
  state: oneOf(['connecting', 'opening', 'established']),
  announced: strings('Addresses that are advertised to the router.'),
  families: array(oneOf(['ipv4', 'ipv6'])),
  bfd: nullable(oneOf(['up', 'down']), 'Null if BFD is not configured.'),
});

export const SteeringStatusSchema = object({
  leaseMs: integer(),
  addresses: array(AddressSchema),
  isObserved: Type.Optional(
    boolean('True if the state of this node is stale, so that the holders come from the nodes that it can reach.'),
  ),
  ranges: array(RangeUsageSchema),
  dns: array(DnsNameSchema),
  nodes: array(SteeringNodeSchema),
  sessions: array(LocalBgpSessionSchema, 'Details of the BGP sessions of the node that responds.'),
});

export const ShortLeaseSchema = object({ problem: nullable(string(), 'Null if the node passed the test.') });

export const SteeringCheckSchema = object({
  problems: array(nullable(object({ message: string(), isFatal: boolean() }), 'Null if the need is met.')),
});

export const FlowStateSchema = Type.Union([
  object({
    fresh: string('Hash table of backends for new connections.'),
    former: string('Hash table of backends for connections from before the last changes.'),
    wasBySource: boolean("Whether `former` is indexed by a hash of the client's address alone."),
    unchangedMs: number('Age of `fresh`.'),
    followedMs: number('How long the service has been tracked.'),
    flows: string('Connections whose backend is in neither table.'),
    destinations: string('A hash of the virtual address of each of those connections.'),
  }),
  oneOf(['none', 'silent']),
]);

export const leaseFields = {
  name: string(),
  holder: string(),
  token: integer('Fencing token. It increases with each new holder.'),
  ttlMs: integer(),
};

export const LeaseSchema = object({
  ...leaseFields,
  since: logTime('When the lease was granted.'),
  renewed: logTime('Last renewal.'),
});

export type AddressPlacement = Static<typeof AddressSchema>;
export type OwnAddress = Static<typeof OwnAddressSchema>;
export type RangeUsage = Static<typeof RangeUsageSchema>;
export type DnsNameStatus = Static<typeof DnsNameSchema>;
export type SteeringNode = Static<typeof SteeringNodeSchema>;
export type LocalBgpSession = Static<typeof LocalBgpSessionSchema>;
export type FlowState = Static<typeof FlowStateSchema>;
export type Lease = Static<typeof LeaseSchema>;
