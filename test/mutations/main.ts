/**
 * Checks that each mutation makes its tests fail, and that they pass without it. Without an area, it runs all tables,
 * and then the mutations of the simulator.
 *
 *   ./scripts/with-node node test/mutations/main.ts [AREA [PART_OF_A_NAME]…]
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Report } from '../runner/gate.ts';
import { AREAS, mutatedSources, type Mutation, ROOT, tableOf } from './mutation.ts';

const VITEST = ['node_modules/vitest/vitest.mjs', 'run', '--bail=1', '--project=!io-*'];
const SIMULATOR = 'packages/simulator/src/mutations/main.ts';
const FAILURE_MAX_CHARS = 220;

/** Runs the tests of a file that have one of the titles, or all if one is undefined. */
function runTests(file: string, titles: readonly (string | undefined)[], sources: Record<string, string>): Report {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'flotilla-mutation-'));
  const [sourcesFile, reportFile] = [join(folder.path, 'sources.json'), join(folder.path, 'report.json')];
  writeFileSync(sourcesFile, JSON.stringify(sources));
  const preload = new URL(`preload.ts?sources=${encodeURIComponent(sourcesFile)}`, import.meta.url);
  const env = {
    ...process.env,
    NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import=${preload.href}`,
    FLOTILLA_TEST_REPORT: reportFile,
    // The logs of intended failures must not mix with those of real ones.
    FLOTILLA_TEST_RESULTS: folder.path,
  };
  const pattern = titles.map((title = '') => RegExp.escape(title)).join('|');
  const { stderr } = spawnSync(process.execPath, [...VITEST, file, `--testNamePattern=(?:${pattern})`], {
    cwd: ROOT,
    env,
    stdio: ['ignore', 'ignore', 'pipe'],
    maxBuffer: Infinity,
  });
  if (!existsSync(reportFile)) throw new Error(`vitest wrote no report for ${file}: ${stderr.toString()}`);
  return JSON.parse(readFileSync(reportFile, 'utf8')) as Report;
}

/** A test that fails anyway would seem to catch every mutation. */
function requirePassing(mutations: readonly Mutation[]): void {
  const all = mutations.flatMap(({ tests }) => tests);
  for (const [file, tests] of Map.groupBy(all, (each) => each.file)) {
    const titles = tests.map(({ title }) => title);
    const { failures, passed } = runTests(file, titles, {});
    if (failures.length > 0) throw new Error(`tests fail without a mutation:\n${failures.join('\n')}`);
    console.log(`passed  ${passed} tests of ${file} without a mutation`);
  }
}

function isCaught(mutation: Mutation): boolean {
  const sources = mutatedSources(mutation);
  // This throws for a syntax error, which would fail every test that starts a process.
  for (const source of Object.values(sources)) stripTypeScriptTypes(source);
  const verdicts = mutation.tests.map(({ file, title }) => {
    const { failures, skips } = runTests(file, [title], sources);
    // A file that cannot be loaded, or a title that matches nothing, says nothing about the rule.
    const failure = failures.find((text) => text.startsWith(`${file} > `));
    const detail = failure?.slice(file.length + ' > '.length) ?? failures[0] ?? skips[0] ?? `${file} passes`;
    const verdict = failure === undefined ? 'MISSED' : 'caught';
    console.log(`${verdict}  ${mutation.name}\n          ${detail.slice(0, FAILURE_MAX_CHARS)}`);
    return failure !== undefined;
  });
  return verdicts.length > 0 && verdicts.every(Boolean);
}

const [area, ...parts] = process.argv.slice(2);
if (area !== undefined && !AREAS.includes(area)) throw new Error(`unknown area ${area}: use ${AREAS.join(', ')}`);
const tables = await Promise.all((area === undefined ? AREAS : [area]).map(tableOf));
const chosen = tables.flat().filter(({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)));
if (chosen.length === 0) throw new Error(`no mutation of ${area} has such a name`);
requirePassing(chosen);
const missed = chosen.filter((mutation) => !isCaught(mutation));
console.log(`${chosen.length - missed.length} of ${chosen.length} mutations caught`);
for (const { name } of missed) console.log(`MISSED  ${name}`);
const simulator = area === undefined ? spawnSync(process.execPath, [SIMULATOR], { cwd: ROOT, stdio: 'inherit' }) : null;
process.exitCode = missed.length === 0 && (simulator === null || simulator.status === 0) ? 0 : 1;
