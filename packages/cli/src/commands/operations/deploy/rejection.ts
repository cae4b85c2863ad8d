/** Takes the servers with a worse release out of service, and describes the evidence and what to do next. */
import { showStep } from '../../../output/index.ts';
import { failure } from './context.ts';
import type { Objection } from './examiner.ts';
import { removable, targetOf } from './servers.ts';
import type { PoolFinding } from './traffic-watch.ts';
import type { Turn, TurnContext } from './turn.ts';

const EVIDENCE_MAX_COUNT = 8;

/** Returns the error that ends the deployment. */
export async function rejectForProbes(context: TurnContext, turn: Turn, objection: Objection): Promise<Error> {
  await turn.reject('probes', true);
  const target = targetOf(turn.server);
  const headline = objection.isTimeout
    ? `timed out: ${target} did not return to service`
    : `${target} serves worse than the previous release`;
  return describe(context, [turn], headline, objection);
}

/** Returns the error that ends the deployment. */
export async function rejectForTraffic(
  context: TurnContext,
  deployed: readonly Turn[],
  findings: readonly PoolFinding[],
): Promise<Error> {
  const { inventory, options } = context;
  await inventory.read();
  const verdicts = new Map<Turn, { readonly signal: string; readonly leaves: boolean }>();
  for (const [pool, own] of Map.groupBy(findings, (finding) => finding.pool)) {
    const backends = inventory.of(pool);
    const ids = new Set(own.flatMap((finding) => finding.backends));
    const worse = [...ids].flatMap((id) => backends.find((backend) => backend.id === id) ?? []);
    const isOutage = own.some((finding) => finding.isOutage);
    const leaving = removable(worse, backends, { minInService: options.minInService, isOutage });
    for (const backend of worse) {
      const turn = deployed.find(({ present }) => present.some((each) => targetOf(each.backend) === targetOf(backend)));
      const signal = own.find((finding) => finding.backends.includes(backend.id))?.signal ?? '';
      if (turn !== undefined && verdicts.get(turn)?.leaves !== true)
        verdicts.set(turn, { signal, leaves: leaving.includes(backend) });
    }
  }
  for (const [turn, { signal, leaves }] of verdicts) await turn.reject(signal, leaves);
  const acceptable = new Set(findings.flatMap(({ signal }) => (signal === 'check' ? [] : signal)));
  const objection = { evidence: findings.map(({ text }) => text), acceptable: [...acceptable] };
  return describe(context, [...verdicts.keys()], 'the new release serves worse than the previous one', objection);
}

function describe(
  { format, pool }: TurnContext,
  turns: readonly Turn[],
  headline: string,
  { evidence, acceptable }: Omit<Objection, 'isTimeout'>,
): Error {
  const states = turns.map(({ server, held, present }) => {
    if (format !== 'table') showStep(format, '', { pool, backend: server.id, step: 'rejected', evidence, held });
    if (present.length === 0)
      return `${targetOf(server)} is no longer listed${held.includes(targetOf(server)) ? ', and stays in maintenance if it returns' : ''}.`;
    return held.length === 0
      ? `${targetOf(server)} stays enabled, because the pool cannot spare it.`
      : `In maintenance: ${held.join(', ')}.`;
  });
  const options = acceptable.map((text) => `--accept ${/^[\w/.-]+$/.test(text) ? text : `'${text}'`}`).join(' ');
  const lines = [
    `${headline}:`,
    ...evidence.slice(0, EVIDENCE_MAX_COUNT).map((text) => `  ${text}`),
    ...states,
    'Repeat the deployment with a fix or the previous release.',
    ...(options === '' ? [] : [`If the change is intended, repeat it with ${options}`]),
  ];
  return failure(lines.join('\n'));
}
