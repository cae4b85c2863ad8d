/** Generates valid and invalid commands for property tests. Names come from small sets so that commands interact. */
import { encodeKey, newPinKey } from '@flotilla/shared';
import fc from 'fast-check';
import { FEATURE_LEVEL } from '../../limits.ts';
import type { TestCommand } from './log.ts';

const node = fc.constantFrom('n1', 'n2', 'n3');
const pool = fc.constantFrom('api', 'web', 'none');
const backend = fc.constantFrom('b1', 'b2', 'b3', 'b4', '10-0-0-1-80', '10-0-0-2-80');
const name = fc.constantFrom('api', 'web', 'site', 'other');
const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined });
/** Any code point but a surrogate. The equivalent `unit: 'binary'` builds a map of all of them, which takes seconds. */
const character = fc.nat(0x10_f7ff).map((code) => String.fromCodePoint(code < 0xd800 ? code : code + 0x800));
const conditional = { ifMatch: maybe(fc.nat(20)), key: maybe(fc.constantFrom('k1', 'k2')) };

const DISCOVER = { name: 'pods.test', port: 80 };
/** The backend IDs derived from the IPv4 addresses also appear in `backend`. */
const foundAddress = fc.constantFrom('10.0.0.1:80', '10.0.0.2:80', '[fd00::1]:80');

const backendValue = fc.record(
  {
    id: backend,
    address: fc.constantFrom('10.0.0.1:80', '10.0.0.2:80', '[::1]:80', 'bad'),
    weight: fc.integer({ min: -1, max: 1_001 }),
    state: fc.constantFrom('enabled', 'draining', 'maintenance'),
    tags: fc.dictionary(fc.string({ maxLength: 3 }), fc.string({ maxLength: 3 }), { maxKeys: 2 }),
  },
  { requiredKeys: ['id', 'address'] },
);

const poolValue = fc.record(
  {
    name: fc.constantFrom('api', 'web'),
    backends: fc.uniqueArray(backendValue, { maxLength: 4, selector: (item) => item.id }),
    health: fc.record({ observers: fc.constantFrom('majority', 'any', 'all') }),
    outlier: fc.constantFrom(null, {}),
    slowStartMs: fc.nat(1_000),
    affinity: fc.constantFrom(
      null,
      { type: 'source-ip', ttlMs: 30_000 },
      { type: 'header', name: 'x-user', ttlMs: 30_000, strict: true },
    ),
    failOpen: fc.boolean(),
    discover: fc.constantFrom(null, DISCOVER, DISCOVER, { ...DISCOVER, name: 'other.test' }, { name: 'bad name' }),
  },
  { requiredKeys: ['name'] },
);

const listenerValue = fc.record({
  name: fc.constantFrom('l1', 'l2'),
  port: fc.constantFrom(80, 81),
  protocol: fc.constantFrom('http', 'tcp'),
  routes: fc.array(fc.record({ pool }), { maxLength: 2 }),
});

const addressName = fc.constantFrom('web', 'mail', 'db');
const leaseName = fc.constantFrom('address/10.0.0.100', 'address/fd00::1', 'cron');
const voter = fc.constantFrom('n1#1', 'n2#1', 'n3#1');
const virtualAddress = fc.record({
  name: addressName,
  address: fc.constantFrom('10.0.0.100/24', 'fd00::1/64', '10.0.0.101/24', '127.0.0.1/8'),
  mode: fc.constantFrom('single', 'single', 'anycast'),
  prefer: fc.uniqueArray(node, { maxLength: 2 }),
});

const document = fc.record(
  {
    pools: fc.uniqueArray(poolValue, { maxLength: 2, selector: (item) => item.name }),
    listeners: fc.array(listenerValue, { maxLength: 2 }),
    steering: fc.record({ addresses: fc.uniqueArray(virtualAddress, { maxLength: 3, selector: (item) => item.name }) }),
  },
  { requiredKeys: [] },
);

const secretValue = fc.record({ value: fc.constantFrom('a', 'b', '(kept)', '') });

const kind = fc.constantFrom('listener', 'pool', 'certificate', 'secret', 'backend', 'settings');

const guard = maybe(fc.constantFrom({ watchMs: 1_000 }, { confirmWithinMs: 1_000 }, { watchMs: 0 }));
/** The first generated commands get these indexes. */
const guarded = fc.integer({ min: 10, max: 13 });

const arbitraries: readonly fc.Arbitrary<object>[] = [
  fc.record({ type: fc.constant('config.replace'), document, guard, ...conditional }),
  fc.record({
    type: fc.constant('config.rollback'),
    revision: fc.nat(40),
    keep: maybe(fc.subarray(['certificates', 'states'])),
    ...conditional,
  }),
  fc.record({
    type: fc.constant('resource.put'),
    kind,
    name: fc.oneof(name, backend),
    pool: maybe(pool),
    value: fc.oneof(backendValue, poolValue, listenerValue, secretValue, fc.jsonValue()),
    ifAbsent: maybe(fc.boolean()),
    ...conditional,
  }),
  fc.record({
    type: fc.constant('resource.patch'),
    kind,
    name: fc.oneof(name, backend),
    pool: maybe(pool),
    patch: fc.oneof(fc.record({ weight: fc.nat(1_000) }), fc.record({ slowStartMs: fc.nat(9) }), fc.jsonValue()),
    guard,
    ...conditional,
  }),
  fc.record({
    type: fc.constant('resource.delete'),
    kind,
    name: fc.oneof(name, backend),
    pool: maybe(pool),
    ...conditional,
  }),
  fc.record({
    type: fc.constant('backend.set'),
    pool,
    id: backend,
    weight: maybe(fc.integer({ min: -1, max: 1_001 })),
    state: maybe(fc.constantFrom('enabled', 'draining', 'maintenance')),
    ...conditional,
  }),
  fc.record({
    type: fc.constant('observe'),
    node,
    incarnation: fc.constantFrom('1', '1', '1', '2'),
    observations: fc.array(
      fc.record({
        pool,
        backend,
        ok: fc.boolean(),
        latencyMs: fc.float({ min: 0, max: 100, noNaN: true }),
        detail: fc.string({ unit: character, maxLength: 4 }),
        atMs: fc.nat(),
      }),
      { maxLength: 6 },
    ),
  }),
  fc.record({
    type: fc.constant('member.announce'),
    id: node,
    replica: fc.oneof(
      node.map((id) => `${id}#1`),
      node.map((id) => `${id}#2`),
    ),
    raft: fc.constant('r'),
    api: fc.constant('a'),
    version: fc.constant('1'),
    featureLevel: fc.constantFrom(1, FEATURE_LEVEL, FEATURE_LEVEL, FEATURE_LEVEL),
    callKey: maybe(fc.constantFrom('k1', 'k2')),
  }),
  fc.record({ type: fc.constant('member.status'), id: node, ready: fc.boolean(), reasons: fc.array(fc.string()) }),
  fc.record({
    type: fc.constant('member.liveness'),
    items: fc.array(fc.record({ id: node, alive: fc.boolean() }), { maxLength: 3 }),
  }),
  fc.record({ type: fc.constant('member.remove'), id: node }),
  fc.record({
    type: fc.constant('lease.take'),
    name: leaseName,
    holder: fc.string(),
    session: fc.constantFrom('1', '2'),
    ttlMs: fc.constantFrom(1_500, 3_000),
  }),
  fc.record({
    type: fc.constant('lease.renew'),
    items: fc.array(fc.record({ name: leaseName, token: fc.nat(40) }), { maxLength: 3 }),
  }),
  fc.record({
    type: fc.constant('lease.terms'),
    terms: fc.record({
      voters: fc.uniqueArray(voter, { maxLength: 3 }),
      ackCount: fc.integer({ min: 1, max: 3 }),
      ttlMs: fc.constantFrom(1_500, 3_000),
      limitMs: fc.constantFrom(0, 5_000),
    }),
    items: fc.array(fc.record({ name: leaseName, token: fc.nat(40), epoch: fc.constant(0) }), { maxLength: 20 }),
  }),
  fc.record({
    type: fc.constant('lease.vote'),
    voter,
    items: fc.array(fc.record({ name: leaseName, round: fc.nat(60) }), { maxLength: 20 }),
  }),
  fc.record({ type: fc.constant('lease.release'), name: leaseName, token: fc.nat(40), link: maybe(fc.string()) }),
  fc.record({
    type: fc.constant('steerer.report'),
    id: node,
    session: fc.constantFrom('1', '2'),
    can: fc.uniqueArray(addressName, { maxLength: 3 }),
    reasons: fc.array(fc.string(), { maxLength: 1 }),
    secretHash: fc.constant('aa'),
    foreign: maybe(fc.uniqueArray(addressName, { maxLength: 1 })),
    bgp: maybe(
      fc.boolean().map((established) => [{ neighbor: '10.0.0.1', asn: 1, established, since: 1, reason: '' }]),
    ),
  }),
  fc.record({ type: fc.constant('steerer.leave'), id: node, session: fc.constantFrom('1', '2') }),
  fc.record({ type: fc.constant('drain.set'), id: node, force: fc.boolean(), reason: fc.string() }),
  fc.record({
    type: fc.constant('drain.phase'),
    id: node,
    phase: fc.constantFrom('withdrawing', 'draining', 'drained'),
    connections: maybe(fc.nat()),
  }),
  fc.record({ type: fc.constant('drain.cancel'), id: node }),
  fc.record({
    type: fc.constant('member.fence'),
    id: node,
    replica: node.map((id) => `${id}#1`),
    index: fc.nat(9),
    digest: fc.constant('aa'),
    itsDigest: fc.constant('bb'),
  }),
  fc.record({
    type: fc.constant('fence.inspect'),
    id: node,
    replica: node.map((id) => `${id}#1`),
    sections: fc.constant([{ name: 'pins', digest: 'aa', rows: [] }]),
  }),
  fc.record({
    type: fc.constant('fence.explain'),
    id: node,
    replica: node.map((id) => `${id}#1`),
    differs: fc.constantFrom('', 'backends (api/b1)'),
  }),
  fc.record({
    type: fc.constant('fence.heal'),
    id: node,
    replica: node.map((id) => `${id}#1`),
    successor: node.map((id) => `${id}#2`),
  }),
  fc.record({ type: fc.constant('outlier.propose'), pool, backend, node }),
  fc.record({ type: fc.constant('cluster.init'), affinityKey: fc.string({ maxLength: 20 }) }),
  fc.array(fc.tuple(pool, fc.nat(30), fc.nat(8)), { maxLength: 6 }).map((list) => pinsPut(list)),
  fc.record({ type: fc.constant('pins.delete'), pool, session: fc.nat(30).map((n) => `client-${n}`) }),
  fc.record({
    type: fc.constant('pins.clear'),
    pool,
    backend: maybe(backend),
    partition: fc.constantFrom(0, 1, 255, 256),
  }),
  fc.record(
    {
      type: fc.constant('discovery.put'),
      pool,
      source: fc.constantFrom('address pods.test 80 auto', 'address pods.test 80 auto', 'address other.test 80 auto'),
      items: fc.array(
        fc.record({
          address: fc.oneof({ weight: 9, arbitrary: foundAddress }, fc.constantFrom('bad', 'host.test:80')),
          priority: fc.nat(2),
          weight: fc.nat(3),
        }),
        { maxLength: 3 },
      ),
      fault: fc.constantFrom('', 'ENOTFOUND'),
    },
    { requiredKeys: ['type', 'pool', 'source', 'fault'] },
  ),
  fc.record({ type: fc.constantFrom('guard.confirm', 'guard.abort', 'guard.expire'), revision: guarded }),
  fc.record({
    type: fc.constant('guard.baseline'),
    revision: guarded,
    items: fc.array(fc.record({ series: fc.string(), requests: fc.nat(), errors: fc.nat() }), { maxLength: 2 }),
  }),
  fc
    .tuple(guarded, fc.constantFrom('healthy', 'inconclusive', 'errors'))
    .map(([revision, result]) => ({ type: 'guard.verdict', revision, stepRevision: revision, result, evidence: [] })),
  fc.record({
    type: fc.constant('guard.shift'),
    to: pool,
    steps: fc.subarray([0, 10, 50, 100]),
    accept: maybe(fc.constant(['4xx'])),
    guard: fc.constant({ watchMs: 1_000 }),
  }),
  fc.record({
    type: fc.constant('deployment.start'),
    pool,
    pools: maybe(fc.array(pool, { maxLength: 2 })),
    lock: maybe(fc.record({ name: leaseName, token: guarded })),
    refusedShift: fc.constantFrom(undefined, undefined, { from: 'api', reason: 'probes' }),
  }),
  fc.record({
    type: fc.constant('deployment.end'),
    id: guarded,
    status: fc.constantFrom('deployed', 'rejected', 'unfinished'),
    reason: fc.string(),
  }),
  fc.record({
    type: fc.constant('deployment.backend'),
    pool,
    backend,
    deployment: maybe(guarded),
    release: maybe(fc.constantFrom('previous', 'new', 'rejected')),
    hold: fc.constantFrom(undefined, null, { enabledSince: 0, wasDraining: false, isUntouched: true, failed: '' }),
  }),
  fc.record({ type: fc.constant('deployment.revert'), id: fc.nat(60) }),
  fc.record({ type: fc.constant('deployment.forget'), pool }),
  fc.record({
    type: fc.constant('cache.purge'),
    host: fc.constant('shop.test'),
    pathPrefix: maybe(fc.constant('/a')),
    queryDigests: maybe(fc.constant(['0a1b2c3d'])),
  }),
  fc.record({
    type: fc.constant('token.create'),
    name: fc.constantFrom('ci', 'ops'),
    hash: fc.constantFrom('a'.repeat(64), 'b'.repeat(64)),
    role: fc.constantFrom('viewer', null),
    scope: fc.constantFrom(null, { apps: ['shop'], hosts: ['shop.test'], backends: [] }),
    expiresAt: fc.constantFrom(null, 0),
  }),
  fc.record({ type: fc.constant('token.revoke'), name: fc.constantFrom('ci', 'ops') }),
  fc.record({
    type: fc.constant('owner.set'),
    item: fc.record({ kind: fc.constantFrom('secret', 'certificate'), name }),
    ownership: fc.constantFrom({ app: 'shop' }, { app: null }, { allow: ['shop'] }, { disallow: ['shop'] }),
  }),
  fc.record({ type: fc.constant('tick') }),
  fc.record({ type: fc.constant('features.raise'), level: fc.nat(FEATURE_LEVEL) }),
];

/** Builds a command that pins numbered clients to the backends in the given slots. */
export function pinsPut(pins: readonly (readonly [pool: string, client: number, slot: number])[]) {
  const key = newPinKey();
  const items = pins.flatMap(([name, client, slot]) => {
    encodeKey(name, `client-${client}`, key);
    return [key.pool, ...key.words, slot];
  });
  return { type: 'pins.put', items: Int32Array.from(items) } as const;
}

/** A command, and how much log time passes before it. */
export const step: fc.Arbitrary<{ readonly command: TestCommand; readonly waitMs: number }> = fc.record({
  // The generators also produce invalid commands, so their types are looser than `TestCommand`.
  command: fc.oneof(...arbitraries) as fc.Arbitrary<TestCommand>,
  waitMs: fc.constantFrom(0, 0, 10, 1_000, 20_000),
});

/** Overlapping guarded changes and their decisions, which are too rare among all commands to meet each other. */
export const guardCommand = fc.oneof(
  fc.record({ type: fc.constant('config.replace'), document, guard }),
  fc
    .record({ type: fc.constant('resource.put'), kind: fc.constant('listener'), value: listenerValue, guard })
    .map((command) => ({ ...command, name: command.value.name })),
  fc.record({ type: fc.constantFrom('guard.confirm', 'guard.abort'), revision: guarded }),
) as fc.Arbitrary<TestCommand>;

const settings = fc.record(
  {
    voters: fc.constantFrom(3, 5),
    limitTakeover: fc.boolean(),
    adaptive: fc.boolean(),
    notify: fc.constant([]),
    mutedProblems: fc.constantFrom([], ['code-of-a-later-version']),
  },
  { requiredKeys: [] },
);

/** Sets, omits and restores the optional settings, some of which keep their value if a document omits them. */
export const settingsCommand = fc.oneof(
  fc.record({ type: fc.constant('config.replace'), document: fc.record({ settings }), guard }),
  settings.map((patch) => ({ type: 'resource.patch', kind: 'settings', name: 'settings', patch })),
  fc.record({ type: fc.constantFrom('config.rollback', 'guard.abort'), revision: guarded }),
) as fc.Arbitrary<TestCommand>;

/** Setup commands that create most of the resources that the generated commands refer to. */
export const SETUP_COMMANDS: readonly TestCommand[] = [
  {
    type: 'config.replace',
    document: {
      listeners: [{ name: 'l1', port: 80, protocol: 'http', routes: [{ pool: 'api' }] }],
      pools: ['api', 'web'].map((item) => ({
        name: item,
        outlier: {},
        affinity: { type: 'source-ip', ttlMs: 60_000 },
        health: { observers: 'any' },
        backends: ['b1', 'b2', 'b3'].map((id, at) => ({ id, address: `10.0.0.${at}:80` })),
      })),
    },
  },
  ...['n1', 'n2', 'n3'].flatMap((id): TestCommand[] => [
    { type: 'member.announce', id, replica: `${id}#1`, raft: 'r', api: 'a', version: '1', featureLevel: FEATURE_LEVEL },
    { type: 'member.status', id, ready: true, reasons: [] },
  ]),
  { type: 'features.raise', level: FEATURE_LEVEL },
  { type: 'resource.patch', kind: 'pool', name: 'api', patch: { discover: DISCOVER } },
];
