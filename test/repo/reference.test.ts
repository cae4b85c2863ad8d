/** Checks that the generated reference is current, and that docs/reference.md matches the code. */
import { ERROR_CODES, EXIT } from '@flotilla/shared';
import { expect, test } from 'vitest';
import { REGENERATE_COMMAND } from '../reference/markdown.ts';
import { GENERATED_PAGES } from '../reference/pages.ts';
import { filesBelow, isTest, read, report, withoutComments } from './workspace.ts';

const PAGE = 'docs/reference.md';

const section = (heading: string): string =>
  read(PAGE)
    .split(/^## /m)
    .find((part) => part.startsWith(`${heading}\n`)) ?? '';

/** Returns the code spans in the first column of a section's tables. */
function documented(heading: string): string[] {
  const cells = [...section(heading).matchAll(/^\| ([^|]+) \|/gm)].map((match) => match[1] ?? '');
  return cells.flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map((match) => match[1] ?? ''));
}

/** Returns the first group of every match in a folder's sources, excluding tests. */
function found(folder: string, ...patterns: readonly RegExp[]): string[] {
  const sources = filesBelow(folder).filter(
    (path) => path.endsWith('.ts') && !isTest(path) && !path.includes('/testing/'),
  );
  const texts = sources.map((path) => withoutComments(read(path)));
  return texts.flatMap((text) =>
    patterns.flatMap((pattern) => [...text.matchAll(pattern)].map((match) => match[1] ?? '')),
  );
}

function compare(heading: string, inCode: readonly string[]): void {
  const [page, code] = [new Set(documented(heading)), new Set(inCode)];
  const missing = [...code].filter((name) => !page.has(name)).map((name) => `${name} is not in ${PAGE}, ${heading}`);
  const stale = [...page].filter((name) => !code.has(name)).map((name) => `${name} is in ${PAGE} only`);
  expect(code.size).toBeGreaterThan(3);
  expect(report([...missing, ...stale], 'add missing names with their meaning, and delete stale ones')).toBe('');
}

test.each(Object.entries(GENERATED_PAGES))('generates the committed content of %s', async (path, generate) => {
  expect(read(path), `${path} is stale; run: ${REGENERATE_COMMAND}`).toBe(await generate());
});

test('documents exactly the error reasons that the proxy reports', () => {
  const literals = [
    /\bhttpError\(\d+, '([a-z0-9-]+)'/g,
    /\b(?:reason: |reason = |interrupt\()'([a-z0-9-]+)'/g,
    /\bstats\.error\('([a-z0-9-]+)'/g,
    /\bchallenge\(\d+, '([a-z0-9-]+)'/g,
    /\bCLIENT_DENIED = '([a-z0-9-]+)'/g,
    /'(cors-[a-z]+-denied)'/g,
    /#(?:fail|reject|refuse)\((?:socket, )?'([a-z0-9-]+)'/g,
  ];
  compare('Errors towards clients', found('packages/dataplane/src', ...literals));
});

test('documents exactly the error codes of the API, with the status and retry value that are sent', () => {
  compare('Errors of the API', Object.keys(ERROR_CODES));
  for (const [code, { status, retry }] of Object.entries(ERROR_CODES))
    expect(section('Errors of the API')).toContain(`| \`${code}\` | ${status} | \`${retry}\` |`);
});

test('documents exactly the exit codes of the CLI', () => {
  const codes = [...section('Exit codes').matchAll(/^\| (\d+) \|/gm)].map((match) => Number(match[1]));
  expect(codes).toEqual(Object.values(EXIT));
});

test('documents exactly the metrics that a node exports', () => {
  const whole = found('packages/controlplane/src', /\b(flotilla_[a-z_]+)\b/g);
  const short = found('packages/controlplane/src', /\b(?:gauge|durations)\(\s*'([a-z_]+)'/g).map(
    (name) => `flotilla_${name}`,
  );
  compare('Metrics', [...whole.filter((name) => !name.endsWith('_')), ...short]);
});
