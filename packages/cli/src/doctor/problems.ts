/** Adds the cluster's own list of problems to the findings of `flotilla doctor`. */
import type { Problem, ProblemCode } from '@flotilla/shared';
import { type FoundProblems, nextCommand } from '../output/index.ts';
import { type CheckResult, findings } from './check-result.ts';
import { fixFor, LOG_FIX } from './fixes.ts';

/** `doctor` tests these itself, which decides its exit code. It is also meant to run before there is a configuration. */
const TESTED_CODES: ReadonlySet<ProblemCode> = new Set([
  'no-quorum',
  'node-down',
  'node-not-ready',
  'node-drained',
  'disk-stalled',
  'address-without-holder',
  'not-configured',
]);

export function rateProblems({ list, gap }: FoundProblems): CheckResult[] {
  const { ok, skipped, warning } = findings('problems');
  const found = (list?.items ?? []).filter(({ code }) => !TESTED_CODES.has(code)).map(findingOf);
  if (list !== null && list.omittedCount > 0)
    found.push(warning(`${list.omittedCount} more problems`, 'Solve those above first.'));
  if (gap !== null) found.push(skipped(`problems may be missing: ${gap}`));
  else if (list?.items.every(({ code }) => code === 'not-configured')) found.push(ok('the cluster reports none'));
  return found;
}

function findingOf(problem: Problem): CheckResult {
  const { id, code, severity, summary, effect } = problem;
  const { warning, failure } = findings(/^(pool|backend)-/.test(code) ? 'backends' : 'problems');
  const prefix = severity === 'warning' ? '' : `${severity}: `;
  const fix = fixFor(summary, problem.next === 'flotilla doctor' ? LOG_FIX : nextCommand(problem));
  const rate = severity === 'critical' ? failure : warning;
  return { ...rate(`${prefix}${summary} ${effect}`, fix), problemId: id };
}
