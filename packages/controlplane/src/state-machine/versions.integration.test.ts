/**
 * Simulates a rolling upgrade by applying one log to the released versions, this version and a future one. All must
 * have the same digest and result after every entry.
 */
import fc from 'fast-check';
import type { Entry } from '@flotilla/raft';
import { FEATURE_LEVEL, RELEASED_LEVELS } from '@flotilla/shared';
import { CERTIFICATE_ONE, rounds } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import * as present from '../state.ts';
import { checkState } from './check-state.ts';
import { guardCommand, settingsCommand, step, SETUP_COMMANDS } from './testing/arbitrary.ts';
import { commandsAt } from './testing/from-schemas.ts';
import { TEST_PINS_MAX_COUNT, type TestCommand } from './testing/log.ts';
import { NEXT_VERSION, withLater } from './testing/next-version.ts';
import { AppLog } from '../testing/index.ts';
import { hasCommit, type Version, Versions } from '../testing/versions.ts';

const HAS_HISTORY = RELEASED_LEVELS.every(({ commit }) => hasCommit(commit));
const STEPS_MAX_COUNT = 60;

const versions = new Versions();
const released: { readonly level: number; readonly version: Version }[] = [];
let next: Version;

beforeAll(async () => {
  if (!HAS_HISTORY) return;
  for (const { commit, level } of RELEASED_LEVELS) released.push({ level, version: await versions.released(commit) });
  next = await versions.edited('next', NEXT_VERSION);
});
beforeEach((context) => context.skip(!HAS_HISTORY, 'needs git and the history of the repository'));
afterAll(() => versions.close());

/**
 * Returns the release that froze a level, if any. The releases after it were compared with that one in their time, so
 * leaving them out keeps the cost of a level from growing with each release.
 */
const releaseOf = (level: number): Version[] =>
  released.filter((item) => item.level === level).map(({ version }) => version);

/** Caps the feature level in a command, so that the cluster never exceeds `level`. */
function upTo(level: number, command: TestCommand): TestCommand {
  if (command.type === 'features.raise') return { ...command, level: Math.min(command.level, level) };
  if (command.type === 'member.announce') return { ...command, featureLevel: Math.min(command.featureLevel, level) };
  return command;
}

const steps = fc.array(fc.tuple(step, fc.nat()), { maxLength: STEPS_MAX_COUNT, size: 'max' });

/** Applies the commands, encoded by `writer`, to every version and asserts that results and digests match. */
function play(level: number, together: readonly Version[], writer: Version, list: readonly TestCommand[]) {
  const machines = together.map((item) => new item.ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT }));
  let accepted = 0;
  for (const [at, command] of list.entries()) {
    const data = writer.encodeCommand({ v: 1, ...upTo(level, command) } as Parameters<Version['encodeCommand']>[0]);
    const entry: Entry = {
      index: at + 1,
      term: 1,
      kind: 0,
      stampMs: 1_000_000 + at * 700,
      origin: 'n1#1',
      seq: at,
      data,
    };
    const [mine, ...others] = machines.map((machine) => {
      const [result] = machine.apply([entry]);
      return { digest: machine.digest(), result };
    });
    for (const other of others) expect(other, `entry ${at + 1}: ${JSON.stringify(command)}`).toEqual(mine);
    if (mine?.result?.ok === true && mine.result.changed) accepted++;
  }
  return { machines, accepted };
}

const LEVELS = [...RELEASED_LEVELS.map(({ level }) => level), FEATURE_LEVEL];

it.each(LEVELS)('computes the same digests and results at level %i as its release and the next version', (level) => {
  const together = [...releaseOf(level), present, next];
  let accepted = 0;
  fc.assert(
    fc.property(steps, (list) => {
      const commands = list.map(([{ command }, seed]) => withLater(command, seed));
      accepted += play(level, together, together[0] ?? present, [...SETUP_COMMANDS, ...commands]).accepted;
    }),
    { numRuns: 40 },
  );
  expect(accepted).toBeGreaterThan(200);
});

it.each(LEVELS.filter((level) => level >= 6))(
  'guards and undoes changes at level %i as its release and the next version do',
  (level) => {
    const together = [...releaseOf(level), present, next];
    let guardsCount = 0;
    fc.assert(
      fc.property(fc.array(guardCommand, { minLength: 8, maxLength: 12 }), (list) => {
        const [machine] = play(level, together, present, [...SETUP_COMMANDS, ...list]).machines;
        guardsCount += machine?.state.guards.size ?? 0;
      }),
      { numRuns: rounds(60, 1_000) },
    );
    expect(guardsCount).toBeGreaterThan(20);
  },
);

it('stores every combination of settings as the next version does, and in a form that a restore accepts', () => {
  const combinations = new Set<string>();
  fc.assert(
    fc.property(fc.array(settingsCommand, { minLength: 2, maxLength: 6 }), (list) => {
      const [machine] = play(FEATURE_LEVEL, [present, next], present, [...SETUP_COMMANDS, ...list]).machines;
      if (machine === undefined) throw new Error('nothing was played');
      expect(checkState(machine.state)).toEqual([]);
      combinations.add(Object.keys(machine.state.settings.get('settings') ?? {}).join());
    }),
    { numRuns: rounds(200, 2_000) },
  );
  expect(combinations.size).toBeGreaterThan(5);
});

it('changes apps on shared listeners, and undoes that, as the next version does', () => {
  const log = new AppLog();
  const guard = { watchMs: 60_000 };
  const appOf = (app: string) => ({ app, hosts: [`${app}.test`], backends: ['10.0.0.1:80'], certificate: 'shared' });
  const undo = ({ revision }: { readonly revision: number }) => log.must({ type: 'guard.abort', revision });
  log.must({ type: 'resource.put', kind: 'certificate', name: 'shared', value: CERTIFICATE_ONE });
  const first = log.apply(appOf('shop'), { guard });
  log.apply(appOf('blog'));
  undo(first);
  log.apply({ ...appOf('blog'), backends: ['10.0.0.2:80'] });
  log.rollBack('blog');
  undo(log.delete('blog', { guard }));
  expect(log.names).toEqual(['blog']);

  const replay = ({ ClusterStateMachine }: Version) => {
    const machine = new ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });
    return log.entries.map((entry) => ({ results: machine.apply([entry]), digest: machine.digest() }));
  };
  expect(replay(next)).toEqual(replay(present));
});

it.each(RELEASED_LEVELS.filter(({ level }) => level >= 5))(
  'accepts, stores and rejects every field and command of level $level exactly as its release does',
  ({ level }) => {
    const together = [present, ...releaseOf(level)];
    const commands = fc.array(commandsAt(level), { maxLength: STEPS_MAX_COUNT, size: 'max' });
    let accepted = 0;
    fc.assert(
      fc.property(commands, (list) => {
        accepted += play(level, together, present, [...SETUP_COMMANDS, ...list]).accepted;
      }),
      { numRuns: rounds(100, 2_000) },
    );
    expect(accepted).toBeGreaterThan(1_200);
  },
);

it.each([3, 4])('rejects ACME and join tokens at level %i exactly as its release does', (level) => {
  const together = [present, ...releaseOf(level)];
  const acme = { domains: ['shop.test'], directory: 'https://ca.test/directory' };
  const values = [{ acme }, { certPem: '', acme }, { certPem: '' }, {}];
  const commands: TestCommand[] = [
    ...values.flatMap((value): TestCommand[] => [
      { type: 'resource.put', kind: 'certificate', name: 'shop', value },
      { type: 'config.replace', document: { certificates: [{ name: 'shop', ...value }] } },
    ]),
    { type: 'acme.renew', name: 'shop' },
    { type: 'join-token.create', hash: '0'.repeat(64), expiresMs: 1, nowMs: 0 },
  ];
  // The result of a command with an idempotency key becomes part of the state.
  const keyed = commands.map((command, at) => ({ ...command, key: `key-${at}` }));
  const { accepted } = play(level, together, present, [...SETUP_COMMANDS, ...keyed]);
  expect(accepted).toBe(play(level, together, present, SETUP_COMMANDS).accepted);
});

/** Returns the next version's state after applying `document` in a cluster at the given feature level. */
function nextAt(level: number, document: object) {
  const world = SETUP_COMMANDS.map((item) => (item.type === 'config.replace' ? { ...item, document } : item));
  const raised = world.map((item) => {
    if (item.type === 'features.raise') return { ...item, level };
    return item.type === 'member.announce' ? { ...item, featureLevel: level } : item;
  });
  const again: TestCommand = { type: 'config.replace', document };
  const [machine] = play(level, [next], next, [...raised, again]).machines;
  if (machine === undefined) throw new Error('nothing was played');
  return machine.state;
}

const backends = [
  { id: 'b1', address: '10.0.0.1:80', share: 1 },
  { id: 'b2', address: '10.0.0.2:80', share: 2 },
];

it('stores a new field only if it differs from its default, and fills it in on read', () => {
  const state = nextAt(FEATURE_LEVEL + 1, { pools: [{ name: 'api', backends }] });
  expect(state.backends.get('api/b1')?.config).not.toHaveProperty('share');
  expect(state.backends.get('api/b2')?.config).toHaveProperty('share', 2);
  expect(state.settings.get('settings')).toBeUndefined();
  const config = next.readConfig(state);
  expect(config).toMatchObject({ settings: { quiet: false }, pools: [{ backends: [{ share: 1 }, { share: 2 }] }] });
  // Writing the document back unchanged is a no-op.
  const back = next.previewConfigCommand(state, { v: 1, type: 'config.replace', document: config });
  expect(back).toMatchObject({ ok: true, changed: false });
});

it('reports the feature level that an unsupported field needs', () => {
  const state = nextAt(FEATURE_LEVEL, { pools: [{ name: 'api', backends: [{ id: 'b1', address: '10.0.0.1:80' }] }] });
  expect(next.readBackend(state, 'api', 'b1', next.clusterLevel(state))).not.toHaveProperty('share');
  const document = { pools: [{ name: 'api', algorithm: 'nearest', backends }] };
  const unsupported = next.findUnsupportedFields(state, { v: 1, type: 'config.replace', document });
  const needs = `needs feature level ${FEATURE_LEVEL + 1}; the cluster has ${FEATURE_LEVEL}`;
  expect(unsupported).toMatchObject({
    message: expect.stringContaining(`n1 (version 1, level ${FEATURE_LEVEL}), n2`) as unknown,
    details: ['algorithm', 'backends[0].share', 'backends[1].share'].map((item) => ({
      path: `pools[0].${item}`,
      message: needs,
    })),
    isAll: true,
  });
  const wrong = { pools: [{ name: 'api', algorithm: 'nearest', failOpen: 1 }] };
  expect(next.findUnsupportedFields(state, { v: 1, type: 'config.replace', document: wrong })).toMatchObject({
    isAll: false,
  });
  const fine = { pools: [{ name: 'api', failOpen: 1 }] };
  expect(next.findUnsupportedFields(state, { v: 1, type: 'config.replace', document: fine })).toBeNull();
});
