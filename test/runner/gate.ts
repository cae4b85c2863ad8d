/**
 * A vitest reporter that fails runs that vitest alone would pass: a filter that matches nothing, and skipped tests in
 * a strict run. It also prints the seed, and writes the report that scripts/test.mjs summarizes.
 */
import { writeFileSync } from 'node:fs';
import { parseCLI } from 'vitest/node';
import type { Reporter, SerializedError, TestCase, TestModule, TestSuite, Vitest } from 'vitest/node';

const MESSAGE_MAX_CHARS = 1_000;
const STACK_FRAMES_COUNT = 3;
/** The one skip that a strict run accepts: nothing can be installed to lift the seccomp profile of a container. */
const UNAVOIDABLE_SKIP = /^the kernel forbids io_uring/;

export interface Report {
  readonly passed: number;
  /** The reason of each skipped test. */
  readonly skips: readonly string[];
  /** One line for each failed test, failed hook, unhandled error and violated rule. */
  readonly failures: readonly string[];
  readonly files: readonly FileCost[];
  /** Whether the costs are those of an ordinary run: all tests of each file ran at their usual depth, and passed. */
  readonly hasUsualCosts: boolean;
}

interface FileCost {
  readonly path: string;
  readonly tier: string;
  readonly seconds: number;
  readonly cpuSeconds: number;
}

const nameOf = ({ module, fullName }: TestCase | TestSuite): string => `${module.relativeModuleId} > ${fullName}`;

function describeErrors(name: string, errors: readonly SerializedError[] = []): string {
  const text = errors.map(({ message }) => message).join('; ');
  return `${name}: ${text.replaceAll(/\s+/g, ' ').slice(0, MESSAGE_MAX_CHARS)}`;
}

/** Returns the top stack frames and the test file of an unhandled error, which belongs to no test. */
function originOf({ stack = '', VITEST_TEST_PATH: file }: SerializedError): string {
  const frames = stack.split('\n').filter((line) => /^\s+at /.test(line));
  const locations = [...frames.slice(0, STACK_FRAMES_COUNT), ...(typeof file === 'string' ? [`during ${file}`] : [])];
  return locations
    .map((location) => `; ${location.trim().replace(/(file:\/\/)?\/\S*?\/(?=packages\/|test\/)/, '')}`)
    .join('');
}

function failuresOf(module: TestModule): string[] {
  const tests = [...module.children.allTests('failed')].map((test) =>
    describeErrors(nameOf(test), test.result().errors),
  );
  const hooks = [module, ...module.children.allSuites()]
    .filter((suite) => suite.errors().length > 0)
    .map((suite) => describeErrors(suite.type === 'module' ? suite.relativeModuleId : nameOf(suite), suite.errors()));
  const isFinished = module.state() !== 'pending' && module.state() !== 'queued';
  return [...tests, ...hooks, ...(isFinished ? [] : [`${module.relativeModuleId}: did not finish`])];
}

export class Gate implements Reporter {
  readonly #vitest: Vitest;
  readonly #seed: string;

  constructor(vitest: Vitest, seed: string) {
    this.#vitest = vitest;
    this.#seed = seed;
  }

  onTestRunStart(): void {
    this.#vitest.logger.log(`seed ${this.#seed} (replay with FLOTILLA_TEST_SEED=${this.#seed})`);
  }

  async onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly SerializedError[]): Promise<void> {
    const pattern = this.#vitest.config.testNamePattern;
    // vitest reports tests excluded by a name filter as skipped. It matches names joined by spaces or by ">".
    const isSelected = ({ fullName }: TestCase): boolean =>
      pattern === undefined || pattern.test(fullName) || pattern.test(fullName.replaceAll(' > ', ' '));
    const tests = modules.flatMap((module) => [...module.children.allTests()]).filter(isSelected);
    // After a failed hook, vitest reports the remaining tests as skipped.
    const skipped = tests.filter((test) => test.result().state === 'skipped' && test.module.state() !== 'failed');
    const violations = [...(await this.#unmatchedFilters()), ...forbiddenSkips(skipped)];
    if (pattern !== undefined && tests.length === 0) violations.push(`no test name matches ${pattern}`);
    for (const violation of violations) this.#vitest.logger.error(`FAIL ${violation}`);

    const unhandled = unhandledErrors.map((error) => `${describeErrors('unhandled error', [error])}${originOf(error)}`);
    const failures = [...modules.flatMap(failuresOf), ...unhandled, ...violations];
    const isRelease = process.env['FLOTILLA_TEST_RELEASE'] === '1';
    const report: Report = {
      passed: tests.filter((test) => test.result().state === 'passed').length,
      skips: skipped.map(skipReasonOf),
      failures,
      files: modules.map(costOf),
      hasUsualCosts: !isRelease && pattern === undefined && failures.length === 0,
    };
    if (report.failures.length > 0) process.exitCode = 1;
    const file = process.env['FLOTILLA_TEST_REPORT'];
    if (file !== undefined) writeFileSync(file, `${JSON.stringify(report, null, 2)}\n`);
  }

  /** Reports each file filter that matches nothing. vitest itself fails only if none of them matches. */
  async #unmatchedFilters(): Promise<string[]> {
    const { filter: filters } = parseCLI(['vitest', ...process.argv.slice(2)]);
    const matches = await Promise.all(filters.map((filter) => this.#vitest.globTestSpecifications([filter])));
    return filters.filter((_, index) => matches[index]?.length === 0).map((filter) => `no test file matches ${filter}`);
  }
}

function skipReasonOf(test: TestCase): string {
  const result = test.result();
  const note = result.state === 'skipped' ? result.note : undefined;
  return note ?? `${test.module.relativeModuleId} needs something that this machine lacks`;
}

function forbiddenSkips(skipped: readonly TestCase[]): string[] {
  if (process.env['FLOTILLA_TEST_STRICT'] !== '1') return [];
  return skipped
    .filter((test) => !UNAVOIDABLE_SKIP.test(skipReasonOf(test)))
    .map((test) => `${nameOf(test)}: skipped in a strict run: ${skipReasonOf(test)}`);
}

function costOf(module: TestModule): FileCost {
  // Exclude the setup files, which may wait for spare CPU.
  const { collectDuration, duration } = module.diagnostic();
  const rounded = (seconds: number): number => Math.round(seconds * 100) / 100;
  return {
    path: module.relativeModuleId,
    tier: module.project.name,
    seconds: rounded((collectDuration + duration) / 1000),
    cpuSeconds: rounded(module.meta().cpuSeconds ?? 0),
  };
}
