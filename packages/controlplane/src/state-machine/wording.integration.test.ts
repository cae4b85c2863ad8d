/** Applies one log to this version and to a copy that words its messages differently. Their digests must agree. */
import type { Entry } from '@flotilla/raft';
import { LEVEL_OF } from '@flotilla/shared';
import { rounds } from '@flotilla/shared/testing';
import fc from 'fast-check';
import { afterAll, beforeAll, expect, it } from 'vitest';
import * as present from '../state.ts';
import { type Edit, type Version, Versions } from '../testing/versions.ts';
import { stateDigest } from './digest.ts';
import { inspect } from './inspect.ts';
import { guardCommand, SETUP_COMMANDS, step } from './testing/arbitrary.ts';
import { commandsAt } from './testing/from-schemas.ts';
import { sampleDocument, TEST_PINS_MAX_COUNT, type TestCommand } from './testing/log.ts';
import type { State } from '../state/state.ts';

const MARK = 'in other words: ';

const inControlPlane = (file: string, from: string, to: string): Edit => ({
  file: `controlplane/src/${file}`,
  from,
  to,
});

const REWORDINGS: readonly Edit[] = [
  {
    file: 'shared/src/schema/language/check.ts',
    from: 'this.list.push({ path, message })',
    to: `this.list.push({ path, message: '${MARK}' + message })`,
  },
  inControlPlane('state/context.ts', 'code, message, details }', `code, message: '${MARK}' + message, details }`),
  inControlPlane('state/journal.ts', '{ target, summary,', `{ target, summary: '${MARK}' + summary,`),
  inControlPlane(
    'features/configuration/state/config-commands.ts',
    'changed ? planned.summary',
    `changed ? '${MARK}' + planned.summary`,
  ),
  inControlPlane('features/configuration/state/backend-set-plan.ts', '`weight ', `\`${MARK}weight `),
  inControlPlane('features/health/state/verdict-rule.ts', ': reasonFor(next,', `: '${MARK}' + reasonFor(next,`),
  inControlPlane('features/membership/state/fence.ts', "reason: 'fenced", `reason: '${MARK}fenced`),
  inControlPlane('features/guards/state/undo.ts', '[...evidence, ...remarks]', `['${MARK}', ...evidence, ...remarks]`),
];

const versions = new Versions();
let reworded: Version;

beforeAll(async () => {
  reworded = await versions.edited('reworded', REWORDINGS);
});
afterAll(() => versions.close());

type Machine = present.ClusterStateMachine;

const machineOf = (version: Version): Machine => new version.ClusterStateMachine({ pinsMaxCount: TEST_PINS_MAX_COUNT });

function apply(machine: Machine, command: TestCommand) {
  const index = machine.state.meta.index + 1;
  const data = present.encodeCommand({ v: 1, ...command } as present.Command);
  const entry: Entry = { index, term: 1, kind: 0, stampMs: 1_000_000 + index * 700, origin: 'n1#1', seq: index, data };
  return machine.apply([entry])[0];
}

/** Returns a machine of each wording, after the commands. */
function pairAfter(commands: readonly TestCommand[]): readonly [Machine, Machine] {
  const pair = [machineOf(present), machineOf(reworded)] as const;
  for (const machine of pair) for (const command of commands) apply(machine, command);
  return pair;
}

async function restoredFrom(source: Machine, version: Version): Promise<Machine> {
  const copy = machineOf(version);
  const meta = { index: source.state.meta.index } as Parameters<Machine['restore']>[0];
  await copy.restore(meta, source.capture().chunks);
  return copy;
}

const announce = (featureLevel: number): TestCommand => ({
  type: 'member.announce',
  id: 'n1',
  replica: 'n1#1',
  raft: 'r',
  api: 'a',
  version: '1',
  featureLevel,
});
const raiseTo = (level: number): TestCommand[] => [announce(level), { type: 'features.raise', level }];
const invalid: TestCommand = { type: 'config.replace', document: { pools: 1 }, key: 'invalid' };

it('digests the wording below its level, and ignores it from the raise on, also in earlier rows', () => {
  const valid: TestCommand = { type: 'config.replace', document: sampleDocument(2) };
  const [ours, theirs] = pairAfter([...raiseTo(LEVEL_OF.freeWording - 1), valid, invalid]);
  expect(theirs.digest()).not.toBe(ours.digest());
  for (const command of raiseTo(LEVEL_OF.freeWording)) for (const machine of [ours, theirs]) apply(machine, command);
  expect(theirs.digest()).toBe(ours.digest());

  const [our, their] = [ours, theirs].map((machine) => apply(machine, invalid));
  expect(our).toMatchObject({ ok: false, replayed: true, details: [{ path: 'pools' }] });
  expect(JSON.stringify(our)).not.toContain(MARK);
  expect(their).toMatchObject({ replayed: true, details: [{ message: expect.stringContaining(MARK) as unknown }] });
  expect(theirs.digest()).toBe(ours.digest());
});

it('still digests the code of a stored refusal', () => {
  const [machine] = pairAfter([...raiseTo(LEVEL_OF.freeWording), invalid]);
  const before = machine.digest();
  const { outcomes } = machine.state as State;
  for (const [key, row] of outcomes.entries())
    if (!row.result.ok) outcomes.set(key, { ...row, result: { ...row.result, code: 'NOT_FOUND' } });
  expect(machine.digest()).not.toBe(before);
});

it('agrees after every entry, also after snapshots and backups have crossed between the wordings', async () => {
  const command = fc.oneof(
    step.map((item) => item.command),
    guardCommand,
    commandsAt(present.FEATURE_LEVEL),
  );
  const commands = fc.array(command, { maxLength: 40, size: 'max' });
  const rewordedTables = new Set<string>();
  const play = (machines: readonly Machine[], list: readonly TestCommand[]): void => {
    for (const item of list) {
      for (const machine of machines) apply(machine, { ...item, key: `key-${machine.state.meta.index}` });
      expect(new Set(machines.map((machine) => machine.digest())).size, JSON.stringify(item)).toBe(1);
    }
  };
  await fc.assert(
    fc.asyncProperty(commands, commands, async (before, after) => {
      const [ours, theirs] = pairAfter(SETUP_COMMANDS);
      play([ours, theirs], before);
      const [ourCopy, theirCopy] = [await restoredFrom(theirs, present), await restoredFrom(ours, reworded)];
      play([ours, theirs, ourCopy, theirCopy], after);
      expect(inspect(ourCopy.state as State)).toEqual(inspect(ours.state as State));

      const [backup, ownBackup] = [backupOf(theirs), backupOf(ours)];
      expect(digestOf(backup)).toBe(digestOf(ownBackup));
      for (const [name, rows] of Object.entries(backup.tables))
        if (JSON.stringify(rows).includes(MARK)) rewordedTables.add(name);
    }),
    { numRuns: rounds(30, 1_000) },
  );
  expect([...rewordedTables]).toEqual(expect.arrayContaining(['outcomes', 'history', 'audit', 'lastingAudit']));
});

function backupOf({ state }: Machine): present.Backup {
  const parts = [...present.captureBackup(state, true)];
  const text = parts.map((part) => (typeof part === 'string' ? part : Buffer.from(part).toString('base64')));
  return JSON.parse(text.join('')) as present.Backup;
}

function digestOf(backup: present.Backup): string {
  const pins = backup.pins.map((records) => Buffer.from(records, 'base64'));
  return stateDigest(present.restoreBackup(backup, pins));
}

it('detects a changed text in a backup', () => {
  const [, machine] = pairAfter([...raiseTo(LEVEL_OF.freeWording), invalid]);
  const changed = JSON.parse(JSON.stringify(backupOf(machine)).replace(MARK, '')) as present.Backup;
  expect(() => digestOf(changed)).toThrow('truncated or modified');
});

it('keeps the same results if their texts reach the size limit sooner in one wording', () => {
  // Unknown fields with long names give the largest result for the least validation work.
  const document = Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`${at}`.padEnd(64, '€'), 0]));
  const replace = (count: number): TestCommand => ({ type: 'config.replace', document, key: `${count}` });
  const pair = pairAfter([...raiseTo(LEVEL_OF.freeWording), replace(0)]);
  const { bytes } = pair[0].state.outcomes;
  const lastCount = Math.ceil((1.2 * present.OUTCOMES_MAX_BYTES) / bytes);
  for (const machine of pair) {
    for (let count = 1; count <= lastCount; count++) apply(machine, replace(count));
    expect(machine.state.outcomes.size).toBe(lastCount + 1);
    expect(machine.state.outcomes.bytes).toBeLessThan(1.1 * present.OUTCOMES_MAX_BYTES);
    expect(apply(machine, replace(lastCount))).toMatchObject({ ok: false, replayed: true, details: [] });
  }
  expect(pair[1].digest()).toBe(pair[0].digest());
});
