/**
 * Enforces the rules of STYLE.md that the linter cannot: file sizes and headers, banned words and calls, and pure
 * folders. Each failure message explains the fix.
 */
import { matchesGlob } from 'node:path';
import { describe, expect, test } from 'vitest';
import { pureControlPlane } from '../../oxlint.config.ts';
import {
  codeFiles,
  filesBelow,
  importsOf,
  isTest,
  read,
  report,
  resolveImport,
  sourceFiles,
  withoutComments,
} from './workspace.ts';

const LINES_MAX = 400;

/** The programs that unit tests may start. Every Debian system has them. */
const BASE_PROGRAMS = ['sh', 'bash', 'mkfifo', 'tar'];

const PURE_FILES = [
  'packages/raft/src/core/**',
  ...pureControlPlane.map((glob) => `packages/controlplane/src/${glob}`),
];

/** The files of the CLI that may pause by themselves. */
const CLI_TIMER_FILES = ['wait.ts', 'backend/respond.ts', 'helm/members.ts', 'setup/new-cluster.ts', 'top/index.ts'];

/** Joins a banned word from parts, so that this file does not match its own rules. */
const word = (...parts: string[]): string => parts.join('');

interface Ban {
  readonly pattern: RegExp;
  readonly fix: string;
  readonly where: (path: string) => boolean;
  /** Also search comments. */
  readonly inComments?: boolean;
}

const everywhere = (): boolean => true;
const inSources = (path: string): boolean =>
  path.startsWith('packages/') && !isTest(path) && !path.includes('/testing/');
const inUnitTier = (path: string): boolean =>
  isTest(path) && /^(packages|test\/(repo|smoke))\//.test(path) && !path.endsWith('.integration.test.ts');
const isPure = (path: string): boolean => !isTest(path) && PURE_FILES.some((glob) => matchesGlob(path, glob));

const BANS: Readonly<Record<string, Ban>> = {
  'task markers remain in the code': {
    pattern: new RegExp(`\\b(${word('TO', 'DO')}|${word('FIX', 'ME')}|${word('XX', 'X')}|${word('HA', 'CK')})\\b`),
    fix: 'finish the work, or document the limitation',
    where: everywhere,
    inComments: true,
  },
  'test mocks our own code': {
    pattern: new RegExp(`\\bvi\\.(${word('mo', 'ck')}|${word('spy', 'On')}|${word('doMo', 'ck')})\\b`),
    fix: 'use a real socket or disk, or a second implementation of the interface',
    where: everywhere,
  },
  'test is skipped or focused': {
    pattern: new RegExp(`\\b(it|test|describe)\\.(${word('sk', 'ip')}|${word('on', 'ly')}|${word('to', 'do')})\\b`),
    fix: 'run it or delete it',
    where: everywhere,
  },
  'unit test is skipped without a reason': {
    pattern: new RegExp(`\\.(${word('skip', 'If')}|${word('run', 'If')})\\b`),
    fix: 'call skipWithout of @flotilla/shared/testing, or context.skip(condition, reason)',
    where: inUnitTier,
  },
  'unit test needs root or a third-party program': {
    pattern: new RegExp(
      `\\b(${word('skipUnless', 'Runs')}|${word('portZero', 'Sender')}|gete?uid)\\b|` +
        `\\b(spawn|execFile)(Sync)?\\)?\\(\\s*'(?!(${BASE_PROGRAMS.join('|')})')[\\w/-]+'`,
    ),
    fix: 'move it to NAME.integration.test.ts: `npm test` must pass for any user on a minimal system',
    where: inUnitTier,
  },
  'file has a machine-specific path': {
    pattern: new RegExp(`${word('/wo', 'rk/')}|/home/[a-z]|/Users/[A-Z]`),
    fix: 'build the path from import.meta.dirname, a setting or os.tmpdir()',
    where: everywhere,
    inComments: true,
  },
  'test sleeps for a fixed time': {
    pattern: new RegExp(`await\\s+(${word('sle', 'ep')}|${word('set', 'Timeout')}|${word('del', 'ay')})\\(\\s*\\d`),
    fix: 'wait for the condition: waitFor of @flotilla/shared/testing',
    where: isTest,
  },
  'test is retried': {
    pattern: new RegExp(`\\b${word('re', 'try')}:\\s*(\\d|\\{\\s*count\\b)`),
    fix: 'find the cause: a retry hides it',
    where: isTest,
  },
  'assertion uses a pattern that matches anything': {
    pattern: /toMatchObject\((?:(?!\);)[\s\S])*?\w: (\{\}|\/[^/])/,
    fix: 'toMatchObject accepts any object for {} or for a bare regular expression: use toEqual or expect.stringMatching',
    where: isTest,
  },
  'code identifies an error by its message': {
    pattern: new RegExp(`\\.message\\.(${word('incl', 'udes')}|${word('mat', 'ch')}|${word('starts', 'With')})\\(`),
    fix: 'compare error.code: messages can change',
    where: inSources,
  },
  'CLI output bypasses the escaping of control characters': {
    pattern: /\bprocess\.(stdout|stderr)\.write\(|\bconsole\.|\bstyleText\b/,
    fix: 'print through output/terminal.ts',
    where: (path) =>
      path.startsWith('packages/cli/src/') && !isTest(path) && path !== 'packages/cli/src/output/terminal.ts',
  },
  'CLI command has its own wait loop': {
    pattern: /'node:timers\/promises'|\bnew Promise\b.*\bsetTimeout\b/,
    fix: 'use waitFor or poll of wait.ts; for a single pause, add the file to CLI_TIMER_FILES',
    where: (path) =>
      path.startsWith('packages/cli/src/') &&
      inSources(path) &&
      !CLI_TIMER_FILES.some((file) => path === `packages/cli/src/${file}`),
  },
  'catch block is empty': {
    pattern: /catch\s*(\([^)]*\)\s*)?\{\s*\}/,
    fix: 'handle it, or say in the block why it can be ignored',
    where: inSources,
    inComments: true,
  },
  'comment repeats a type': {
    pattern: new RegExp(`^\\s*\\*\\s*@(${word('par', 'am')}|${word('ret', 'urns')})\\b`),
    fix: 'remove the tag; explain the reason instead',
    where: inSources,
    inComments: true,
  },
  'pure folder uses clocks, randomness, timers or I/O': {
    pattern:
      /\bDate\b|\bperformance\.|\bMath\.random\b|\bset(Timeout|Interval|Immediate)\b|\bqueueMicrotask\b|\bprocess\.|\bconsole\.|from 'node:/,
    fix: 'this folder is a function of (state, event): pass time and randomness in, and return effects',
    where: isPure,
  },
  'file of the Raft core uses promises': {
    // The state machine may wait between the chunks of a snapshot, but the Raft core never waits.
    pattern: /\basync\b|\bawait\b|\bPromise\b/,
    fix: 'return an effect for slow work, and handle its completion as an event',
    where: (path) => isPure(path) && path.startsWith('packages/raft/'),
  },
};

const linesOf = (path: string): number => read(path).trimEnd().split('\n').length;

/** The files to check, without dependencies and generated files. */
const scanned = (): string[] => [
  ...codeFiles(),
  ...filesBelow('packages').filter((path) => /public\/.*\.(js|css)$/.test(path)),
];

describe('tidy', () => {
  test('finds the source files', () => {
    expect(sourceFiles().length).toBeGreaterThan(50);
  });

  test(`no file is longer than ${LINES_MAX} lines`, () => {
    const violations = scanned()
      .filter((path) => linesOf(path) > LINES_MAX)
      .map((path) => `${path}: ${linesOf(path)} lines`);
    expect(report(violations, 'split it by topic (aim at 250 lines)')).toBe('');
  });

  test('every file opens with a doc comment', () => {
    const opens = (path: string): boolean => /^(#![^\n]*\n)?\s*\/\*\*\s*\n?\s*\*?\s*\S/.test(read(path));
    const violations = codeFiles().filter((path) => !opens(path));
    expect(report(violations, 'begin the file with a doc comment that describes its purpose')).toBe('');
  });

  for (const [name, { pattern, fix, where, inComments }] of Object.entries(BANS)) {
    test(`no ${name}`, () => {
      const multiline = new RegExp(pattern.source, 'gm');
      const violations = scanned()
        .filter(where)
        .flatMap((path) => {
          const text = inComments ? read(path) : withoutComments(read(path));
          return [...text.matchAll(multiline)].map((match) => `${path}: ${match[0].trim()}`);
        });
      expect(report(violations, fix)).toBe('');
    });
  }

  test('pure files of the control plane import only pure files', () => {
    const violations = sourceFiles()
      .filter((path) => path.startsWith('packages/controlplane/') && inSources(path) && isPure(path))
      .flatMap((path) =>
        importsOf(path)
          .filter((specifier) => specifier.startsWith('.') && !isPure(resolveImport(path, specifier)))
          .map((specifier) => `${path} imports ${specifier}`),
      );
    expect(report(violations, 'move the imported code into a state folder, or pass its result in a command')).toBe('');
  });

  test('no test file has a generic name', () => {
    const violations = sourceFiles()
      .filter(isTest)
      .filter((path) => /\/(test|tests|misc|utils?|helpers?)\.test\.ts$/.test(path));
    expect(report(violations, 'name the file after the unit or the scenario that it tests')).toBe('');
  });
});
