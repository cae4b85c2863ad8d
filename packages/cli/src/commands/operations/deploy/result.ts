/** Reports a complete deployment. It says only what was seen, and first what keeps the release from being proven. */
import { backendName, remark, showStep } from '../../../output/index.ts';
import { type DeployContext, failure } from './context.ts';
import type { TrafficSummary } from './traffic-watch.ts';

interface Result extends TrafficSummary {
  /** The IDs of the backends. */
  readonly deployed: readonly string[];
  readonly skipped: readonly string[];
  /** The user's own tests that have passed. They make up for a lack of traffic. */
  readonly proof: string | null;
  /** What else was not tested. */
  readonly gaps: readonly string[];
}

/** Throws if `--require-healthy` is not met. */
export function showResult({ format, pool, options }: DeployContext, result: Result): void {
  const { deployed, skipped, proof, shortage, doubts, evidence, gaps } = result;
  const reasons = [...(shortage === null || proof !== null ? [] : [shortage]), ...doubts];
  const print = format === 'table' ? (text: string) => showStep(format, text, null) : remark;
  for (const text of reasons) print(`unproven: ${text}`);
  for (const text of proof === null ? evidence : [proof, ...(shortage === null ? [] : [shortage]), ...evidence])
    remark(text);
  for (const text of gaps) remark(`unproven: ${text}`);
  const listed = (ids: readonly string[]): string => ids.map((backend) => backendName({ pool, backend })).join(', ');
  const sentence = `deployed ${listed(deployed)}${skipped.length === 0 ? '' : `; skipped ${listed(skipped)}`}`;
  const proven = reasons.length === 0;
  showStep(format, sentence, { pool, step: 'done', deployed, skipped, proven, unproven: [...reasons, ...gaps] });
  if (!proven && options.requireHealthy === true)
    throw failure(
      `--require-healthy: the release is deployed, but unproven${doubts.length > 0 ? '' : '. On a quiet site, declare probes or add --check'}`,
    );
}
