/** The shape of every command of `commands.ts`. What does not fit is refused when applied, on every node alike. */
import { KIND_OF, LIST_NAMES } from '@flotilla/shared';
import {
  ADDRESSES_MAX_COUNT,
  BGP_NEIGHBORS_MAX_COUNT,
  closed,
  ConfigSchema,
  DISCOVERED_MAX_COUNT,
  id,
  laterProperties,
  LEASE_MIN_MS,
  oneOf,
  since,
  WEIGHT_MAX,
} from '@flotilla/shared/schema';
import Type, { type TSchema } from 'typebox';
import type { CommandType } from './commands.ts';
import { CALL_KEY_LEVEL, IF_ABSENT_LEVEL, KEEP_LEVEL } from './feature-level.ts';
import {
  DRAIN_MAX_MS,
  INSPECTED_ROWS_MAX_COUNT,
  LEASE_MAX_MS,
  LEASE_NAME_MAX_CHARS,
  LEASES_MAX_COUNT,
  MEMBERS_MAX_COUNT,
  OBSERVATIONS_MAX_COUNT,
  PIN_PARTITIONS_COUNT,
  PUBLIC_ADDRESSES_MAX_COUNT,
  SESSION_KEY_MAX_CHARS,
  TEXT_MAX_CHARS,
} from './limits.ts';

const text = Type.String({ maxLength: TEXT_MAX_CHARS });
const count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
const anything = Type.Unknown();
const srvNumber = Type.Integer({ minimum: 0, maximum: 65_535 });

function command(fields: Record<string, TSchema>) {
  return closed({
    v: Type.Integer({ minimum: 1, maximum: 1 }),
    type: text,
    author: Type.Optional(text),
    source: Type.Optional(text),
    key: Type.Optional(Type.String({ minLength: 1, maxLength: TEXT_MAX_CHARS })),
    ...fields,
  });
}

/** Kinds of lists that came after the first release, with their level: older versions refuse commands on them. */
function laterKinds(): Record<string, number> | undefined {
  const later = laterProperties(ConfigSchema);
  const kinds = LIST_NAMES.flatMap((list) =>
    later[list] === undefined ? [] : [[KIND_OF[list], later[list]] as const],
  );
  return kinds.length === 0 ? undefined : Object.fromEntries(kinds);
}

const ifMatch = Type.Optional(count);
const node = id('Node id.');
const leaseName = Type.String({ minLength: 1, maxLength: LEASE_NAME_MAX_CHARS });
const resource = {
  kind: oneOf([...LIST_NAMES.map((list) => KIND_OF[list]), 'backend', 'settings'], undefined, laterKinds()),
  name: Type.String({ maxLength: 63 }),
  pool: Type.Optional(Type.String({ maxLength: 63 })),
  ifMatch,
};

/** All but `pins.put`, which is not JSON text. */
export const COMMAND_SCHEMAS: Readonly<Record<Exclude<CommandType, 'pins.put'>, TSchema>> = {
  'config.replace': command({ document: anything, ifMatch, isPartial: since(5, Type.Optional(Type.Boolean())) }),
  'config.rollback': command({
    revision: count,
    ifMatch,
    keep: since(KEEP_LEVEL, Type.Optional(Type.Array(oneOf(['certificates', 'states']), { maxItems: 2 }))),
  }),
  'resource.put': command({
    ...resource,
    value: anything,
    ifAbsent: since(IF_ABSENT_LEVEL, Type.Optional(Type.Boolean())),
  }),
  'resource.patch': command({ ...resource, patch: anything }),
  'resource.delete': command(resource),
  'backend.set': command({
    pool: id('Pool.'),
    id: id('Backend.'),
    weight: Type.Optional(Type.Integer({ minimum: 0, maximum: WEIGHT_MAX })),
    state: Type.Optional(oneOf(['enabled', 'draining', 'maintenance'])),
    ifMatch,
  }),
  observe: command({
    node,
    incarnation: text,
    observations: Type.Array(
      closed({
        pool: id('Pool.'),
        backend: id('Backend.'),
        ok: Type.Boolean(),
        latencyMs: Type.Number({ minimum: 0, maximum: 1e9 }),
        detail: text,
        atMs: count,
      }),
      { maxItems: OBSERVATIONS_MAX_COUNT },
    ),
  }),
  'member.announce': command({
    id: node,
    replica: text,
    raft: text,
    api: text,
    version: text,
    featureLevel: count,
    callKey: since(CALL_KEY_LEVEL, Type.Optional(text)),
    publicAddresses: since(CALL_KEY_LEVEL, Type.Optional(Type.Array(text, { maxItems: PUBLIC_ADDRESSES_MAX_COUNT }))),
  }),
  'member.status': command({ id: node, ready: Type.Boolean(), reasons: Type.Array(text, { maxItems: 64 }) }),
  'member.liveness': command({
    items: Type.Array(closed({ id: node, alive: Type.Boolean() }), { maxItems: MEMBERS_MAX_COUNT }),
  }),
  'member.remove': command({ id: node }),
  'member.fence': command({ id: node, replica: text, index: count, digest: text, itsDigest: text }),
  'fence.inspect': command({
    id: node,
    replica: text,
    sections: Type.Array(
      closed({
        name: text,
        digest: text,
        rows: Type.Array(closed({ key: text, digest: text }), { maxItems: INSPECTED_ROWS_MAX_COUNT }),
      }),
      { maxItems: 64 },
    ),
  }),
  'fence.explain': command({ id: node, replica: text, differs: text }),
  'fence.heal': command({ id: node, replica: text, successor: text }),
  'drain.set': command({
    id: node,
    deadlineMs: Type.Optional(Type.Integer({ minimum: 0, maximum: DRAIN_MAX_MS })),
    propagationMs: Type.Optional(Type.Integer({ minimum: 0, maximum: DRAIN_MAX_MS })),
    reason: Type.Optional(text),
    force: Type.Optional(Type.Boolean()),
  }),
  'drain.phase': command({
    id: node,
    phase: oneOf(['withdrawing', 'draining', 'drained']),
    connections: Type.Optional(count),
  }),
  'drain.cancel': command({ id: node }),
  'outlier.propose': command({ pool: id('Pool.'), backend: id('Backend.'), node }),
  'cluster.init': command({ affinityKey: Type.String({ minLength: 16, maxLength: 256 }) }),
  'pins.delete': command({ pool: id('Pool.'), session: Type.String({ maxLength: SESSION_KEY_MAX_CHARS }) }),
  'pins.clear': command({
    pool: id('Pool.'),
    backend: Type.Optional(id('Backend.')),
    partition: Type.Integer({ minimum: 0, maximum: PIN_PARTITIONS_COUNT - 1 }),
  }),
  'discovery.put': command({
    pool: id('Pool.'),
    source: text,
    items: Type.Optional(
      Type.Array(closed({ address: text, priority: srvNumber, weight: srvNumber }), { maxItems: DISCOVERED_MAX_COUNT }),
    ),
    fault: text,
  }),
  tick: command({}),
  'lease.take': command({
    name: leaseName,
    holder: text,
    session: text,
    ttlMs: Type.Integer({ minimum: LEASE_MIN_MS, maximum: LEASE_MAX_MS }),
  }),
  'lease.renew': command({
    items: Type.Array(closed({ name: leaseName, token: count }), { maxItems: LEASES_MAX_COUNT }),
  }),
  'lease.terms': command({
    terms: closed({
      voters: Type.Array(text, { maxItems: MEMBERS_MAX_COUNT, uniqueItems: true }),
      ackCount: Type.Integer({ minimum: 1, maximum: MEMBERS_MAX_COUNT }),
      ttlMs: Type.Integer({ minimum: LEASE_MIN_MS, maximum: LEASE_MAX_MS }),
      limitMs: Type.Integer({ minimum: 0, maximum: LEASE_MAX_MS }),
    }),
    items: Type.Array(closed({ name: leaseName, token: count, epoch: count }), { maxItems: LEASES_MAX_COUNT }),
  }),
  'lease.vote': command({
    voter: text,
    items: Type.Array(closed({ name: leaseName, round: count }), { maxItems: LEASES_MAX_COUNT }),
  }),
  'lease.release': command({ name: leaseName, token: count, link: Type.Optional(text) }),
  'steerer.report': command({
    id: node,
    session: text,
    can: Type.Array(id('Address.'), { maxItems: ADDRESSES_MAX_COUNT }),
    reasons: Type.Array(text, { maxItems: ADDRESSES_MAX_COUNT }),
    secretHash: text,
    foreign: Type.Optional(Type.Array(id('Address.'), { maxItems: ADDRESSES_MAX_COUNT })),
    unreachable: since(5, Type.Optional(Type.Array(id('Address.'), { maxItems: ADDRESSES_MAX_COUNT }))),
    drained: since(5, Type.Optional(Type.Array(id('Address.'), { maxItems: ADDRESSES_MAX_COUNT }))),
    bgp: Type.Optional(
      Type.Array(closed({ neighbor: text, asn: count, established: Type.Boolean(), since: count, reason: text }), {
        maxItems: BGP_NEIGHBORS_MAX_COUNT,
      }),
    ),
  }),
  'steerer.leave': command({ id: node, session: text }),
  'features.raise': command({ level: Type.Integer({ minimum: 1, maximum: 1_000_000 }) }),
};
